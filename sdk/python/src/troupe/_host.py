"""Runs services, either as the main program or inside an application's event loop."""

import asyncio
import multiprocessing
from typing import Self, Unpack

from troupe import _forks
from troupe._cluster import Cluster, Options, Urls
from troupe._connection import Connection
from troupe._copies import extends
from troupe._execution import logger
from troupe._service import Service
from troupe._session import Session

# The time for cancelled `async def` handlers to run their `finally` blocks.
_CLEANUP_SECONDS = 1.0


class Host:
    """Serves services on the running event loop, for example within `async with` in a web framework's lifespan.

    `concurrency` limits the running handlers of each service. `grace` is the number of seconds that they get to finish
    at shutdown. `connect_timeout` limits the first connection; later ones are retried indefinitely.
    """

    def __init__(
        self,
        *services: Service,
        url: Urls = None,
        concurrency: int = 32,
        grace: float = 25,
        connect_timeout: float | None = 30,
        **options: Unpack[Options],
    ) -> None:
        if not services or not all(extends(type(service), Service) for service in services):
            raise TypeError("expected one or more Service objects as positional arguments")
        if len({service.name for service in services}) < len(services):
            raise ValueError("two services have the same name")
        self._limits = {each: concurrency if each.concurrency is None else each.concurrency for each in services}
        for service, limit in self._limits.items():
            if not isinstance(limit, int) or limit < 1:
                raise ValueError(f"the concurrency of {service.name} must be a positive integer, not {limit!r}")
            service._prepare()
        self._cluster = Cluster(url, options)
        self._grace = grace
        self._connect_timeout = connect_timeout
        self._stopping = asyncio.Event()
        self._aborting = asyncio.Event()
        self._sessions: list[Session] = []
        self._main: asyncio.Task[None] | None = None
        self._process = _forks.process()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.stop()

    async def start(self) -> None:
        """Returns once all services are connected. Raises `TroupeError` if one cannot connect."""
        if self._main is not None:
            raise RuntimeError("a host can be started only once")
        if getattr(multiprocessing.current_process(), "_inheriting", False):
            problem = "a child process would start a host while it imports the main module"
            raise RuntimeError(f'{problem}; start the host under `if __name__ == "__main__":`')
        self._process = _forks.process()
        sessions = self._sessions = [Session(service, limit) for service, limit in self._limits.items()]
        connections = [Connection(self._cluster, session, self._connect_timeout) for session in sessions]
        self._main = asyncio.create_task(self._supervise(sessions, connections))
        ready = asyncio.create_task(_connected(connections))
        try:
            await asyncio.wait([ready, self._main], return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            await self.stop(immediately=True)
            raise
        finally:
            ready.cancel()
        if self._main.done():
            self._main.result()

    async def wait(self) -> None:
        """Waits until the host has stopped. Raises the error that stopped it, if any."""
        if self._main is not None and self._process == _forks.process():
            await asyncio.shield(self._main)

    async def stop(self, *, immediately: bool = False) -> None:
        """Takes no more requests, lets running handlers finish within the grace period, and disconnects."""
        if self._main is not None and self._process != _forks.process():
            return  # the host is the parent's
        self._stopping.set()
        if immediately:
            self._aborting.set()
        await self.wait()

    async def run(self) -> None:
        """Serves until SIGTERM or SIGINT, and then stops gracefully. A second signal ends the grace period."""
        loop = asyncio.get_running_loop()
        with _forks.on_stop_signal(lambda: loop.call_soon_threadsafe(self._escalate)):
            try:
                await self.start()
                await self.wait()
            except asyncio.CancelledError:
                await self.stop()
                raise

    def _escalate(self) -> None:
        (self._aborting if self._stopping.is_set() else self._stopping).set()

    async def _supervise(self, sessions: list[Session], connections: list[Connection]) -> None:
        running = [asyncio.create_task(connection.run()) for connection in connections]
        stopping = asyncio.create_task(self._stopping.wait())
        waits: list[asyncio.Task[object]] = []
        try:
            await asyncio.wait([stopping, *running], return_when=asyncio.FIRST_COMPLETED)
            failed = [task for task in running if task.done()]
            if failed and all(connection.has_connected.is_set() for connection in connections):
                # An embedding application might not look at the host again until it shuts down.
                logger.error("the host is stopping: %s", failed[0].exception())
            elif not failed:
                logger.info("stopping; running handlers have %g s to finish", self._grace)
            healthy = [session for session, task in zip(sessions, running, strict=True) if not task.done()]
            waits = [asyncio.create_task(_drain(healthy)), asyncio.create_task(self._aborting.wait())]
            await asyncio.wait(waits, timeout=self._grace, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in (stopping, *waits, *running):
                task.cancel()
            results = await asyncio.gather(*running, return_exceptions=True)
            if handlers := [task for session in sessions for task in session.abandon()]:
                await asyncio.wait(handlers, timeout=_CLEANUP_SECONDS)
        for result in results:
            if isinstance(result, Exception):
                raise result


async def _connected(connections: list[Connection]) -> None:
    for connection in connections:
        await connection.has_connected.wait()


async def _drain(sessions: list[Session]) -> None:
    for session in sessions:
        session.drain()
    for session in sessions:
        while not session.is_drained():
            session.changed.clear()
            await session.changed.wait()


def serve(
    *services: Service,
    url: Urls = None,
    concurrency: int = 32,
    grace: float = 25,
    connect_timeout: float | None = 30,
    **options: Unpack[Options],
) -> None:
    """Serves until SIGTERM or SIGINT, and then lets running handlers finish. The options are those of `Host`."""
    host = Host(*services, url=url, concurrency=concurrency, grace=grace, connect_timeout=connect_timeout, **options)
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        pass
    else:
        raise RuntimeError("serve() cannot be called from a running event loop; use `await troupe.Host(...).run()`")
    asyncio.run(host.run())
