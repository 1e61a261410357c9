"""The synchronous client. Its logic is in `_operations`; a test keeps its signatures equal to the async client's."""

from collections.abc import Callable, Generator, Mapping, Sequence
from datetime import datetime
from typing import Any, Literal, Protocol, Self, Unpack, cast

from troupe import wire
from troupe._cluster import Cluster, Options, Urls
from troupe._events import Event
from troupe._listing import Filter
from troupe._operations import Address, Decision, Delivery, EraseOptions, Operations
from troupe._search import Group, Match, Scan
from troupe._stubs import Handlers, Stub
from troupe._transport import Transport
from troupe._user_tokens import UserGrant, UserLimits, UserToken, encode_request
from troupe._values import Duration, Input, Result, ResultType, T, adapter_for


class Client:
    """A client of a cluster. Threads, event loops and forked processes can share it, and it can be pickled.

    `url` is one or more node addresses (default: TROUPE_URL). A request is retried on all of them for `timeout`
    seconds. Waits for a reply, a result or output have no default limit, but give up after an outage of that length.
    """

    def __init__(self, url: Urls = None, *, timeout: float = 30, **options: Unpack[Options]) -> None:
        cluster = Cluster(url, options)
        self._operations = Operations(cluster, timeout)
        self._transport = Transport(cluster)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections of this process and event loop. Runs continue, and a later request reconnects."""
        self._transport.close()

    def workflow(
        self, name: str, key: str, *, input_type: type[Input] | None = None, result_type: ResultType[Result] = None
    ) -> Workflow[Input, Result]:
        """Returns a handle for the workflow with this key. It makes no request.

        `input_type` tells type checkers what `start` takes. `result_type` also validates the result.
        """
        return Workflow(self, Address(name, key), result_type)

    def actor(self, name: str, key: str) -> Actor:
        """Returns a handle for the actor with this key. It makes no request."""
        return Actor(self, Address(name, key))

    def worker(self, name: str, key: str | None = None) -> Worker:
        """Returns a handle for an instance or, without `key`, for the worker. It makes no request."""
        return Worker(self, Address(name, key))

    def reactive(self, name: str, *args: object) -> Reactive:
        """Returns a handle for the result of a reactive function with these arguments. It makes no request."""
        return Reactive(self, name, args)

    def message(self, id: str) -> Message:
        """Returns a handle for a message that any process has sent. It makes no request."""
        return Message(self, id)

    def list(
        self, worker: str | None = None, **conditions: Unpack[Filter]
    ) -> Generator[wire.InstanceSummary]:
        """Iterates over the matching instances, fetching pages as needed."""
        return self._transport.iterate(self._operations.instances(worker, conditions))

    def page(
        self, worker: str | None = None, *, cursor: str | None = None, **conditions: Unpack[Filter]
    ) -> wire.InstancePage:
        """Returns one page of the matching instances. Pass its `next`, which is `None` at the end, as `cursor`.

        Only the last page has fewer than `page_size` instances (default: 100), and it can be empty.
        """
        return self._transport.run(self._operations.page(worker, cursor, conditions))

    def search(self, worker: str, *, select: str | None = None, **scan: Unpack[Scan]) -> Generator[Match]:
        """Scans all instances of a worker, or the rows of their tables, and iterates over the matches."""
        return self._transport.iterate(self._operations.search(worker, select, scan))

    def aggregate(
        self, worker: str, *, by: str | None = None, sum: str | None = None, **scan: Unpack[Scan]
    ) -> Sequence[Group]:
        """Scans like `search`, and returns the number of matches and their sum in each group."""
        return self._transport.run(self._operations.aggregate(worker, by, sum, scan))

    def issue_user_token(
        self,
        user: str,
        *,
        allow: Sequence[UserGrant],
        claims: Mapping[str, object] | None = None,
        expires_in: Duration | None = None,
        limits: UserLimits | None = None,
        timeout: float | None = None,
    ) -> UserToken:
        """Returns a token with which a page can connect as this user, and do what `allow` lists.

        Methods get `user` and `claims` from `currentUser()`. The token lasts for ten minutes by default.
        """
        body = encode_request(user, allow, claims, expires_in, limits)
        return self._transport.run(self._operations.user_token(body, timeout))

    def answer(self, address: str, value: object = None, *, timeout: float | None = None) -> None:
        """Completes a call that a handler deferred. Raises `E-late-answer` if the caller no longer waits."""
        self._transport.run(self._operations.settle(address, "answer", value, timeout))

    def fail(
        self, address: str, message: str, *, status: int = 400, body: object = None, timeout: float | None = None
    ) -> None:
        """Fails a call that a handler deferred."""
        self._transport.run(self._operations.fail(address, message, status, body, timeout))


class Handler(Protocol):
    def __call__(
        self,
        *args: object,
        result_type: ResultType[T] = None,
        start: bool = True,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> T: ...

    def submit(
        self,
        *args: object,
        delay: Duration | None = None,
        at: datetime | None = None,
        start: bool = True,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Message: ...


class Worker:
    """A handle for a worker or one of its instances."""

    def __init__(self, client: Client, address: Address) -> None:
        self.name = address.name
        self.key = address.key
        self._client = client
        self._address = address
        self._operations = client._operations
        self._run = client._transport.run

    def __repr__(self) -> str:
        return f"<Worker {self._address}>"

    @property
    def handlers(self) -> Handlers[Handler]:
        """The methods of an actor or workflow: `handlers.deposit(5)`. Keyword arguments are the options of `call`."""
        return Handlers(self.call, self.submit)

    def stub[H](self, interface: Callable[..., H]) -> H:
        """Returns the handlers with the types of a protocol class, whose return annotations validate the replies."""
        return cast(H, Stub(interface, self.call))

    def start(
        self,
        config: object = None,
        *,
        message: object = None,
        again: bool = False,
        deliver: bool = False,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Run:
        """Starts a run, or returns the key's running or retained run with `created` false.

        With `again`, starts a new run after an earlier one has ended, and raises `E-running` if it has not.

        With `deliver`, `message` also reaches a run that is already running, and the run's `message` is its handle.
        If the last run has ended, this raises `NotDelivered`, or with `again` starts another.
        """
        operation = self._operations.start(self._address, config, message, again, deliver, idempotency_key, timeout)
        address, created, message_id = self._run(operation)
        return Run(self._client, address, created, message_id)

    def attach(self, run: str | None = None, *, timeout: float | None = None) -> Run:
        """Returns the run with this id, or else the current or last run. Never starts one."""
        return Run(self._client, self._run(self._operations.attach(self._address, run, timeout)), False)

    def send(
        self,
        message: object,
        *,
        wait: Literal["commit", "turn"] = "commit",
        delay: Duration | None = None,
        at: datetime | None = None,
        start: bool = True,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> wire.Accepted:
        """Sends a message, and returns once it is durable. With `start=False`, it cannot start a run.

        `wait="turn"` also waits until the worker has processed it, and so detects that it was dropped.
        With `delay` or `at`, it is delivered later, unless `client.message(receipt["message"]).cancel()` comes first.
        """
        delivery = Delivery(start, delay, at)
        return self._run(self._operations.send(self._address, message, wait, delivery, idempotency_key, timeout))

    def submit(
        self,
        message: object,
        *,
        delay: Duration | None = None,
        at: datetime | None = None,
        start: bool = True,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Message:
        """Sends a message like `send`, and returns a handle with which to await the reply later."""
        delivery = Delivery(start, delay, at)
        operation = self._operations.submit(self._address, message, delivery, idempotency_key, timeout)
        return Message(self._client, self._run(operation))

    def call(
        self,
        message: object,
        *,
        result_type: ResultType[T] = None,
        start: bool = True,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> T:
        """Sends a message and returns the reply. If `timeout` expires first, raises `OutcomeUnknown`."""
        operation = self._operations.call(self._address, message, result_type, start, idempotency_key, timeout)
        return cast(T, self._run(operation))

    def query(self, name: str, *args: object, result_type: ResultType[T] = None, timeout: float | None = None) -> T:
        """Returns the value of a query or of a getter."""
        return cast(T, self._run(self._operations.query(self._address, name, args, result_type, timeout)))

    def watch(
        self, name: str, *args: object, result_type: ResultType[T] = None, timeout: float | None = None
    ) -> Generator[T | None]:
        """Iterates over the value of a getter or query and its changes. It is `None` while there is no run.

        A slow reader skips to the newest value. It outlasts any outage; `timeout` limits the wait for each value.
        """
        value = self._operations.live_query(self._address, name, args)
        return self._client._transport.iterate(value.watch(result_type, timeout, may_be_absent=True))

    def describe(self, *, timeout: float | None = None) -> wire.InstanceView:
        """Returns the instance's status, state and open calls."""
        return self._run(self._operations.describe(self._address, timeout))

    def resume(self, *, timeout: float | None = None, **decision: Unpack[Decision]) -> wire.InstanceView:
        """Resumes a paused or suspended run, and returns its details, whose status can be `suspended` again.

        A request that is in doubt needs `resend=True`, `answer=value` or `fail=reason`, which is never sent twice.
        """
        return self._run(self._operations.resume(self._address, decision, timeout))

    def cancel(self, *, idempotency_key: str | None = None, timeout: float | None = None) -> wire.Accepted:
        """Cancels the current run, which then runs its undos and `finally` blocks."""
        return self._run(self._operations.end(self._address, True, idempotency_key, timeout))

    def kill(self, *, idempotency_key: str | None = None, timeout: float | None = None) -> wire.Accepted:
        """Ends the current run without any cleanup."""
        return self._run(self._operations.end(self._address, False, idempotency_key, timeout))

    def erase(self, *, timeout: float | None = None, **options: Unpack[EraseOptions]) -> wire.Erasure:
        """Permanently removes the instance and its data."""
        return self._run(self._operations.erase(self._address, options, timeout))


class Instance:
    """What the handles of workflows and actors have in common."""

    def __init__(self, client: Client, address: Address) -> None:
        # A missing key would address the worker as a whole, and create an instance with a generated key.
        address.key_segment()
        self.name = address.name
        self.key = address.key or ""
        self._client = client
        self._address = address
        self._worker = Worker(client, address)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._address}>"

    @property
    def remote(self) -> Handlers[Handler]:
        """Calls methods: `remote.deposit(5)` returns the result, and `remote.deposit.submit(5)` a handle for it."""
        return self._worker.handlers

    def stub[H](self, interface: Callable[..., H]) -> H:
        """Returns the methods with the types of a protocol class, whose return annotations validate the results."""
        return self._worker.stub(interface)

    def query(
        self, name: str, *args: object, result_type: ResultType[T] = None, timeout: float | None = None
    ) -> T:
        """Returns the value of a getter of the class, or of a function of the `query` option."""
        return self._worker.query(name, *args, result_type=result_type, timeout=timeout)

    def attach(self, *, timeout: float | None = None) -> Run:
        """Returns the current or last run, for its status and output. Starts nothing."""
        return self._worker.attach(timeout=timeout)

    def describe(self, *, timeout: float | None = None) -> wire.InstanceView:
        """Returns the status, state and open calls."""
        return self._worker.describe(timeout=timeout)

    def resume(self, *, timeout: float | None = None, **decision: Unpack[Decision]) -> wire.InstanceView:
        """Resumes a paused or suspended run, and returns its details, whose status can be `suspended` again.

        A request that is in doubt needs `resend=True`, `answer=value` or `fail=reason`, which is never sent twice.
        """
        return self._worker.resume(timeout=timeout, **decision)

    def cancel(self, *, idempotency_key: str | None = None, timeout: float | None = None) -> wire.Accepted:
        """Cancels the run of a workflow, or the running methods of an actor. Their sagas are undone."""
        return self._worker.cancel(idempotency_key=idempotency_key, timeout=timeout)

    def kill(self, *, idempotency_key: str | None = None, timeout: float | None = None) -> wire.Accepted:
        """Ends the run without any cleanup."""
        return self._worker.kill(idempotency_key=idempotency_key, timeout=timeout)

    def erase(self, *, timeout: float | None = None, **options: Unpack[EraseOptions]) -> wire.Erasure:
        """Permanently removes the instance and its data."""
        return self._worker.erase(timeout=timeout, **options)


class Actor(Instance):
    """A handle for the actor with one key. It needs no start."""

    def watch(
        self, name: str, *args: object, result_type: ResultType[T] = None, timeout: float | None = None
    ) -> Generator[T]:
        """Iterates over the value of a getter or query and its changes. The first is the current value.

        A slow reader skips to the newest value. It outlasts any outage; `timeout` limits the wait for each value.
        """
        value = self._client._operations.live_query(self._address, name, args)
        return self._client._transport.iterate(value.watch(result_type, timeout, may_be_absent=False))


class Workflow[Input = Any, Result = Any](Instance):
    """A handle for the workflow with one key."""

    def __init__(self, client: Client, address: Address, result_type: ResultType[Result]) -> None:
        super().__init__(client, address)
        # An unusable type must fail before the workflow has been started.
        adapter_for(result_type)
        self._result_type = result_type

    def start(
        self, input: Input | None = None, *, idempotency_key: str | None = None, timeout: float | None = None
    ) -> Run:
        """Starts the workflow, or returns its run with `created` false if it has been started with an equal input.

        Raises `E-start-conflict` for another input, and `E-invalid-input` if the workflow's schema refuses it.
        """
        return self._worker.start(input, idempotency_key=idempotency_key, timeout=timeout)

    def result(self, *, timeout: float | None = None) -> Result:
        """Waits for the workflow to end, and returns its result. Raises `E-unknown-instance` before its start."""
        operation = self._client._operations.result(self._address, self._result_type, timeout)
        return cast(Result, self._client._transport.run(operation))

    def watch(
        self, name: str, *args: object, result_type: ResultType[T] = None, timeout: float | None = None
    ) -> Generator[T | None]:
        """Iterates over the value of a getter or query and its changes. It is `None` before the start.

        A slow reader skips to the newest value. It outlasts any outage; `timeout` limits the wait for each value.
        """
        return self._worker.watch(name, *args, result_type=result_type, timeout=timeout)


class Reactive:
    """A handle for the result of a reactive function with certain arguments."""

    def __init__(self, client: Client, name: str, args: Sequence[object]) -> None:
        self.name = name
        self._value = client._operations.reactive(name, args)
        self._operations = client._operations
        self._transport = client._transport

    def __repr__(self) -> str:
        return f"<Reactive {self.name}>"

    def get(self, *, result_type: ResultType[T] = None, timeout: float | None = None) -> T:
        """Returns the current result. Waits for the first one, and raises `WaitTimeout` if `timeout` expires."""
        return cast(T, self._transport.run(self._operations.current_value(self._value, result_type, timeout)))

    def watch(self, *, result_type: ResultType[T] = None, timeout: float | None = None) -> Generator[T]:
        """Iterates over the current result and its changes.

        A slow reader skips to the newest value. It outlasts any outage; `timeout` limits the wait for each value.
        """
        return self._transport.iterate(self._value.watch(result_type, timeout, may_be_absent=False))


class Message:
    """A message that the cluster has accepted. Pass `id` to `client.message` to get this handle in another process."""

    def __init__(self, client: Client, id: str) -> None:
        self.id = id
        self._operations = client._operations
        self._run = client._transport.run

    def __repr__(self) -> str:
        return f"<Message {self.id}>"

    def reply(self, *, result_type: ResultType[T] = None, timeout: float | None = None) -> T:
        """Waits for the reply. Raises `WorkerFailed`, `NotDelivered` or `WaitTimeout`."""
        return cast(T, self._run(self._operations.reply(self.id, result_type, timeout)))

    def status(self, *, timeout: float | None = None) -> str:
        """Returns `delayed`, `accepted`, `applied`, `withdrawn`, `dead-letter` or `unknown`, without waiting."""
        return self._run(self._operations.message_status(self.id, timeout))

    def cancel(self, *, timeout: float | None = None) -> bool:
        """Withdraws a delayed message. Returns true if it will never be delivered, and false if it is too late."""
        return self._run(self._operations.withdraw(self.id, timeout))


class Run:
    """One execution of an instance. `worker` is the handle of that instance; `id` can be `None` for a generated key."""

    def __init__(self, client: Client, address: Address, created: bool, message_id: str | None = None) -> None:
        self.id = address.run
        self.key = address.key or ""
        self.created = created
        self.worker = client.worker(address.name, address.key)
        self._message = None if message_id is None else client.message(message_id)
        self._address = address
        self._operations = client._operations
        self._transport = client._transport

    def __repr__(self) -> str:
        return f"<Run {self.id} of {self._address}>"

    @property
    def message(self) -> Message:
        """The message that `start(message=..., deliver=True)` delivered. Other runs do not have this attribute."""
        if self._message is None:
            raise AttributeError("only a run from start(message=..., deliver=True) has a `message`")
        return self._message

    def status(self, *, timeout: float | None = None) -> str:
        """Returns the run's status, such as `waiting` or `completed`, without waiting for it to end."""
        return self._transport.run(self._operations.status(self._address, timeout))

    def result(self, *, result_type: ResultType[T] = None, timeout: float | None = None) -> T:
        """Waits for the run to end and returns its result. Raises `WorkerFailed` or `WaitTimeout`."""
        return cast(T, self._transport.run(self._operations.result(self._address, result_type, timeout)))

    def output(
        self,
        *,
        after: str | None = None,
        skip_missing: bool = False,
        result_type: ResultType[T] = None,
        timeout: float | None = None,
    ) -> Generator[Event[T]]:
        """Iterates over the run's output until the run ends, and resumes after lost connections.

        `after` is the id of the last event already seen. `timeout` limits the wait for each event.
        Raises `E-gone` if events are not retained. `skip_missing` accepts that for the start of the output.
        """
        operation = self._operations.output(self._address, after, skip_missing, result_type, timeout)
        return self._transport.iterate(operation)

    def sse(self, *, after: str | None = None, skip_missing: bool = False) -> Generator[bytes]:
        """Returns the output as the body of a response with `SSE_HEADERS`. Pass `Last-Event-ID` as `after`.

        It opens the stream first, so that an error such as `E-gone` is raised while it can still set the status.
        """
        body = self._transport.iterate(self._operations.relay(self._address, after, skip_missing))
        next(body)
        return body
