"""Keeps one service connected to some node, and moves frames between the socket and its session."""

import asyncio
import contextlib
import math
import os
import sys
import time

from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import ConnectionClosed, InvalidStatus, WebSocketException

from troupe import _forks
from troupe._cluster import CONNECT_SECONDS, Cluster, is_loopback, segment, tls_error
from troupe._errors import TroupeError, Unavailable, response_error
from troupe._exchange import RETRYABLE
from troupe._execution import logger
from troupe._session import Session

_TICK_SECONDS = 0.25
_DENIED_SECONDS = 5.0
_WARNING_SECONDS = 30.0
_WELCOME_SECONDS = 15.0
# A socket that lasted this long was healthy, so its loss does not lengthen the backoff.
_STABLE_SECONDS = 1.0
_GOING_AWAY = 1001


class _Socket(ClientConnection):
    """A WebSocket that forked children do not keep open."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        if sys.platform != "win32" and (socket := transport.get_extra_info("socket")):
            with contextlib.suppress(OSError):
                _forks.sockets[self] = socket.fileno(), os.fstat(socket.fileno())

    def connection_lost(self, exc: Exception | None) -> None:
        _forks.sockets.pop(self, None)
        super().connection_lost(exc)


class _Handshake(connect):
    """Follows only the redirect of an unsecured node to its second loopback address, and remembers it."""

    redirect: InvalidStatus | None = None

    def process_redirect(self, exc: Exception) -> Exception | str:
        is_local = is_loopback(self.uri)
        target = super().process_redirect(exc)
        if not (is_local and isinstance(target, str) and isinstance(exc, InvalidStatus) and is_loopback(target)):
            return exc
        self.redirect = exc
        return target


class Connection:
    """The sockets of one session. `connect_timeout` limits the attempts until the first `welcome`."""

    def __init__(self, cluster: Cluster, session: Session, connect_timeout: float | None) -> None:
        self._cluster = cluster
        self._session = session
        self._name = session.service.name
        self._give_up = math.inf if connect_timeout is None else time.monotonic() + connect_timeout
        self._untrusted: set[str] = set()
        self._warn_at = 0.0
        self.has_connected = asyncio.Event()

    async def run(self) -> None:
        """Reconnects until it is cancelled. Raises `TroupeError` if a retry cannot help."""
        failures = 0
        while True:
            url, started = self._cluster.url, time.monotonic()
            error = await self._attempt(url)
            was_stable = self._session.is_welcome and time.monotonic() - started > _STABLE_SECONDS
            self._session.disconnected()
            self._cluster.avoid(url)
            failures = 0 if was_stable else failures + 1
            delay = self._cluster.backoff(failures) if failures else 0
            if error is not None:
                self._check(url, error, delay)
                if error.status in (401, 403):
                    delay = _DENIED_SECONDS
            await asyncio.sleep(delay)

    def _check(self, url: str, error: TroupeError, delay: float) -> None:
        """Raises the error if it is fatal, and otherwise logs it."""
        now = time.monotonic()
        if error.code == "E-bad-frame":
            raise error
        if not self.has_connected.is_set():
            if error.code == "E-https":
                self._untrusted.add(url)
                is_fatal = len(self._untrusted) == len(self._cluster.urls)
            else:
                is_fatal = not isinstance(error, Unavailable) and error.status not in RETRYABLE
            if is_fatal:
                raise error
            if now + delay >= self._give_up:
                hint = error.hint or "check that a node is running, and that `url` or TROUPE_URL is its address"
                raise Unavailable(f"{self._name}: {error.message}", code="E-unavailable", hint=hint) from error
        if now >= self._warn_at or error.status in (401, 403):
            logger.warning("%s: %s; retrying", self._name, error)
            self._warn_at = now + _WARNING_SECONDS

    async def _attempt(self, url: str) -> TroupeError | None:
        """Uses one socket until it closes. Returns why, unless the node is merely stopping."""
        cluster = self._cluster
        handshake = None
        try:
            handshake = _Handshake(
                f"ws{url.removeprefix('http')}{cluster.prefix}/services/{segment(self._name, 'name')}/connect",
                additional_headers=cluster.headers(),
                ssl=cluster.tls if url.startswith("https:") else None,
                proxy=None if is_loopback(url) else True,
                compression=None,
                max_size=None,
                open_timeout=CONNECT_SECONDS,
                ping_interval=10,
                ping_timeout=20,
                close_timeout=1,
                create_connection=_Socket,
            )
            socket = await handshake
        except InvalidStatus as error:
            return _refusal(url, error)
        except (OSError, EOFError, WebSocketException) as error:
            # Through a tunnel, the second address is unreachable, and the redirect explains why.
            if handshake and handshake.redirect and isinstance(error, ConnectionRefusedError):
                return _refusal(url, handshake.redirect)
            reason = f"cannot connect to {url}: {str(error) or type(error).__name__}"
            return tls_error(url, error) or Unavailable(reason, code="E-unavailable")
        except TroupeError as error:
            return error
        self._session.connected()
        helpers = [asyncio.create_task(self._write(socket)), asyncio.create_task(self._tick(socket))]
        try:
            await self._read(url, socket)
        except ConnectionClosed as closed:
            if closed.rcvd is None or closed.rcvd.code != _GOING_AWAY:
                return Unavailable(f"lost the connection to {url}: {closed}", code="E-unavailable")
        except TroupeError as error:
            return error
        finally:
            for helper in helpers:
                helper.cancel()
            await _close(socket)
        return None

    async def _read(self, url: str, socket: ClientConnection) -> None:
        session = self._session
        while not session.is_welcome:
            session.receive(await socket.recv(decode=False))
        logger.info("%s: connected to %s", self._name, url)
        self._warn_at = 0
        self.has_connected.set()
        while True:
            session.receive(await socket.recv(decode=False))

    async def _write(self, socket: ClientConnection) -> None:
        # This task wakes once per loop iteration, so all frames of an iteration share a message.
        session = self._session
        with contextlib.suppress(ConnectionClosed):
            while True:
                await session.has_output.wait()
                session.has_output.clear()
                while message := session.next_message():
                    await socket.send(message, text=True)

    async def _tick(self, socket: ClientConnection) -> None:
        # One timer for all requests is cheaper than one for each, most of which end before their first heartbeat.
        welcome_by = time.monotonic() + _WELCOME_SECONDS
        while self._session.is_welcome or time.monotonic() < welcome_by:
            await asyncio.sleep(_TICK_SECONDS)
            self._session.send_heartbeats()
        socket.transport.abort()


def _refusal(url: str, error: InvalidStatus) -> TroupeError:
    return response_error(url, error.response.status_code, bytes(error.response.body or b""))


async def _close(socket: ClientConnection) -> None:
    """Closes a socket within a bounded time, even if the node has stopped reading."""
    closing = asyncio.create_task(socket.close())
    try:
        await asyncio.wait([closing], timeout=1)
    finally:
        closing.cancel()
        socket.transport.abort()
