"""Records the requests that services receive in a test, and optionally delivers each twice."""

import contextlib
import contextvars
import copy
import inspect
import time
from collections.abc import Awaitable, Iterator
from dataclasses import dataclass, field
from typing import Any, Self

from troupe._context import READY, Context, current
from troupe._encoding import encode
from troupe._service import Handler, Service
from troupe._values import Duration, decode

_entered: contextvars.ContextVar[tuple[Any, ...]] = contextvars.ContextVar("troupe_fake_contexts", default=())


@dataclass(frozen=True)
class Request:
    """A request that a service received. `type` and `args` are those of the message `body`, if it has them."""

    service: str
    type: str | None
    args: list[Any]
    body: Any
    key: str
    attempt: int


@dataclass
class FakeContext(Context):
    """A context for calling a handler directly, without a node. It collects `chunks` and `reports` of progress.

    Within `with FakeContext() as ctx:`, `troupe.context()` returns it.
    """

    key: str = "test"
    attempt: int = 1
    deadline: float = field(default_factory=lambda: time.time() + 86_400)
    cancelled: bool = False
    address: str = "Test/1"
    deferred: bool = False
    chunks: list[Any] = field(default_factory=list)
    reports: list[Any] = field(default_factory=list)

    def __enter__(self) -> Self:
        _entered.set((*_entered.get(), current.set(self)))
        return self

    def __exit__(self, *exception: object) -> None:
        *outer, token = _entered.get()
        _entered.set(tuple(outer))
        current.reset(token)

    def emit(self, chunk: object) -> Awaitable[None]:
        self.raise_if_cancelled()
        self.chunks.append(decode(encode(chunk, "chunk")))
        return READY

    def progress(self, value: object) -> None:
        self.reports.append(decode(encode(value, "progress")))

    def defer(self, timeout: Duration | None = None) -> str:
        self.deferred = True
        return self.address

    def sleep(self, seconds: float) -> None:
        self.raise_if_cancelled()


class _Unheard(Context):
    """The context of a delivery whose answer and chunks are lost."""

    def __init__(self, real: Context) -> None:
        self._real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def emit(self, chunk: object) -> Awaitable[None]:
        self.raise_if_cancelled()
        return READY

    def progress(self, value: object) -> None:
        pass

    def defer(self, timeout: Duration | None = None) -> str:
        return self._real.defer(timeout)

    def sleep(self, seconds: float) -> None:
        self._real.sleep(seconds)

    def _is_running(self) -> bool:
        return self._real._is_running()


@contextlib.contextmanager
def _discarded(real: Context) -> Iterator[Context]:
    """Provides the context of the first delivery, and discards its exception."""
    unheard = _Unheard(real)
    token = current.set(unheard)
    try:
        with contextlib.suppress(Exception):
            yield unheard
    finally:
        current.reset(token)


class _Twice(Handler):
    """Runs a handler, discards its outcome as if the answer were lost, and runs it again with the same key."""

    def __init__(self, handler: Handler) -> None:
        super().__init__(handler.function, handler.name)
        self._handler = handler

    def invoke(self, message: Any, context: Context) -> Any:
        if self.is_async:
            return self._invoke_async(message, context)
        with _discarded(context) as unheard:
            first = self._handler.invoke(copy.deepcopy(message), unheard)
            if inspect.iscoroutine(first):
                return self._invoke_async(message, context, first)
        return self._handler.invoke(message, context)

    async def _invoke_async(self, message: Any, context: Context, first: Awaitable[object] | None = None) -> Any:
        with _discarded(context) as unheard:
            await (first or self._handler.invoke(copy.deepcopy(message), unheard))
        return await self._handler.invoke(message, context)


class RecordedService(Service):
    """Has the handlers of `service`, and appends each request from the node to `requests`."""

    def __init__(self, service: Service, requests: list[Request], duplicate: bool) -> None:
        super().__init__(service.name, concurrency=service.concurrency)
        self._handlers = service._handlers
        self._requests = requests
        self._duplicate = duplicate

    def _select(self, message: Any, context: Context) -> Handler:
        body = copy.deepcopy(message)
        fields = body if isinstance(body, dict) else {}
        request = Request(self.name, fields.get("type"), fields.get("args", []), body, context.key, context.attempt)
        self._requests.append(request)
        handler = super()._select(message, context)
        return _Twice(handler) if self._duplicate else handler
