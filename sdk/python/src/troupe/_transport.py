"""Performs the steps of operations with httpx, either synchronously or asynchronously."""

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator, Generator, Iterator
from typing import Any, cast

import httpx

from troupe._cluster import CONNECT_SECONDS, Cluster, is_loopback
from troupe._exchange import Emit, Failure, Operation, R, Read, Response, Send, Sleep, Step

_BEFORE_SENDING = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout, httpx.ProxyError)


def http_options(cluster: Cluster) -> dict[str, Any]:
    return {
        "verify": cluster.tls,
        # Each wait holds a connection, so a limit would let waits starve the writes that end them.
        "limits": httpx.Limits(max_connections=None, max_keepalive_connections=32),
        "mounts": {f"all://{httpx.URL(url).netloc.decode()}": None for url in cluster.urls if is_loopback(url)},
    }


def _request(http: httpx.Client | httpx.AsyncClient, step: Send) -> httpx.Request:
    timeout = httpx.Timeout(step.timeout, connect=min(step.timeout, CONNECT_SECONDS))
    return http.build_request(step.method, step.url, headers=step.headers, content=step.body, timeout=timeout)


def _failure(error: httpx.RequestError) -> Failure:
    return Failure(error, was_sent=not isinstance(error, _BEFORE_SENDING))


class Transport:
    """Runs operations in the calling thread."""

    def __init__(self, cluster: Cluster) -> None:
        self.http = httpx.Client(**http_options(cluster))

    def run(self, operation: Operation[R]) -> R:
        channel, result = _Channel(self.http), None
        try:
            while True:
                result = channel.perform(operation.send(result))
        except StopIteration as stop:
            return cast(R, stop.value)
        finally:
            channel.close()

    def iterate(self, operation: Operation[None]) -> Generator[Any, None, None]:
        channel, result = _Channel(self.http), None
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
    """The open response of one operation."""

    def __init__(self, http: httpx.Client) -> None:
        self._http = http
        self._response: httpx.Response | None = None
        self._chunks: Iterator[bytes]

    def perform(self, step: Step) -> Response | Failure | bytes | None:
        try:
            if isinstance(step, Send):
                self.close()
                response = self._response = self._http.send(_request(self._http, step), stream=True)
                if step.is_stream and response.status_code == 200:
                    self._chunks = response.iter_bytes()
                    return Response(200, response.headers, b"")
                return Response(response.status_code, response.headers, response.read())
            if isinstance(step, Read):
                return next(self._chunks, None)
        except httpx.RequestError as error:
            return _failure(error) if isinstance(step, Send) else None
        if isinstance(step, Sleep):
            time.sleep(step.seconds)
        return None

    def close(self) -> None:
        if self._response is not None:
            self._response.close()


class AsyncTransport:
    """Runs operations on the event loop."""

    def __init__(self, cluster: Cluster) -> None:
        self.http = httpx.AsyncClient(**http_options(cluster))

    async def run(self, operation: Operation[R]) -> R:
        channel, result = _AsyncChannel(self.http), None
        try:
            while True:
                result = await channel.perform(operation.send(result))
        except StopIteration as stop:
            return cast(R, stop.value)
        finally:
            await channel.close()

    async def iterate(self, operation: Operation[None]) -> AsyncGenerator[Any, None]:
        channel, result = _AsyncChannel(self.http), None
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
    """The open response of one operation."""

    def __init__(self, http: httpx.AsyncClient) -> None:
        self._http = http
        self._response: httpx.Response | None = None
        self._chunks: AsyncIterator[bytes]

    async def perform(self, step: Step) -> Response | Failure | bytes | None:
        try:
            if isinstance(step, Send):
                await self.close()
                response = self._response = await self._http.send(_request(self._http, step), stream=True)
                if step.is_stream and response.status_code == 200:
                    self._chunks = response.aiter_bytes()
                    return Response(200, response.headers, b"")
                return Response(response.status_code, response.headers, await response.aread())
            if isinstance(step, Read):
                return await anext(self._chunks, None)
        except httpx.RequestError as error:
            return _failure(error) if isinstance(step, Send) else None
        if isinstance(step, Sleep):
            await asyncio.sleep(step.seconds)
        return None

    async def close(self) -> None:
        if self._response is not None:
            await self._response.aclose()
