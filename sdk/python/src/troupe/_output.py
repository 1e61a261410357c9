"""Reads the output of a run completely and in order, across lost connections."""

import contextlib
import time
from collections.abc import Callable
from typing import Any

from troupe._cluster import Cluster
from troupe._errors import TroupeError, WaitTimeout
from troupe._events import Parser, RawEvent
from troupe._exchange import POLL_SECONDS, Exchange, Request, deadline_after
from troupe._steps import Emit, Operation, Read, Sleep
from troupe._values import decode

# A stream that lasted this long was healthy, so its loss does not lengthen the backoff.
_STABLE_SECONDS = 1.0
_SKIP_HINT = "pass skip_missing=True to start at the oldest retained event"


class OutputReader:
    """Emits what `present` makes of each event, and of `open` for each connection, until the run ends."""

    def __init__(
        self, present: Callable[[str, Any], object], after: str | None, skip_missing: bool, timeout: float | None
    ) -> None:
        self._present = present
        self._after = after or None
        self._skip_missing = skip_missing
        self._timeout = timeout
        self._deadline = 0.0
        self._failures = 0
        self._number: int | None = None
        self._has_retried = False

    def read(self, cluster: Cluster, patience: float, subject: str, path: str, run: str | None) -> Operation[None]:
        self._deadline = deadline_after(self._timeout)
        while True:
            query, headers = {"run": run, "until": "end", "after": self._after}, {"Accept": "text/event-stream"}
            request = Request("GET", path, query, headers=headers, wait=POLL_SECONDS)
            response = yield from Exchange(cluster, request, self._deadline, patience).run()
            if (oldest := response.headers.get("troupe-output-gap")) and not self._skip_missing:
                problem = f"the start of the output of {subject} is not retained; the oldest event is {oldest}"
                raise TroupeError(problem, code="E-gone", hint=_SKIP_HINT, status=410)
            opened = time.monotonic()
            if (yield from self._read_stream()):
                return
            self._failures = 1 if time.monotonic() - opened > _STABLE_SECONDS else self._failures + 1
            delay = cluster.backoff(self._failures)
            if time.monotonic() + delay >= self._deadline:
                raise WaitTimeout(f"{subject} sent no output for {self._timeout} s", code="E-timeout")
            cluster.avoid(response.url)
            yield Sleep(delay)

    def _read_stream(self) -> Operation[bool]:
        """Reads one connection. Returns whether the run has ended."""
        if (item := self._present("open", None)) is not None:
            yield Emit(item)
        parser = Parser()
        while time.monotonic() < self._deadline and (chunk := (yield Read())) is not None:
            for event in parser.feed(chunk):
                try:
                    name, data = self._parse(event)
                except TroupeError:
                    # A proxy may have damaged the stream, for example by appending its error page to half an event.
                    if self._has_retried:
                        raise
                    self._has_retried = True
                    return False
                if (item := self._present(name, data)) is not None:
                    yield Emit(item)
                if name == "end":
                    return True
                if name == "message":
                    self._after, self._deadline = data["id"], deadline_after(self._timeout)
                    self._failures, self._has_retried = 0, False
        return False

    def _parse(self, event: RawEvent) -> tuple[str, Any]:
        name, data = _parse_event(event)
        if name == "message":
            digits = str(data["id"]).rpartition("-")[2]
            number = int(digits) if digits.isdecimal() else None
            if number is not None and self._number is not None and number > self._number + 1:
                problem = f"the output between the events {self._after} and {data['id']} is missing"
                raise TroupeError(problem, code="E-gone", status=410)
            self._number = number
        return name, data


def _parse_event(event: RawEvent) -> tuple[str, Any]:
    required = {"message": ("id", "at_ms", "message"), "end": ("status",)}.get(event.name)
    if not event.data or required is None:
        return "", None
    with contextlib.suppress(ValueError):
        data = decode(event.data)
        if isinstance(data, dict) and all(name in data for name in required):
            return event.name, data
    raise TroupeError(f"malformed event in the output stream: {event.data[:120]!r}", code="E-bad-response")
