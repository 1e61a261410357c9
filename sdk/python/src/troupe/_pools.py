"""Connection pools. A connection belongs to one process and, if it is asynchronous, to one event loop."""

import asyncio
import contextlib
import encodings.idna  # noqa: F401 (otherwise imported by the first connection, and a fork inherits an import's lock)
import threading
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any

import httpx

from troupe import _forks
from troupe._cluster import Cluster, is_loopback

inherited: list[object] = []
"""A parent's connections. Closing or collecting them could wait for a lock forever, or shut down a shared socket."""


def _options(cluster: Cluster) -> dict[str, Any]:
    return {
        "verify": cluster.tls,
        # Each wait holds a connection, so a limit would let waits starve the writes that end them.
        "limits": httpx.Limits(max_connections=None, max_keepalive_connections=32),
        "mounts": {f"all://{httpx.URL(url).netloc.decode()}": None for url in cluster.urls if is_loopback(url)},
        # The address to which a local node redirects must not go to a proxy either.
        "trust_env": not all(map(is_loopback, cluster.urls)),
    }


class Pool:
    """The connections of one process."""

    def __init__(self, cluster: Cluster) -> None:
        self.process = _forks.process()
        self.http = httpx.Client(**_options(cluster))
        self.is_closed = False


class LoopPool:
    """The connections of one event loop. They are closed when the loop shuts down or the pool is collected."""

    def __init__(self, cluster: Cluster) -> None:
        self.process = _forks.process()
        self.loop = asyncio.get_running_loop()
        self.thread = threading.current_thread()
        self.http = httpx.AsyncClient(**_options(cluster))
        self.is_closed = False
        self.closer = closer(self.http.aclose)
        self._sockets: weakref.WeakKeyDictionary[Any, Any] = weakref.WeakKeyDictionary()

    def track(self, response: httpx.Response) -> None:
        stream = response.extensions.get("network_stream")
        if stream is not None and stream not in self._sockets:
            self._sockets[stream] = stream.get_extra_info("socket")

    def is_abandoned(self) -> bool:
        """Returns whether the loop has ended, or its thread has ended or moved on to another loop."""
        has_left = self.thread is threading.current_thread() or not self.thread.is_alive()
        return self.loop.is_closed() or (has_left and not self.loop.is_running())

    def release_sockets(self) -> None:
        """Frees the descriptors of a loop that was closed without a shutdown. asyncio has no public way to do that."""
        if self.loop.is_closed():
            for wrapper in list(self._sockets.values()):
                if socket := getattr(wrapper, "_sock", None):
                    socket.close()


def closer(close: Callable[[], Awaitable[None]]) -> AsyncGenerator[None]:
    """Returns a generator that calls `close` when it is closed or collected, or when the running loop shuts down."""
    process = _forks.process()

    async def wait() -> AsyncGenerator[None]:
        try:
            yield
        finally:
            if process == _forks.process():
                await close()

    return advance(wait())


def advance(generator: AsyncGenerator[Any]) -> AsyncGenerator[Any]:
    """Runs a generator to its first `yield`, which must precede any `await`."""
    with contextlib.suppress(StopIteration):
        generator.asend(None).send(None)
    return generator
