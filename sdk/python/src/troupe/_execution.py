"""One execution of a handler: running it, its progress and chunks, and the frame that ends it."""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import json
import logging
import secrets
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Generator
from typing import Any, Protocol, TypeGuard

from troupe import _forks, _tracing
from troupe._context import READY, Context, current
from troupe._copies import extends
from troupe._encoding import encode
from troupe._errors import Cancelled, FinalError, InvalidValue, RetryableError
from troupe._service import Handler, Service
from troupe._threads import Threads
from troupe._values import Duration, milliseconds

logger = logging.getLogger("troupe.host")

BATCH_BYTES = 64 * 1024
BUFFER_BYTES = 256 * 1024
FIRST_HEARTBEAT_SECONDS = 1.0
HEARTBEAT_SECONDS = 10.0
PROGRESS_SECONDS = 0.1
# Concurrent tasks can each have an `emit` that is not awaited yet, but this many are a missing `await`.
_UNAWAITED_MAX = 1000
_MESSAGE_CHARACTERS = 2000


class Owner(Protocol):
    """What an execution needs from its session."""

    service: Service
    loop: asyncio.AbstractEventLoop
    loop_thread: int
    forks: int
    threads: Threads
    variables: contextvars.Context
    condition: threading.Condition
    """Guards the chunk buffers, and wakes threads when a buffer shrinks or a call is cancelled."""
    max_bytes: int
    is_traced: bool

    def send(self, frame: bytes) -> None: ...
    def send_reliably(self, execution: Execution, kind: bytes, fields: bytes) -> int: ...
    def forget(self, seq: int) -> None: ...
    def finished(self, execution: Execution, ending: tuple[bytes, bytes] | None) -> None: ...


class Stream:
    """The chunks that the worker has not acknowledged yet."""

    def __init__(self) -> None:
        self.id = secrets.randbelow(2**53 - 1) + 1
        self.chunks: deque[bytes] = deque()
        self.offset = 0
        self.bytes = 0
        self.batch_seq: int | None = None
        self.batch_bytes = 0
        self.is_scheduled = False
        self.unawaited = 0
        self.room = asyncio.Event()

    def take_batch(self, limit: int) -> bytes:
        """Returns the fields of the next `chunks` frame."""
        batch = [self.chunks.popleft()]
        size = len(batch[0]) + 1
        while self.chunks and size + len(self.chunks[0]) + 2 <= limit:
            batch.append(self.chunks.popleft())
            size += len(batch[-1]) + 1
        fields = b'"stream":%d,"offset":%d,"chunks":[%b]' % (self.id, self.offset, b",".join(batch))
        self.offset += len(batch)
        self.batch_bytes = size
        return fields


class _Room:
    """Waits until a stream's buffer has room. Unlike a coroutine, it can be discarded without a warning."""

    def __init__(self, stream: Stream, context: Context) -> None:
        self._stream, self._context = stream, context
        stream.unawaited += 1

    def __await__(self) -> Generator[Any]:
        self._stream.unawaited = 0
        while self._stream.bytes >= BUFFER_BYTES and not self._context.cancelled:
            self._stream.room.clear()
            yield from self._stream.room.wait().__await__()
        self._context.raise_if_cancelled()


class Execution(Context):
    """A request and its handler. Apart from the methods of `Context`, it is used only on the event loop."""

    # Class-level defaults keep the constructor short, because it runs for every request.
    cancelled = False
    is_started = False
    task: asyncio.Task[None] | None = None
    _is_interruptible = False
    _has_returned = False
    _ending: tuple[bytes, bytes] | None = None
    _stream: Stream | None = None
    _defer_ms: int | None = None
    _progress: bytes | None = None
    _sent_progress: bytes | None = None
    _is_progress_scheduled = False
    _progress_at = 0.0

    def __init__(self, owner: Owner, request: dict[str, Any], now: float) -> None:
        self._owner = owner
        self._request = request
        self.id: str = request["id"]
        self.id_json = json.encoder.encode_basestring_ascii(self.id).encode()
        self.key = request["key"]
        self.attempt = request["attempt"]
        self.deadline = time.time() + request["timeout_ms"] / 1000
        self._message = request.get("body")
        self.heartbeat_at = now + FIRST_HEARTBEAT_SECONDS

    @property
    def _service_name(self) -> str:
        return self._owner.service.name

    def start(self) -> None:
        self.is_started = True
        owner = self._owner
        try:
            handler = owner.service._select(self._message, self)
        except Exception as error:  # a FinalError, of any copy of this package
            logger.warning("%s", error)
            self._returned(self._failure(error))
            return
        variables = owner.variables.copy()
        if handler.is_async:
            self.task = variables.run(owner.loop.create_task, self._run_async(handler))
        else:
            owner.threads.submit(functools.partial(variables.run, self._run_sync, handler))

    async def _run_async(self, handler: Handler, started: Awaitable[object] | None = None) -> None:
        # A task that is cancelled before its first step never runs, and so would never free its slot.
        self._is_interruptible = True
        try:
            self.raise_if_cancelled()
            current.set(self)
            if self._owner.is_traced:
                with _tracing.span(self._owner.service.name, handler.name, self._request):
                    ending = self._success(await (started or handler.invoke(self._message, self)))
            else:
                ending = self._success(await (started or handler.invoke(self._message, self)))
        except BaseException as error:
            if self._owner.forks == _forks.count and self._is_from_outside(error):
                raise
            ending = self._failure(error)
        self._returned(ending)

    def _is_from_outside(self, error: BaseException) -> bool:
        """Returns whether the error may be Ctrl-C or the collection of the task, instead of the handler's own."""
        if isinstance(error, GeneratorExit):
            return asyncio.current_task(self._owner.loop) is not self.task
        return isinstance(error, KeyboardInterrupt) and _forks.can_be_interrupted()

    def _run_sync(self, handler: Handler) -> Callable[[], None]:
        try:
            self.raise_if_cancelled()
            current.set(self)
            if self._owner.is_traced:
                with _tracing.span(self._owner.service.name, handler.name, self._request):
                    value = handler.invoke(self._message, self)
            else:
                value = handler.invoke(self._message, self)
            if inspect.iscoroutine(value):
                # An `async def` function behind a plain decorator.
                return functools.partial(self._continue_async, handler, value)
            ending = self._success(value)
        except BaseException as error:
            ending = self._failure(error)
        return functools.partial(self._returned, ending)

    def _continue_async(self, handler: Handler, started: Awaitable[object]) -> None:
        self.task = self._owner.variables.copy().run(self._owner.loop.create_task, self._run_async(handler, started))

    def _encode(self, value: object, name: str, overhead: int = 0) -> bytes:
        data, limit = encode(value, name), self._owner.max_bytes - overhead
        if len(data) > limit:
            hint = "store large data elsewhere and send a reference"
            raise InvalidValue(f"the {name} has {len(data)} bytes; the limit is {limit}", code="E-too-large", hint=hint)
        return data

    def _success(self, value: object) -> tuple[bytes, bytes]:
        if self._owner.forks != _forks.count:
            _forks.exit_child(None)
        if self._defer_ms is not None:
            return b"defer", b'"for_ms":%d' % self._defer_ms
        return b"answer", b'"value":' + self._encode(value, "answer")

    def _failure(self, error: BaseException) -> tuple[bytes, bytes]:
        if self._owner.forks != _forks.count:
            _forks.exit_child(error)
        try:
            fields = self._error_fields(error)
        except InvalidValue as invalid:
            fields = self._error_fields(invalid)
        except Exception as broken:
            fields = self._error_fields(RuntimeError(f"cannot report {type(error).__name__}: {broken!r}"))
        return b"error", fields

    def _error_fields(self, error: BaseException) -> bytes:
        message, extra = str(error), b""
        if _is(error, FinalError):
            status, extra = _status(error.status, 400), b',"final":true'
            if error.body is not None:
                extra += b',"body":' + self._encode(error.body, "error body")
        elif _is(error, RetryableError):
            status = _status(error.status, 503)
            if error.retry_after is not None:
                extra = b',"retry_after_ms":%d' % milliseconds(max(error.retry_after, 0))
        else:
            if _is(error, InvalidValue):
                status = 413 if error.code == "E-too-large" else 422
            else:
                status, message = 500, f"{type(error).__name__}: {message}"
            if not (self.cancelled and isinstance(error, asyncio.CancelledError)):
                service = self._owner.service.name
                logger.error("%s failed (key %s, attempt %d)", service, self.key, self.attempt, exc_info=error)
        text = message[:_MESSAGE_CHARACTERS].encode(errors="replace").decode()
        return b'"status":%d,"message":%b%b' % (status, json.dumps(text).encode(), extra)

    def _returned(self, ending: tuple[bytes, bytes]) -> None:
        self._has_returned, self._is_interruptible, self._ending = True, False, ending
        self._advance()

    def _advance(self) -> None:
        """Sends the next batch of chunks or, once all are acknowledged, the frame that ends the request."""
        stream, owner = self._stream, self._owner
        if stream is not None and not self.cancelled:
            with owner.condition:
                stream.is_scheduled = False
                if stream.batch_seq is None and stream.chunks:
                    fields = stream.take_batch(min(BATCH_BYTES, owner.max_bytes))
                    stream.batch_seq = owner.send_reliably(self, b"chunks", fields)
            if stream.batch_seq is not None:
                return
        if self._ending is None:
            return
        (kind, fields), self._ending = self._ending, None
        if self._progress is not self._sent_progress and not self.cancelled:
            self.heartbeat()
        if stream is not None and kind == b"answer":
            fields += b',"stream":%d' % stream.id
        owner.finished(self, None if self.cancelled else (kind, fields))

    def batch_acknowledged(self) -> None:
        stream = self._stream
        assert stream is not None
        with self._owner.condition:
            stream.batch_seq = None
            stream.bytes -= stream.batch_bytes
            self._owner.condition.notify_all()
        stream.room.set()
        self._advance()

    def cancel(self) -> None:
        if self.cancelled:
            return
        with self._owner.condition:
            self.cancelled = True
            self._owner.condition.notify_all()
        if self._stream is not None:
            self._stream.room.set()
            if self._stream.batch_seq is not None:
                self._owner.forget(self._stream.batch_seq)
        if self.task is not None and self._is_interruptible:
            self.task.cancel()
        self._advance()

    def heartbeat(self, *, repeat_progress: bool = False) -> None:
        now, progress = time.monotonic(), self._progress
        extra = b""
        if progress is not None and (repeat_progress or progress is not self._sent_progress):
            extra, self._sent_progress, self._progress_at = b',"progress":' + progress, progress, now
        self.heartbeat_at = now + HEARTBEAT_SECONDS
        self._owner.send(b'{"type":"working","id":%b,"for_ms":30000%b}' % (self.id_json, extra))

    def _report_progress(self) -> None:
        delay = self._progress_at + PROGRESS_SECONDS - time.monotonic()
        if delay > 0:
            self._owner.loop.call_later(delay, self._report_progress)
            return
        self._is_progress_scheduled = False
        if self._progress is not self._sent_progress and not (self._has_returned or self.cancelled):
            self.heartbeat()

    def _schedule(self, callback: Callable[[], None]) -> None:
        if threading.get_ident() == self._owner.loop_thread:
            self._owner.loop.call_soon(callback)
        else:
            # The loop is closed if the handler has outlived its host.
            with contextlib.suppress(RuntimeError):
                self._owner.loop.call_soon_threadsafe(callback)

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a handler's context cannot be sent to another process; send its `key`")

    def _is_running(self) -> bool:
        return not self._has_returned and self._owner.forks == _forks.count

    def _require_host(self, method: str) -> None:
        if self._owner.forks != _forks.count:
            raise RuntimeError(f"ctx.{method} cannot be called in a child process; pass the value to the handler")

    def emit(self, chunk: object) -> Awaitable[None]:
        self._require_host("emit")
        data, condition = self._encode(chunk, "chunk", overhead=len("[]")), self._owner.condition
        with condition:
            self.raise_if_cancelled()
            if self._has_returned:
                raise RuntimeError("ctx.emit was called after the handler had returned")
            stream = self._stream = self._stream or Stream()
            if stream.unawaited >= _UNAWAITED_MAX:
                raise RuntimeError("the stream's buffer is full; an `async def` handler must await ctx.emit")
            stream.chunks.append(data)
            stream.bytes += len(data) + 1
            if stream.batch_seq is None and not stream.is_scheduled:
                stream.is_scheduled = True
                self._schedule(self._advance)
            if stream.bytes < BUFFER_BYTES:
                return READY
            if threading.get_ident() == self._owner.loop_thread:
                return _Room(stream, self)
            condition.wait_for(lambda: stream.bytes < BUFFER_BYTES or self.cancelled)
        self.raise_if_cancelled()
        return READY

    def progress(self, value: object) -> None:
        self._require_host("progress")
        self._progress = self._encode(value, "progress")
        if not self._is_progress_scheduled:
            self._is_progress_scheduled = True
            self._schedule(self._report_progress)

    def defer(self, timeout: Duration | None = None) -> str:
        self._require_host("defer")
        self._defer_ms = max(self._request["timeout_ms"] if timeout is None else milliseconds(timeout), 1)
        return f"{self._owner.service.name}/{self.id}"

    def sleep(self, seconds: float) -> None:
        if self._owner.forks != _forks.count:
            # No cancellation reaches a child, which may have inherited the lock in its held state.
            return time.sleep(seconds)
        if threading.get_ident() == self._owner.loop_thread:
            raise RuntimeError("ctx.sleep would block the event loop; use `await asyncio.sleep` instead")
        with self._owner.condition:
            if self._owner.condition.wait_for(lambda: self.cancelled, seconds):
                raise Cancelled


def _is[E: BaseException](error: BaseException, kind: type[E]) -> TypeGuard[E]:
    return extends(type(error), kind)


def _status(status: object, default: int) -> int:
    """An invalid status would make the frame malformed, which closes the socket."""
    return status if isinstance(status, int) and 400 <= status <= 599 else default
