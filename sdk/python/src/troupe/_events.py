"""Output events, and their encoding as server-sent events."""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Any, NamedTuple

from troupe._values import T

SSE_HEADERS: Mapping[str, str] = MappingProxyType(
    {"Content-Type": "text/event-stream", "Cache-Control": "no-cache", "X-Accel-Buffering": "no"}
)
"""The response headers for `Run.sse()`. They also stop proxies from buffering the stream."""


@dataclass(frozen=True)
class Event[T = Any]:
    """A message that a run sent to its outbox. Pass `id` as `after` to resume behind it."""

    id: str
    at_ms: int
    value: T


class RawEvent(NamedTuple):
    """A server-sent event. A keep-alive comment has no data."""

    name: str
    data: bytes


class Parser:
    """Splits a byte stream into server-sent events."""

    def __init__(self) -> None:
        self._partial: list[bytes] = []
        self._name = "message"
        self._data: list[bytes] = []

    def feed(self, chunk: bytes) -> Iterator[RawEvent]:
        *lines, rest = chunk.split(b"\n")
        if lines:
            lines[0] = b"".join((*self._partial, lines[0]))
            self._partial.clear()
        self._partial.append(rest)
        for line in lines:
            field, colon, value = line.removesuffix(b"\r").partition(b":")
            if field == b"data":
                self._data.append(value.removeprefix(b" "))
            elif field == b"event":
                self._name = value.strip().decode(errors="replace")
            elif not field and not colon:
                yield RawEvent(self._name, b"\n".join(self._data))
                self._name, self._data = "message", []


def format_event(data: object, *, field: str) -> bytes:
    """Encodes one server-sent event. `field` is its `id:` or `event:` line."""
    return f"{field}\ndata: {json.dumps(data, separators=(',', ':'))}\n\n".encode()
