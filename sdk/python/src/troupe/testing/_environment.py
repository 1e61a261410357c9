"""A node, a client and service hosts for one test."""

import asyncio
import contextlib
import os
import threading
import time
from collections.abc import AsyncIterator, Coroutine, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, Self

import httpx

from troupe._async_client import AsyncClient
from troupe._client import Client
from troupe._cluster import Options
from troupe._errors import TroupeError, response_error
from troupe._host import Host
from troupe._service import Service
from troupe._session import Session
from troupe._values import Duration, milliseconds
from troupe.testing._node import Node, StrPath
from troupe.testing._recording import RecordedService, Request

# These override the variables of the developer's shell.
_OPTIONS: Options = {"namespace": "default", "token": ""}
_RECONNECT_SECONDS = 60


class Environment:
    """Starts a node on a free port with temporary data, deploys `scripts` and serves `services`. Use it in `with`.

    The `skipping` clock runs normally and can be advanced; the `manual` clock moves only when advanced. With
    `duplicate`, handlers run twice for each request, which exposes effects that ignore `ctx.key`. `args` are further
    options of `troupe dev`. The executable is `binary`, TROUPE_BINARY or `troupe` on the PATH.
    """

    def __init__(
        self,
        scripts: StrPath | Sequence[StrPath] = (),
        services: Sequence[Service] = (),
        *,
        clock: Literal["skipping", "manual"] = "skipping",
        duplicate: bool = False,
        args: Sequence[str] = (),
        binary: StrPath | None = None,
    ) -> None:
        self._duplicate = duplicate
        self._requests: list[Request] = []
        self._hosts: list[Host] = []
        self._lost: list[tuple[Session, int]] = []
        self._loop: asyncio.AbstractEventLoop | None = None
        self._cleanup = contextlib.ExitStack()
        paths = [scripts] if isinstance(scripts, str | os.PathLike) else scripts
        self._node = Node(paths, ["--clock", clock, *args], binary)
        self._cleanup.callback(self._node.close)
        try:
            self._node.start()
            self.url = self._node.url
            self.client = self._cleanup.enter_context(Client(self.url, **_OPTIONS))
            if services:
                self.serve(*services)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Cancels running handlers, kills the node and removes its data."""
        self._cleanup.close()

    def deploy(self, *scripts: StrPath) -> None:
        """Deploys scripts. Raises `TroupeError` with the diagnostics if they do not compile."""
        self._node.deploy(scripts)

    def serve(self, *services: Service, concurrency: int = 32) -> None:
        """Serves services from a background thread until the environment is closed."""
        host = self._host(services, concurrency)
        self._in_background(host.start())
        self._hosts.append(host)
        self._cleanup.callback(lambda: self._in_background(host.stop(immediately=True)))

    def requests(self, service: str | Service | None = None) -> list[Request]:
        """Returns the requests that the node has sent to a service of this environment, or to all, oldest first."""
        name = service.name if isinstance(service, Service) else service
        return [request for request in self._requests if name in (None, request.service)]

    def now(self) -> datetime:
        """Returns the time on the node's clock."""
        return self._clock(None)

    def advance(self, duration: Duration = 0) -> datetime:
        """Moves the clock forward, fires the timers in order, and returns the new time.

        Running handlers finish before each timer and before this returns, so `advance()` waits until all is idle.
        """
        return self._clock({"advance": milliseconds(duration)})

    def crash(self) -> None:
        """Kills the node, restarts it with the same data and address, and waits until the services are back."""
        self.kill()
        self.restart()

    def kill(self) -> None:
        """Kills the node with SIGKILL and leaves it down."""
        self._lost = [(session, session.welcomes) for host in self._hosts for session in host._sessions]
        self._node.kill()

    def restart(self) -> None:
        """Restarts a killed node, and waits until the services are back."""
        self._node.start()
        deadline = time.monotonic() + _RECONNECT_SECONDS
        for session, welcomes in self._lost:
            while session.welcomes == welcomes and any(session in host._sessions for host in self._hosts):
                if time.monotonic() > deadline:
                    raise TroupeError("the services did not reconnect to the restarted node", code="E-unavailable")
                time.sleep(0.01)

    def logs(self) -> str:
        """Returns what the node has logged, including the output of `console.log` in workers."""
        return self._node.logs()

    @contextlib.asynccontextmanager
    async def aio(self) -> AsyncIterator[AsyncEnvironment]:
        """Returns a view of this environment for async tests, whose client and services use the running loop."""
        async with contextlib.AsyncExitStack() as cleanup:
            client = await cleanup.enter_async_context(AsyncClient(self.url, **_OPTIONS))
            yield AsyncEnvironment(self, client, cleanup)

    def _host(self, services: Sequence[Service], concurrency: int) -> Host:
        recorded = [RecordedService(service, self._requests, self._duplicate) for service in services]
        return Host(*recorded, url=self.url, concurrency=concurrency, **_OPTIONS)

    def _in_background(self, coroutine: Coroutine[Any, Any, None]) -> None:
        if self._loop is None:
            loop = self._loop = asyncio.new_event_loop()
            thread = threading.Thread(target=loop.run_forever, name="troupe-test-host", daemon=True)
            thread.start()
            self._cleanup.callback(loop.close)
            self._cleanup.callback(thread.join)
            self._cleanup.callback(loop.call_soon_threadsafe, loop.stop)
        asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    def _clock(self, change: dict[str, int] | None) -> datetime:
        # Not through the client, whose retries could advance the clock twice.
        method, url = "GET" if change is None else "POST", f"{self.url}/v1/dev/clock"
        response = self.client._transport.pool().http.request(method, url, json=change, timeout=httpx.Timeout(None))
        if response.status_code != 200:
            raise response_error(self.url, response.status_code, response.content)
        return datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=response.json()["now_ms"])


class AsyncEnvironment:
    """The result of `Environment.aio()`. Its methods are those of `Environment`, but do not block the event loop."""

    def __init__(self, environment: Environment, client: AsyncClient, cleanup: contextlib.AsyncExitStack) -> None:
        self.url = environment.url
        self.client = client
        self.requests = environment.requests
        self.logs = environment.logs
        self._environment = environment
        self._cleanup = cleanup

    async def deploy(self, *scripts: StrPath) -> None:
        await asyncio.to_thread(self._environment.deploy, *scripts)

    async def serve(self, *services: Service, concurrency: int = 32) -> None:
        """Serves services on the running loop, so that handlers can share its connections and events with the test."""
        host = self._environment._host(services, concurrency)
        await host.start()
        self._environment._hosts.append(host)
        self._cleanup.callback(self._environment._hosts.remove, host)
        self._cleanup.push_async_callback(host.stop, immediately=True)

    async def now(self) -> datetime:
        return await asyncio.to_thread(self._environment.now)

    async def advance(self, duration: Duration = 0) -> datetime:
        return await asyncio.to_thread(self._environment.advance, duration)

    async def crash(self) -> None:
        await asyncio.to_thread(self._environment.crash)

    async def kill(self) -> None:
        await asyncio.to_thread(self._environment.kill)

    async def restart(self) -> None:
        await asyncio.to_thread(self._environment.restart)
