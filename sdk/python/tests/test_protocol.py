"""The host's frames in situations that a real node does not produce on demand. A mock plays the node."""

import asyncio
import collections
import contextlib
import json
import types

import pytest
from support import PATIENCE, eventually
from websockets.asyncio.server import serve

import troupe
from troupe import _connection


class Socket:
    """The node's end of one socket."""

    def __init__(self, connection):
        self.connection, self.frames, self.messages = connection, collections.deque(), 0

    async def send(self, *frames):
        await self.connection.send("\n".join(map(json.dumps, frames)))

    async def receive(self, kind):
        """Returns the next frame, which must have this type. Skips heartbeats unless they are expected."""
        while True:
            if not self.frames:
                message = await asyncio.wait_for(self.connection.recv(), PATIENCE)
                self.frames.extend(map(json.loads, message.split("\n")))
                self.messages += 1
            frame = self.frames.popleft()
            if frame["type"] != "working" or kind == "working":
                assert frame["type"] == kind, frame
                return frame

    async def ack(self, frame, wanted=True):
        await self.send({"type": "ack", "seq": frame["seq"], "wanted": wanted})

    async def expect_silence(self):
        """Checks that the host has nothing to send, by a request whose answer must be the next frame."""
        await self.send(request("probe", "echo", 0))
        answer = await self.receive("answer")
        assert answer["id"] == "probe"
        await self.ack(answer)


def request(id, handler, *args, key=None):
    body = {"type": handler, "args": args}
    return {"type": "request", "id": id, "key": key or id, "attempt": 1, "timeout_ms": 9000, "body": body}


class Rig:
    def __init__(self):
        self.sockets, self.gate, self.calls, self.emitted = asyncio.Queue(), asyncio.Event(), [], 0
        self.service = troupe.Service("Mocked")
        for handler in (self.echo, self.hold, self.throw, self.threaded, self.on_loop, self.careless):
            self.service.handler(handler)

    async def echo(self, value):
        return value

    async def hold(self, value):
        self.calls.append(value)
        while not self.gate.is_set():
            with contextlib.suppress(asyncio.CancelledError):
                await self.gate.wait()
        return value

    async def throw(self):
        self.calls.append("throw")
        raise troupe.RetryableError("no", retry_after=2)

    def threaded(self, count, ctx):
        for self.emitted in range(count):  # noqa: B020
            ctx.emit("x" * 1021)

    async def on_loop(self, count, ctx):
        for self.emitted in range(count):  # noqa: B020
            await ctx.emit("x" * 1021)

    async def careless(self, ctx):
        while True:
            ctx.emit("x" * 1021)

    async def connected(self, connection):
        self.sockets.put_nowait(Socket(connection))
        await connection.wait_closed()

    async def accept(self):
        self.socket = await asyncio.wait_for(self.sockets.get(), PATIENCE)
        self.hello = await self.socket.receive("hello")
        await self.socket.send({"type": "welcome", "version": 1, "max_bytes": 2**20, "new": 1}, {"type": "new"})
        return self.socket

    async def reconnect(self):
        self.socket.connection.transport.abort()
        return await self.accept()


@pytest.fixture
async def rig():
    rig = Rig()
    async with serve(rig.connected, "127.0.0.1", 0) as server:
        rig.host = troupe.Host(rig.service, url=f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
        await asyncio.gather(rig.host.start(), rig.accept())
        yield rig
        rig.gate.set()
        with contextlib.suppress(troupe.TroupeError):
            await rig.host.stop(immediately=True)


async def test_answers_share_one_uncompressed_message(rig):
    before = rig.socket.messages
    await rig.socket.send(*(request(str(number), "echo", number) for number in range(30)))
    assert [(await rig.socket.receive("answer"))["value"] for _ in range(30)] == list(range(30))
    assert rig.socket.messages == before + 1
    assert "Sec-WebSocket-Extensions" not in rig.socket.connection.request.headers


async def test_a_repeat_joins_the_handler_or_gets_its_answer_again(rig):
    await rig.socket.send(request("a", "hold", 1), request("a", "hold", 1))
    await rig.socket.receive("working")
    rig.gate.set()
    answer = await rig.socket.receive("answer")
    await rig.socket.send(request("a", "hold", 1))
    assert await rig.socket.receive("answer") == answer
    assert rig.calls == [1]


async def test_a_repeat_replaces_an_unacknowledged_error(rig):
    for _ in range(2):
        await rig.socket.send(request("a", "throw"))
        error = await rig.socket.receive("error")
    assert (error["status"], error["retry_after_ms"], len(rig.calls)) == (503, 2000, 2)
    socket = await rig.reconnect()
    assert await socket.receive("error") == error
    await socket.expect_silence()


async def test_requests_with_one_key_never_overlap(rig):
    await rig.socket.send(*(request(name, "hold", name, key="k") for name in "abc"), {"type": "cancel", "id": "b"})
    assert (await rig.socket.receive("release"))["id"] == "b"
    await rig.socket.send({"type": "cancel", "id": "a"}, request("a", "hold", "again", key="k"))
    await rig.socket.expect_silence()
    assert rig.calls == ["a"]
    rig.gate.set()
    assert [(await rig.socket.receive("answer"))["value"] for _ in range(2)] == ["c", "again"]


async def test_a_request_cancelled_before_it_starts_is_released(rig):
    await rig.socket.send(request("a", "hold", 1), {"type": "cancel", "id": "a"})
    await rig.socket.receive("release")
    assert rig.calls == []


async def test_a_new_socket_claims_handlers_and_resends_answers(rig):
    await rig.socket.send(request("a", "hold", 1), request("b", "echo", 2), request("c", "echo", 3))
    await rig.socket.ack(await rig.socket.receive("answer"))
    unacknowledged = await rig.socket.receive("answer")
    await rig.socket.expect_silence()
    await rig.socket.send(request("a", "hold", 1))
    await rig.socket.receive("working")
    socket = await rig.reconnect()
    assert rig.hello == {"type": "hello", "version": 1, "concurrency": 32, "running": ["a"]}
    assert (await socket.receive("working"))["id"] == "a"
    assert await socket.receive("answer") == unacknowledged
    await socket.expect_silence()


@pytest.mark.parametrize("handler", ["threaded", "on_loop"])
async def test_a_slow_consumer_blocks_emit(rig, handler):
    await rig.socket.send(request("a", handler, 1000))
    batch = await rig.socket.receive("chunks")
    await eventually(lambda: rig.emitted >= 255)
    socket = await rig.reconnect()
    assert await socket.receive("chunks") == batch
    await socket.expect_silence()
    assert rig.emitted == 255, "256 chunks of 1 KiB fill the buffer"
    while (received := batch["offset"] + len(batch["chunks"])) < 1000:
        await socket.ack(batch)
        batch = await socket.receive("chunks")
        assert batch["offset"] == received and len(batch["chunks"]) <= 64
    await socket.expect_silence()
    await socket.ack(batch)
    assert (await socket.receive("answer"))["stream"] == batch["stream"]


@pytest.mark.parametrize("handler", ["threaded", "on_loop"])
async def test_an_unwanted_stream_unblocks_and_releases_its_handler(rig, handler):
    await rig.socket.send(request("a", handler, 1000))
    batch = await rig.socket.receive("chunks")
    await eventually(lambda: rig.emitted >= 255)
    await rig.socket.ack(batch, wanted=False)
    await rig.socket.receive("release")
    assert rig.emitted == 255


async def test_an_emit_without_await_cannot_buffer_without_limit(rig, caplog):
    await rig.socket.send(request("a", "careless"))
    await rig.socket.receive("chunks")
    assert "must await ctx.emit" in caplog.text


async def test_draining_survives_a_reconnect_and_waits_for_acknowledgements(rig):
    stopping = asyncio.create_task(rig.host.stop())
    await rig.socket.receive("drain")
    await rig.socket.send(request("a", "hold", 1), {"type": "drain"})
    await eventually(lambda: rig.calls)
    socket = await rig.reconnect()
    assert rig.hello["concurrency"] == 0
    await socket.receive("drain")
    await socket.send({"type": "drain"})
    rig.gate.set()
    answer = await socket.receive("answer")
    await socket.expect_silence()
    assert not stopping.done()
    await socket.ack(answer)
    await asyncio.wait_for(stopping, 20)


async def test_an_idle_host_stops_without_a_node(rig):
    stopping = asyncio.create_task(rig.host.stop())
    await rig.socket.receive("drain")
    rig.socket.connection.transport.abort()
    await asyncio.wait_for(stopping, 20)


async def test_a_host_that_stops_while_its_socket_closes_does_not_reconnect():
    async def close():
        closing.cancel()

    socket = types.SimpleNamespace(close=close, transport=types.SimpleNamespace(abort=lambda: None))
    closing = asyncio.create_task(_connection._close(socket))
    await asyncio.wait([closing])
    assert closing.cancelled()


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("{", "malformed frame"),
        ("[]", "malformed frame"),
        ('{"type":"request","id":"a"}', "malformed frame.*'key'"),
        ('{"type":"fault","code":"E-bad-frame","detail":"unsupported version"}', "unsupported version"),
    ],
)
async def test_a_protocol_error_stops_the_host(rig, line, cause):
    await rig.socket.connection.send(line)
    with pytest.raises(troupe.TroupeError, match=cause):
        await asyncio.wait_for(rig.host.wait(), PATIENCE)


async def test_revoked_access_leads_to_a_reconnect(rig):
    await rig.socket.send({"type": "fault", "code": "E-unknown-client", "detail": "the token has expired"})
    await (await rig.accept()).expect_silence()
