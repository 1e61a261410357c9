"""The steps that operations yield and `_transport` performs, and their results."""

from collections.abc import Generator, Mapping
from dataclasses import dataclass
from typing import Any

REQUEST_ID = "Troupe-Request-Id"


@dataclass
class Send:
    """A step whose result is a `Response` or a `Failure`. The body of a successful stream is left for `Read`."""

    method: str
    url: str
    headers: dict[str, str]
    body: bytes | None
    timeout: float
    is_stream: bool


class Read:
    """A step whose result is the next bytes of the open stream, or `None` if it has ended or broken."""


@dataclass
class Sleep:
    seconds: float


@dataclass
class Emit:
    """A step that passes an item to the caller's loop."""

    item: Any


@dataclass
class Response:
    status: int
    headers: Mapping[str, str]
    body: bytes
    url: str = ""
    value: Any = None
    has_waited: bool = True
    """False if a long poll was replaced by its immediate form."""


@dataclass
class Failure:
    reason: str
    was_sent: bool
    is_final: bool = False
    cause: Exception | None = None


type Step = Send | Read | Sleep | Emit
type Operation[R] = Generator[Step, Any, R]
