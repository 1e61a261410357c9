"""What a handler knows about its request, and what it can do besides returning."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Generator
from contextvars import ContextVar
from typing import Any

from troupe._copies import share, shared
from troupe._errors import Cancelled
from troupe._values import Duration


@shared
class Context(ABC):
    """The request that a handler is processing. `context()` returns it; so does a parameter with this annotation.

    All methods can be called from `def` and `async def` handlers, and from threads that those start.
    """

    __slots__ = ()

    key: str
    """The idempotency key, which is the same for all attempts of a step. Store it with the handler's effect."""
    attempt: int
    """The attempt number, from 1."""
    deadline: float
    """The time at which the caller stops waiting, comparable to `time.time()`."""
    cancelled: bool
    """Whether the caller no longer waits. The task of an `async def` handler is also cancelled."""

    @abstractmethod
    def emit(self, chunk: object) -> Awaitable[None]:
        """Streams a chunk to the caller, in order and without loss.

        If the caller falls behind, this blocks a thread; on the event loop, await it. Raises `Cancelled`.
        """

    @abstractmethod
    def progress(self, value: object) -> None:
        """Reports progress without waiting. If reports are less than 100 ms apart, only the latest is delivered."""

    @abstractmethod
    def defer(self, timeout: Duration | None = None) -> str:
        """Leaves the call open when the handler returns, and returns the address for `Client.answer` or `fail`.

        The request is retried if no answer arrives within `timeout` (default: as long as the caller waits).
        """

    @abstractmethod
    def sleep(self, seconds: float) -> None:
        """Like `time.sleep`, but raises `Cancelled` as soon as the call is cancelled. For use in threads."""

    def raise_if_cancelled(self) -> None:
        """Raises `Cancelled` if the caller no longer waits. A thread cannot be interrupted, so it has to check."""
        if self.cancelled:
            raise Cancelled

    def _is_running(self) -> bool:
        return True


current: ContextVar[Context | None] = share("context", ContextVar("troupe_context"))


def context() -> Context:
    """Returns the context of the running handler. Raises `RuntimeError` elsewhere."""
    found = current.get(None)
    # A task that outlives its handler could otherwise apply that request's key to other requests.
    if found is None or not found._is_running():
        raise RuntimeError(
            "troupe.context() was called outside a running handler; call it in the handler and pass the result to "
            "threads and background tasks, or its `key` to child processes; in a test, use `with FakeContext():`"
        )
    return found


class Ready:
    """An awaitable that does not wait, and that may be discarded."""

    def __await__(self) -> Generator[Any]:
        yield from ()


READY = Ready()
