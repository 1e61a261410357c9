"""What each method of the clients does, written once and without I/O."""

import time
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Any, Literal, TypedDict

from troupe import wire
from troupe._cluster import Cluster, segment
from troupe._encoding import encode
from troupe._errors import UNDELIVERED, InvalidValue, TroupeError, Unavailable, WaitTimeout, outcome_error
from troupe._events import Event, format_event
from troupe._exchange import (
    EXPECT_REPLY,
    MESSAGE_WAIT_SECONDS,
    POLL_SECONDS,
    Exchange,
    Request,
    deadline_after,
    outcome_unknown,
)
from troupe._listing import Filter, list_query
from troupe._output import OutputReader
from troupe._search import Group, Scan, aggregate, search
from troupe._steps import Emit, Operation, Response, Sleep
from troupe._user_tokens import UserToken
from troupe._values import Duration, adapter_for, convert, milliseconds
from troupe._watch import LiveValue

_REPLY_SECONDS_MIN = 0.25
_COMMENT_SECONDS = 5.0
_PAGE_SIZE = 100


class Decision(TypedDict, total=False):
    """What became of the request that has suspended a run. At most one can be given."""

    resend: Literal[True]
    """It was not performed, so send it again."""
    answer: object
    """It was performed, and this is the reply of the service or the JSON body of the response."""
    fail: str
    """It was not performed, and counts as refused for this reason."""


class EraseOptions(TypedDict, total=False):
    """What an erasure removes."""

    force: bool
    """Kills the instance if it is running, instead of failing with `E-running`."""
    copies: bool
    """Also erases its descendants, and the history of the instances that they have called, sent to or answered."""
    history_only: bool
    """Erases only the history, and keeps the instance with its state."""
    dry_run: bool
    """Only lists the children and recipients."""


@dataclass(frozen=True)
class Address:
    """A worker, an instance or a run."""

    name: str
    key: str | None = None
    run: str | None = None

    def __str__(self) -> str:
        return self.name if self.key is None else f"{self.name}/{self.key}"

    def worker_path(self) -> str:
        return f"/workers/{segment(self.name, 'worker name')}"

    def key_segment(self) -> str:
        if self.key is None:
            message = f"this operation needs an instance; use worker({self.name!r}, key)"
            raise InvalidValue(message, code="E-bad-address")
        return segment(self.key, "key")

    def instance_path(self) -> str:
        return f"{self.worker_path()}/instances/{self.key_segment()}"

    def messages_path(self) -> str:
        return f"{self.worker_path() if self.key is None else self.instance_path()}/messages"


@dataclass(frozen=True)
class Delivery:
    """When a message is delivered, and whether it may start a run."""

    start: bool
    delay: Duration | None
    at: datetime | None

    def query(self, wait: str) -> dict[str, object]:
        query: dict[str, object] = {"wait": wait, "start": None if self.start else "never"}
        if self.delay is None and self.at is None:
            return query
        if wait != "commit" or (self.delay is not None and self.at is not None):
            raise InvalidValue('pass only one of `delay`, `at` and wait="turn"', code="E-bad-request")
        if self.delay is not None:
            try:
                return query | {"delay_ms": milliseconds(self.delay)}
            except (TypeError, ValueError) as error:
                raise InvalidValue(f"delay: {error}", code="E-bad-request") from None
        if not isinstance(self.at, datetime) or self.at.utcoffset() is None:
            raise InvalidValue(f"`at` must be a datetime with a time zone, not {self.at!r}", code="E-bad-request")
        return query | {"at_ms": max(round(self.at.timestamp() * 1000), 0)}


class Operations:
    """The operations of a client. `timeout` is the default deadline, and the longest outage that a wait survives."""

    def __init__(self, cluster: Cluster, timeout: float) -> None:
        self._cluster = cluster
        self._timeout = timeout

    def _exchange(self, request: Request, deadline: float) -> Operation[Response]:
        return Exchange(self._cluster, request, deadline, self._timeout).run()

    def _fetch(self, request: Request, timeout: float | None) -> Operation[Any]:
        response = yield from self._exchange(request, deadline_after(self._timeout if timeout is None else timeout))
        return response.value

    def start(
        self,
        to: Address,
        config: object,
        message: object,
        again: bool,
        deliver: bool,
        key: str | None,
        timeout: float | None,
    ) -> Operation[tuple[Address, bool, str | None]]:
        """Returns the run, whether it is new, and with `deliver` the id of the message."""
        if deliver and message is None:
            raise InvalidValue("deliver=True needs a `message`", code="E-bad-request")
        if to.key is not None:
            to.key_segment()
        values = {"key": to.key, "config": config, "message": message}
        fields = [b'"%b":%b' % (name.encode(), encode(item, name)) for name, item in values.items() if item is not None]
        query = {"if_exists": None if again else "attach", "deliver": "true" if deliver else None}
        request = _write("POST", f"{to.worker_path()}/instances", query, b"{%b}" % b",".join(fields), key)
        request.instance_key = to.key
        if deliver:
            request.headers.update(EXPECT_REPLY)
        accepted: wire.Accepted = yield from self._fetch(request, timeout)
        outcome = accepted.get("outcome")
        if outcome and outcome["status"] == "dead-letter":
            raise outcome_error(f"the start of {to}", outcome)
        instance_key = (accepted.get("instance") or "").partition("/")[2] or to.key
        message_id = (accepted.get("first") or accepted["message"]) if deliver else None
        return Address(to.name, instance_key, accepted.get("run")), accepted.get("created") is not False, message_id

    def attach(self, to: Address, run: str | None, timeout: float | None) -> Operation[Address]:
        request = Request("GET", f"{to.instance_path()}/result", {"run": run}, requires="run")
        return replace(to, run=(yield from self._fetch(request, timeout))["run"])

    def status(self, run: Address, timeout: float | None) -> Operation[str]:
        request = Request("GET", f"{run.instance_path()}/result", {"run": run.run}, requires="status")
        return str((yield from self._fetch(request, timeout))["status"])

    def send(
        self, to: Address, message: object, wait: str, delivery: Delivery, key: str | None, timeout: float | None
    ) -> Operation[wire.Accepted]:
        request = _message(to, delivery.query(wait), encode(message, "message"), key)
        return self._send(to, request, timeout)

    def submit(
        self, to: Address, message: object, delivery: Delivery, key: str | None, timeout: float | None
    ) -> Operation[str]:
        request = _message(to, delivery.query("commit"), encode(message, "message"), key)
        request.headers.update(EXPECT_REPLY)
        return (yield from self._send(to, request, timeout))["message"]

    def _send(self, to: Address, request: Request, timeout: float | None) -> Operation[wire.Accepted]:
        waits = request.query["wait"] != "commit"
        if waits:
            request.wait = MESSAGE_WAIT_SECONDS
        elif timeout is None:
            timeout = self._timeout
        deadline = deadline_after(timeout)
        response = yield from self._exchange(request, deadline)
        accepted: wire.Accepted = response.value
        if waits and not (accepted.get("outcome") and response.has_waited):
            accepted["outcome"] = (yield from self._follow(request, accepted["message"], deadline)).get("outcome")
        outcome = accepted.get("outcome")
        if outcome and (outcome["status"] in UNDELIVERED or (waits and outcome["status"] == "failed")):
            raise outcome_error(f"the message to {to}", outcome)
        return accepted

    def call(
        self, to: Address, message: object, result_type: object, start: bool, key: str | None, timeout: float | None
    ) -> Operation[Any]:
        adapter, deadline = adapter_for(result_type), deadline_after(timeout)
        query = {"wait": "reply", "start": None if start else "never"}
        request = _message(to, query, encode(message, "message"), key)
        request.wait = MESSAGE_WAIT_SECONDS
        response = yield from self._exchange(request, deadline)
        if response.status == 200:
            return convert(response.value, adapter, "reply")
        view = yield from self._follow(request, response.value["message"], deadline)
        if outcome := view.get("outcome"):
            raise outcome_error("the call", outcome)
        return convert(view.get("reply"), adapter, "reply")

    def _follow(self, write: Request, message_id: str, deadline: float) -> Operation[wire.MessageView]:
        """Continues the wait of an accepted message until it has a reply or an outcome."""
        reason = "the timeout expired"
        try:
            view = yield from self._poll(message_id, write.query["wait"], deadline)
            if view is not None and view["status"] != "unknown":
                return view
            reason = reason if view is None else "its record is no longer retained"
        except TroupeError as error:
            reason = error.message if time.monotonic() < deadline else reason
        reason = f"message {message_id} was accepted, but its outcome is unknown: {reason}"
        raise outcome_unknown(reason, write.headers["Idempotency-Key"], message_id)

    def _poll(self, message_id: str, wait: object, deadline: float) -> Operation[wire.MessageView | None]:
        """Returns the view of a message once it has a reply or an outcome or is unknown, or `None` at the deadline."""
        path = _message_path(message_id)
        while (started := time.monotonic()) < deadline:
            request = Request("GET", path, {"wait": wait}, wait=MESSAGE_WAIT_SECONDS, requires="status")
            response = yield from self._exchange(request, deadline)
            view: wire.MessageView = response.value
            # Without a wait, `outcome` describes the turn, after which a reply can still come.
            if "reply" in view or (view.get("outcome") and response.has_waited) or view["status"] == "unknown":
                return view
            yield Sleep(max(started + 0.1 - time.monotonic(), 0))
        return None

    def reply(self, message_id: str, result_type: object, timeout: float | None) -> Operation[Any]:
        adapter = adapter_for(result_type)
        # Even the shortest timeout leaves time to fetch a reply that exists.
        deadline = deadline_after(None if timeout is None else max(timeout, _REPLY_SECONDS_MIN))
        try:
            view = yield from self._poll(message_id, "reply", deadline)
        except Unavailable:
            if time.monotonic() < deadline:
                raise
            view = None
        if view is None:
            raise WaitTimeout(f"message {message_id} has no reply after {timeout} s", code="E-timeout")
        if outcome := view.get("outcome"):
            raise outcome_error(f"message {message_id}", outcome)
        if "reply" not in view:
            unknown = outcome_unknown(f"message {message_id} is unknown, or no longer retained", None, message_id)
            unknown.hint = None
            raise unknown
        return convert(view["reply"], adapter, "reply")

    def message_status(self, message_id: str, timeout: float | None) -> Operation[str]:
        request = Request("GET", _message_path(message_id), requires="status")
        return str((yield from self._fetch(request, timeout))["status"])

    def withdraw(self, message_id: str, timeout: float | None) -> Operation[bool]:
        try:
            yield from self._fetch(Request("DELETE", _message_path(message_id), requires="status"), timeout)
        except TroupeError as error:
            if error.code != "E-not-delayed":
                raise
            return False
        return True

    def result(self, run: Address, result_type: object, timeout: float | None) -> Operation[Any]:
        adapter, deadline = adapter_for(result_type), deadline_after(timeout)
        while True:
            wait = max(min(deadline - time.monotonic(), POLL_SECONDS), 0)
            query = {"run": run.run, "wait": round(wait * 1000)}
            request = Request("GET", f"{run.instance_path()}/result", query, wait=wait, requires="status")
            # The node ends the last poll at the deadline, so its response arrives a little later.
            request.timeout_min = wait + 5
            response = yield from self._exchange(request, deadline)
            if response.status == 200:
                break
            if time.monotonic() >= deadline:
                raise WaitTimeout(f"{run} has not ended after {timeout} s", code="E-timeout")
            run = replace(run, run=response.value.get("run"))
        if response.value["status"] != "completed":
            raise outcome_error(str(run), response.value)
        return convert(response.value.get("result"), adapter, "result")

    def query(
        self, to: Address, name: str, args: Sequence[object], result_type: object, timeout: float | None
    ) -> Operation[Any]:
        adapter = adapter_for(result_type)
        path = f"{to.worker_path()}/{to.key_segment()}/query/{segment(name, 'query name')}"
        view = yield from self._fetch(Request("GET", path, {"args": encode(args, "args") if args else None}), timeout)
        return convert(view.get("value"), adapter, "value")

    def describe(self, to: Address, timeout: float | None) -> Operation[wire.InstanceView]:
        return self._fetch(Request("GET", to.instance_path(), requires="status"), timeout)

    def resume(self, to: Address, decision: Decision, timeout: float | None) -> Operation[wire.InstanceView]:
        body = _encode_decision(decision) if decision else None
        # A repeated decision could apply to a later suspension.
        request = Request("POST", f"{to.instance_path()}/resume", body=body, requires="status", once=bool(decision))
        return self._fetch(request, timeout)

    def end(self, to: Address, undo: bool, key: str | None, timeout: float | None) -> Operation[wire.Accepted]:
        return self._fetch(_write("DELETE", to.instance_path(), {"undo": "true" if undo else None}, None, key), timeout)

    def erase(self, to: Address, options: EraseOptions, timeout: float | None) -> Operation[wire.Erasure]:
        # The node refuses a misspelt option.
        query = {name: "true" for name, is_set in options.items() if is_set}
        # A repeated request could erase a later instance.
        request = Request("POST", f"{to.instance_path()}/erase", query, requires="instance", once=True)
        return self._fetch(request, timeout)

    def settle(self, address: str, verb: str, value: object, timeout: float | None) -> Operation[None]:
        service, slash, request_id = address.partition("/")
        if not slash:
            raise InvalidValue(f"{address!r} is not an address from Context.defer()", code="E-bad-address")
        path = f"/services/{segment(service, 'service')}/requests/{segment(request_id, 'request id')}/{verb}"
        yield from self._fetch(Request("POST", path, body=encode(value, "value")), timeout)

    def fail(self, address: str, message: str, status: int, body: object, timeout: float | None) -> Operation[None]:
        details = {"message": message, "status": status} | ({} if body is None else {"body": body})
        return self.settle(address, "fail", details, timeout)

    def live_query(self, to: Address, name: str, args: Sequence[object]) -> LiveValue:
        path = f"{to.instance_path()}/watch/{segment(name, 'query name')}"
        return LiveValue(self._cluster, path, f"`{name}` of {to}", args)

    def reactive(self, name: str, args: Sequence[object]) -> LiveValue:
        return LiveValue(self._cluster, f"/reactive/{segment(name, 'function name')}/watch", name, args)

    def current_value(self, value: LiveValue, result_type: object, timeout: float | None) -> Operation[Any]:
        return value.get(result_type, timeout, self._timeout)

    def user_token(self, body: bytes, timeout: float | None) -> Operation[UserToken]:
        request = Request("POST", "/user-tokens", body=body, requires="token", is_read=True)
        view: wire.UserTokenView = yield from self._fetch(request, timeout)
        return UserToken(view["token"], datetime.fromtimestamp(view["expires_at_ms"] / 1000, UTC))

    def instances(self, worker: str | None, conditions: Filter) -> Operation[None]:
        query = list_query(worker, conditions)
        while True:
            page = yield from self._list(worker, query)
            for instance in page["instances"]:
                yield Emit(instance)
            query["cursor"] = page.get("next")
            if query["cursor"] is None:
                return

    def page(self, worker: str | None, cursor: str | None, conditions: Filter) -> Operation[wire.InstancePage]:
        query = list_query(worker, conditions)
        size = _PAGE_SIZE if query["limit"] is None else query["limit"]
        instances: list[wire.InstanceSummary] = []
        while True:
            # A node can return a short page. Asking for more than the remainder would move the cursor too far.
            part = yield from self._list(worker, query | {"cursor": cursor or None, "limit": size - len(instances)})
            instances += part["instances"]
            cursor = part.get("next")
            if cursor is None or len(instances) >= size:
                return {"instances": instances, "next": cursor}

    def search(self, worker: str, select: str | None, scan: Scan) -> Operation[None]:
        return search(lambda request: self._fetch(request, None), Address(worker).worker_path(), select, scan)

    def aggregate(self, worker: str, by: str | None, total: str | None, scan: Scan) -> Operation[list[Group]]:
        return aggregate(lambda request: self._fetch(request, None), Address(worker).worker_path(), by, total, scan)

    def _list(self, worker: str | None, query: Mapping[str, object]) -> Operation[wire.InstancePage]:
        path = "/instances" if worker is None else f"{Address(worker).worker_path()}/instances"
        return self._fetch(Request("GET", path, query, requires="instances"), None)

    def output(
        self, run: Address, after: str | None, skip_missing: bool, result_type: object, timeout: float | None
    ) -> Operation[None]:
        adapter = adapter_for(result_type)

        def present(name: str, data: Any) -> object:
            if name != "message":
                return None
            return Event(data["id"], data["at_ms"], convert(data["message"], adapter, "value"))

        return self._stream(run, OutputReader(present, after, skip_missing, timeout))

    def relay(self, run: Address, after: str | None, skip_missing: bool) -> Operation[None]:
        """Emits a comment once the stream is open, and then its events."""
        opened_at: float | None = None

        def present(name: str, data: Any) -> bytes | None:
            if name == "message":
                return format_event(data["message"], field=f"id: {data['id']}")
            if name == "open":
                nonlocal opened_at
                # A reader that reconnects for each item, on a new event loop, must not get only comments.
                if opened_at is not None and time.monotonic() - opened_at < _COMMENT_SECONDS:
                    return None
                opened_at = time.monotonic()
            if name == "end":
                # The reader is typically a browser, to which the result and the stack trace should not leak.
                return format_event({"status": data["status"]}, field="event: end")
            return b":\n\n"

        try:
            yield from self._stream(run, OutputReader(present, after, skip_missing, None))
        except TroupeError as error:
            if opened_at is None or isinstance(error, Unavailable):
                raise
            # The response has begun, so only an event can tell the reader why it ends.
            yield Emit(format_event({"code": error.code, "message": error.message}, field="event: error"))

    def _stream(self, run: Address, reader: OutputReader) -> Operation[None]:
        yield from reader.read(self._cluster, self._timeout, str(run), f"{run.instance_path()}/outbox", run.run)


def _encode_decision(decision: Decision) -> bytes:
    if len(decision) == 1:
        if decision.get("resend") is True:
            return b'{"action":"resend"}'
        if "answer" in decision:
            return b'{"action":"answer","value":%b}' % encode(decision["answer"], "answer")
        if isinstance(reason := decision.get("fail"), str):
            return b'{"action":"fail","message":%b}' % encode(reason, "fail")
    raise InvalidValue("pass at most one of resend=True, answer=value and fail=reason", code="E-bad-request")


def _message_path(message_id: str) -> str:
    return f"/messages/{segment(message_id, 'message id')}"


def _message(to: Address, query: Mapping[str, object], body: bytes, key: str | None) -> Request:
    return replace(_write("POST", to.messages_path(), query, body, key), instance_key=to.key)


def _write(method: str, path: str, query: Mapping[str, object], body: bytes | None, key: str | None) -> Request:
    if key is None:
        key = str(uuid.uuid4())
    elif not (0 < len(key) <= 256 and key.isascii() and key.isprintable() and key == key.strip()):
        message = "idempotency_key must be 1 to 256 printable ASCII characters, without surrounding spaces"
        raise InvalidValue(message, code="E-bad-request")
    return Request(method, path, query, body, {"Idempotency-Key": key}, requires="message")
