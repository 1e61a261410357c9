"""Performs the steps of operations with httpx, either synchronously or asynchronously."""

import asyncio
import contextlib
import dataclasses
import ssl
import sys
import time
from collections.abc import AsyncGenerator, AsyncIterator, Generator, Iterator
from typing import Any, cast

import httpx

from troupe import _forks
from troupe._cluster import CONNECT_SECONDS, Cluster, is_loopback
from troupe._errors import InvalidValue
from troupe._pools import LoopPool, Pool, advance, closer, inherited
from troupe._steps import REQUEST_ID, Emit, Failure, Operation, Read, Response, Send, Sleep, Step

_BEFORE_SENDING = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout, httpx.ProxyError)
_NETWORK_ERRORS = (httpx.RequestError, ssl.SSLError)
_CLOSED = Failure("the client was closed", was_sent=False, is_final=True)
_MISMATCHED = Failure("the response belongs to another request", was_sent=True)


def _request(http: httpx.Client | httpx.AsyncClient, step: Send) -> httpx.Request:
    timeout = httpx.Timeout(step.timeout, connect=min(step.timeout, CONNECT_SECONDS))
    try:
        return http.build_request(step.method, step.url, headers=step.headers, content=step.body, timeout=timeout)
    except httpx.InvalidURL as error:
        raise InvalidValue(f"the key or the arguments do not fit into a URL: {error}", code="E-too-large") from error


def _failure(error: Exception) -> Failure:
    return Failure(str(error) or type(error).__name__, not isinstance(error, _BEFORE_SENDING), cause=error)


def _redirected(step: Send, result: Response | Failure) -> Send | None:
    """An unsecured node sends a client to a second loopback address, to see that it runs on the node's machine.

    Any other redirect is an error, because it could take credentials elsewhere.
    """
    if isinstance(result, Failure) or result.status != 307:
        return None
    location = result.headers.get("location", "")
    with contextlib.suppress(ValueError):
        if is_loopback(step.url) and is_loopback(location):
            return dataclasses.replace(step, url=location)
    return None


def _after_redirect(redirect: Response | Failure, result: Response | Failure) -> Response | Failure:
    """Through a tunnel, that address is unreachable, and the redirect explains why."""
    return redirect if isinstance(result, Failure) and not result.was_sent else result


def _is_mismatched(step: Send, response: httpx.Response) -> bool:
    """Older nodes and a proxy's own pages have no id."""
    return response.headers.get(REQUEST_ID) not in (None, step.headers[REQUEST_ID])


class Transport:
    """Runs operations in the calling thread. It has no lock, which a fork could leave held."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._pools = {_forks.process(): Pool(cluster)}

    def __reduce__(self) -> tuple[object, ...]:
        return Transport, (self._cluster,)

    def pool(self) -> Pool:
        process = _forks.process()
        if pool := self._pools.get(process):
            return pool
        inherited.extend(each for each in list(self._pools.values()) if each.process != process)
        return self._pools.setdefault(process, Pool(self._cluster))

    def close(self) -> None:
        if pool := self._pools.pop(_forks.process(), None):
            pool.is_closed = True
            pool.http.close()

    def run[R](self, operation: Operation[R]) -> R:
        channel, result = _Channel(self), None
        try:
            while True:
                result = channel.perform(operation.send(result))
        except StopIteration as stop:
            return cast(R, stop.value)
        finally:
            channel.close()

    def iterate(self, operation: Operation[None]) -> Generator[Any]:
        channel, result = _Channel(self), None
        try:
            while True:
                step = operation.send(result)
                result = channel.perform(step)
                if isinstance(step, Emit):
                    yield step.item
        except StopIteration:
            return
        finally:
            channel.close()


class _Channel:
    """The open response of one operation. In a forked child, it appears to have broken."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._pool = transport.pool()
        self._response: httpx.Response | None = None
        self._chunks: Iterator[bytes] | None = None

    def perform(self, step: Step) -> Response | Failure | bytes | None:
        if isinstance(step, Send):
            result = self._attempt(step)
            direct = _redirected(step, result)
            return _after_redirect(result, self._attempt(direct)) if direct else result
        if isinstance(step, Read) and self._chunks and self._pool.process == _forks.process():
            with contextlib.suppress(*_NETWORK_ERRORS):
                return next(self._chunks, None)
        if isinstance(step, Sleep):
            time.sleep(step.seconds)
        return None

    def _attempt(self, step: Send) -> Response | Failure:
        try:
            return self._send(step)
        except _NETWORK_ERRORS as error:
            return _failure(error)

    def _send(self, step: Send) -> Response | Failure:
        self.close()
        if self._pool.is_closed:
            return _CLOSED
        http = (pool := self._transport.pool()).http
        self._pool = pool
        try:
            response = self._response = http.send(_request(http, step), stream=True)
        except RuntimeError:
            if not pool.is_closed:
                raise
            return _CLOSED
        if _is_mismatched(step, response):
            # Closing a response before its end also closes its connection.
            self.close()
            return _MISMATCHED
        if step.is_stream and response.status_code == 200:
            self._chunks = response.iter_bytes()
            return Response(200, response.headers, b"")
        return Response(response.status_code, response.headers, response.read())

    def close(self) -> None:
        if self._response is None:
            return
        if self._pool.process == _forks.process():
            self._response.close()
        else:
            inherited.append((self._response, self._chunks))
        self._response = self._chunks = None


class AsyncTransport:
    """Runs operations on whichever event loop awaits them."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._pools: dict[object, LoopPool] = {}

    def __reduce__(self) -> tuple[object, ...]:
        return AsyncTransport, (self._cluster,)

    def pool(self) -> LoopPool:
        key = _forks.process(), asyncio.get_running_loop()
        pool = self._pools.get(key)
        if pool is None or pool.http.is_closed:
            self._forget_abandoned()
            pool = self._pools[key] = LoopPool(self._cluster)
        return pool

    def _forget_abandoned(self) -> None:
        for key, pool in self._pools.copy().items():
            if pool.process != _forks.process():
                inherited.append(self._pools.pop(key, None))
            elif pool.is_abandoned():
                self._pools.pop(key, None)
                pool.release_sockets()

    async def close(self) -> None:
        self._forget_abandoned()
        if pool := self._pools.pop((_forks.process(), asyncio.get_running_loop()), None):
            pool.is_closed = True
            await pool.closer.aclose()

    async def run[R](self, operation: Operation[R]) -> R:
        channel, result = _AsyncChannel(self), None
        try:
            while True:
                result = await channel.perform(operation.send(result))
        except StopIteration as stop:
            return cast(R, stop.value)
        finally:
            await channel.close()

    def iterate(self, operation: Operation[None]) -> AsyncGenerator[Any]:
        # A loop closes its generators at shutdown, after which they would appear complete in the next loop. This one
        # therefore belongs to no loop. If it is dropped, the channel's closer ends the response.
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(firstiter=None, finalizer=lambda _: None)
        try:
            return advance(self._iterate(operation))
        finally:
            sys.set_asyncgen_hooks(*hooks)

    async def _iterate(self, operation: Operation[None]) -> AsyncGenerator[Any]:
        yield None
        channel, result = _AsyncChannel(self), None
        try:
            while True:
                step = operation.send(result)
                result = await channel.perform(step)
                if isinstance(step, Emit):
                    yield step.item
        except StopIteration:
            return
        finally:
            await channel.close()


class _AsyncChannel:
    """The open response of one operation. In a forked child or on another loop, it appears to have broken."""

    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport
        self._pool = transport.pool()
        self._closer: AsyncGenerator[None] | None = None
        self._chunks: AsyncIterator[bytes] | None = None

    def _is_local(self) -> bool:
        try:
            return self._pool.process == _forks.process() and self._pool.loop is asyncio.get_running_loop()
        except RuntimeError:
            return False

    async def perform(self, step: Step) -> Response | Failure | bytes | None:
        if isinstance(step, Send):
            result = await self._attempt(step)
            direct = _redirected(step, result)
            return _after_redirect(result, await self._attempt(direct)) if direct else result
        if isinstance(step, Read) and self._chunks and self._is_local():
            with contextlib.suppress(*_NETWORK_ERRORS):
                return await anext(self._chunks, None)
        if isinstance(step, Sleep):
            await asyncio.sleep(step.seconds)
        return None

    async def _attempt(self, step: Send) -> Response | Failure:
        try:
            return await self._send(step)
        except _NETWORK_ERRORS as error:
            return _failure(error)

    async def _send(self, step: Send) -> Response | Failure:
        await self.close()
        if self._pool.is_closed and self._is_local():
            return _CLOSED
        pool = self._pool = self._transport.pool()
        response = await pool.http.send(_request(pool.http, step), stream=True)
        self._closer = closer(response.aclose)
        pool.track(response)
        if _is_mismatched(step, response):
            await self.close()
            return _MISMATCHED
        if step.is_stream and response.status_code == 200:
            self._chunks = response.aiter_bytes()
            return Response(200, response.headers, b"")
        return Response(response.status_code, response.headers, await response.aread())

    async def close(self) -> None:
        if self._closer is None:
            return
        if self._is_local():
            await self._closer.aclose()
        elif self._pool.process != _forks.process():
            inherited.append((self._closer, self._chunks))
        self._closer = self._chunks = None
