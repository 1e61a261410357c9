"""What each method of the clients does, written once and without I/O."""

import contextlib
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Literal
from urllib.parse import quote, urlencode

from typing_extensions import TypedDict

from troupe import wire
from troupe._cluster import Cluster, segment
from troupe._errors import UNDELIVERED, InvalidValue, TroupeError, Unavailable, WaitTimeout, outcome_error
from troupe._events import Event, Parser, RawEvent, format_event
from troupe._exchange import Emit, Exchange, Operation, Read, Request, Response, Sleep, deadline_after, outcome_unknown
from troupe._values import adapter_for, convert, decode, encode

# The node holds a wait for a message this long; the other waits are shorter, to notice a hung node sooner.
_MESSAGE_WAIT_SECONDS = 60.0
_POLL_SECONDS = 20.0


class Filter(TypedDict, total=False):
    """The conditions of `list`."""

    status: Literal["waiting", "paused", "suspended", "backing-off", "completed", "failed", "killed", "cancelled"]
    where: Mapping[str, str]
    """Required labels."""
    key_prefix: str
    since: datetime
    before: datetime
    program: str
    code: str
    """The code of the instance's last error."""
    order: Literal["address", "newest", "oldest"]
    page_size: int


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
        self, to: Address, config: object, message: object, again: bool, key: str | None, timeout: float | None
    ) -> Operation[tuple[Address, bool]]:
        if to.key is not None:
            to.key_segment()
        values = {"key": to.key, "config": config, "message": message}
        fields = [b'"%b":%b' % (name.encode(), encode(item, name)) for name, item in values.items() if item is not None]
        query = {"if_exists": None if again else "attach"}
        request = _write("POST", f"{to.worker_path()}/instances", query, b"{%b}" % b",".join(fields), key)
        accepted: wire.Accepted = yield from self._fetch(request, timeout)
        outcome = accepted.get("outcome")
        if outcome and outcome["status"] == "dead-letter":
            raise outcome_error(f"the start of {to}", outcome)
        instance_key = (accepted.get("instance") or "").partition("/")[2] or to.key
        return Address(to.name, instance_key, accepted.get("run")), accepted.get("created") is not False

    def attach(self, to: Address, run: str | None, timeout: float | None) -> Operation[Address]:
        request = Request("GET", f"{to.instance_path()}/result", {"run": run}, requires="run")
        return replace(to, run=(yield from self._fetch(request, timeout))["run"])

    def status(self, run: Address, timeout: float | None) -> Operation[str]:
        request = Request("GET", f"{run.instance_path()}/result", {"run": run.run}, requires="status")
        return str((yield from self._fetch(request, timeout))["status"])

    def send(
        self, to: Address, message: object, wait: str, start: bool, key: str | None, timeout: float | None
    ) -> Operation[wire.Accepted]:
        query = {"wait": wait, "start": None if start else "never"}
        request = _write("POST", to.messages_path(), query, encode(message, "message"), key)
        if wait != "commit":
            request.wait = _MESSAGE_WAIT_SECONDS
        elif timeout is None:
            timeout = self._timeout
        deadline = deadline_after(timeout)
        accepted: wire.Accepted = (yield from self._exchange(request, deadline)).value
        if wait != "commit" and not accepted.get("outcome"):
            accepted["outcome"] = (yield from self._follow(request, accepted["message"], deadline)).get("outcome")
        outcome = accepted.get("outcome")
        if outcome and (outcome["status"] in UNDELIVERED or (wait != "commit" and outcome["status"] == "failed")):
            raise outcome_error(f"the message to {to}", outcome)
        return accepted

    def call(
        self, to: Address, message: object, result_type: object, start: bool, key: str | None, timeout: float | None
    ) -> Operation[Any]:
        adapter, deadline = adapter_for(result_type), deadline_after(timeout)
        query = {"wait": "reply", "start": None if start else "never"}
        request = _write("POST", to.messages_path(), query, encode(message, "message"), key)
        request.wait = _MESSAGE_WAIT_SECONDS
        response = yield from self._exchange(request, deadline)
        if response.status == 200:
            return convert(response.value, adapter, "reply")
        view = yield from self._follow(request, response.value["message"], deadline)
        if outcome := view.get("outcome"):
            raise outcome_error("the call", outcome)
        return convert(view.get("reply"), adapter, "reply")

    def _follow(self, write: Request, message_id: str, deadline: float) -> Operation[wire.MessageView]:
        """Continues the wait of an accepted message until it has a reply or an outcome."""
        path = f"/messages/{segment(message_id, 'message id')}"
        request = Request("GET", path, {"wait": write.query["wait"]}, wait=_MESSAGE_WAIT_SECONDS, requires="status")
        reason = "the timeout expired"
        try:
            while (started := time.monotonic()) < deadline:
                view: wire.MessageView = (yield from self._exchange(request, deadline)).value
                if "reply" in view or view.get("outcome"):
                    return view
                if view["status"] == "unknown":
                    reason = "its record is no longer retained"
                    break
                yield Sleep(max(started + 0.1 - time.monotonic(), 0))
        except TroupeError as error:
            reason = error.message if time.monotonic() < deadline else reason
        reason = f"message {message_id} was accepted, but its outcome is unknown: {reason}"
        raise outcome_unknown(reason, write.headers["Idempotency-Key"], message_id)

    def result(self, run: Address, result_type: object, timeout: float | None) -> Operation[Any]:
        adapter, deadline = adapter_for(result_type), deadline_after(timeout)
        while True:
            wait = max(min(deadline - time.monotonic(), _POLL_SECONDS), 0)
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

    def end(self, to: Address, undo: bool, key: str | None, timeout: float | None) -> Operation[wire.Accepted]:
        return self._fetch(_write("DELETE", to.instance_path(), {"undo": "true" if undo else None}, None, key), timeout)

    def settle(self, address: str, verb: str, value: object, timeout: float | None) -> Operation[None]:
        service, slash, request_id = address.partition("/")
        if not slash:
            raise InvalidValue(f"{address!r} is not an address from Context.defer()", code="E-bad-address")
        path = f"/services/{segment(service, 'service')}/requests/{segment(request_id, 'request id')}/{verb}"
        yield from self._fetch(Request("POST", path, body=encode(value, "value")), timeout)

    def fail(self, address: str, message: str, status: int, body: object, timeout: float | None) -> Operation[None]:
        details = {"message": message, "status": status} | ({} if body is None else {"body": body})
        return self.settle(address, "fail", details, timeout)

    def instances(self, worker: str | None, conditions: Filter) -> Operation[None]:
        query: dict[str, Any] = dict(conditions)
        query["limit"] = query.pop("page_size", None)
        query["where"] = urlencode(query.get("where") or {}, quote_via=quote) or None
        for name in ("since", "before"):
            if moment := query.pop(name, None):
                query[f"{name}_ms"] = round(moment.timestamp() * 1000)
        path = "/instances" if worker is None else f"{Address(worker).worker_path()}/instances"
        while True:
            page: wire.InstancePage = yield from self._fetch(Request("GET", path, query, requires="instances"), None)
            for instance in page["instances"]:
                yield Emit(instance)
            query["cursor"] = page.get("next")
            if query["cursor"] is None:
                return

    def output(self, run: Address, after: str | None, result_type: object, timeout: float | None) -> Operation[None]:
        adapter = adapter_for(result_type)

        def present(name: str, data: Any) -> object:
            if name != "message":
                return None
            return Event(data["id"], data["at_ms"], convert(data["message"], adapter, "value"))

        return self._stream(run, after, timeout, present)

    def relay(self, run: Address, after: str | None) -> Operation[None]:
        """Emits a comment once the stream is open, and then its events."""
        is_open = False

        def present(name: str, data: Any) -> bytes:
            if name == "message":
                return format_event(data["message"], field=f"id: {data['id']}")
            if name == "open":
                nonlocal is_open
                is_open = True
            if name == "end":
                # The reader is typically a browser, to which the result and the stack trace should not leak.
                return format_event({"status": data["status"]}, field="event: end")
            return b":\n\n"

        try:
            yield from self._stream(run, after, None, present)
        except TroupeError as error:
            if not is_open or isinstance(error, Unavailable):
                raise
            # The response has begun, so only an event can tell the reader why it ends.
            yield Emit(format_event({"code": error.code, "message": error.message}, field="event: error"))

    def _stream(
        self, run: Address, after: str | None, timeout: float | None, present: Callable[[str, Any], object]
    ) -> Operation[None]:
        """Emits what `present` makes of each event until the run ends, and resumes after lost connections."""
        deadline, failures = deadline_after(timeout), 0
        while True:
            query = {"run": run.run, "until": "end", "after": after or None}
            headers = {"Accept": "text/event-stream"}
            request = Request("GET", f"{run.instance_path()}/outbox", query, headers=headers, wait=_POLL_SECONDS)
            response = yield from self._exchange(request, deadline)
            if (item := present("open", None)) is not None:
                yield Emit(item)
            parser = Parser()
            while time.monotonic() < deadline and (chunk := (yield Read())) is not None:
                for event in parser.feed(chunk):
                    name, data = _parse_event(event)
                    if (item := present(name, data)) is not None:
                        yield Emit(item)
                    if name == "end":
                        return
                    if name == "message":
                        after, deadline, failures = data["id"], deadline_after(timeout), 0
            failures += 1
            delay = self._cluster.backoff(failures)
            if time.monotonic() + delay >= deadline:
                raise WaitTimeout(f"{run} sent no output for {timeout} s", code="E-timeout")
            self._cluster.avoid(response.url)
            yield Sleep(delay)


def _write(method: str, path: str, query: Mapping[str, object], body: bytes | None, key: str | None) -> Request:
    if key is None:
        key = str(uuid.uuid4())
    elif not (0 < len(key) <= 256 and key.isascii() and key.isprintable() and key == key.strip()):
        message = "idempotency_key must be 1 to 256 printable ASCII characters, without surrounding spaces"
        raise InvalidValue(message, code="E-bad-request")
    return Request(method, path, query, body, {"Idempotency-Key": key}, requires="message")


def _parse_event(event: RawEvent) -> tuple[str, Any]:
    required = {"message": ("id", "at_ms", "message"), "end": ("status",)}.get(event.name)
    if not event.data or required is None:
        return "", None
    with contextlib.suppress(ValueError):
        data = decode(event.data)
        if isinstance(data, dict) and all(name in data for name in required):
            return event.name, data
    raise TroupeError(f"malformed event in the output stream: {event.data[:120]!r}", code="E-bad-response")
