"""A minimal host on the service socket, and the check of the frames of protocol version 1."""

from __future__ import annotations

import base64
import json
import os
import socket
import time
from collections.abc import Iterator
from typing import Any

from compare import HERE, difference
from nodes import TIMEOUT, Client, instance, until

TEXT, CLOSE, PING, PONG = 1, 8, 9, 10
DAY_MS = 86_400_000


class Host:
    """One WebSocket connection to a node."""

    def __init__(self, client: Client, service: str, **hello: Any) -> None:
        self.socket = socket.create_connection(("127.0.0.1", client.port), TIMEOUT)
        self.reader = self.socket.makefile("rb")
        self.frames: list[Any] = []
        self.sequence = 0
        headers = {
            "Host": f"127.0.0.1:{client.port}",
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": 13,
            "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
            **client.headers,
        }
        lines = [
            f"GET /v1/services/{service}/connect HTTP/1.1",
            *(f"{name}: {value}" for name, value in headers.items()),
        ]
        self.socket.sendall("\r\n".join([*lines, "", ""]).encode())
        if b" 101 " not in (status := self.reader.readline()):
            raise RuntimeError(f"the service socket was refused: {status.decode().strip()}")
        while self.reader.readline().strip():
            pass
        self.send({"type": "hello", "version": 1, "concurrency": 32, **hello})
        self.welcome = self.receive(type="welcome")

    def __enter__(self) -> Host:
        return self

    def __exit__(self, *_: Any) -> None:
        self.reader.close()
        self.socket.close()

    def send(self, *frames: Any) -> None:
        self._write(TEXT, "\n".join(map(json.dumps, frames)).encode())

    def acknowledged(self, frame: Any) -> Any:
        """Sends a frame, and returns its `ack`."""
        self.sequence += 1
        self.send({**frame, "seq": self.sequence})
        return self.receive(type="ack", seq=self.sequence)

    def receive(self, **fields: Any) -> Any:
        """Removes and returns the first frame with these fields. A close message is a frame of the type `close`."""
        deadline = time.monotonic() + TIMEOUT
        while not (found := [frame for frame in self.frames if not difference(fields, frame)]):
            if time.monotonic() > deadline or not self._read():
                raise RuntimeError(
                    f"the service socket sent no frame with {fields}; its last frames were {self.frames[-2:]}"
                )
        self.frames.remove(found[0])
        return found[0]

    def _write(self, kind: int, payload: bytes) -> None:
        size = bytes([128 + len(payload)]) if len(payload) < 126 else b"\xfe" + len(payload).to_bytes(2, "big")
        # A mask of zeros leaves the payload unchanged.
        self.socket.sendall(bytes([128 + kind]) + size + bytes(4) + payload)

    def _read(self) -> bool:
        if len(head := self.reader.read(2)) < 2:
            return False
        kind, size = head[0] & 15, head[1]
        payload = self.reader.read(
            size if size < 126 else int.from_bytes(self.reader.read(2 if size == 126 else 8), "big")
        )
        if kind == TEXT:
            self.frames += [json.loads(line) for line in payload.split(b"\n") if line]
        elif kind == CLOSE:
            self.frames.append({"type": "close", "code": int.from_bytes(payload[:2], "big")})
        elif kind == PING:
            self._write(PONG, payload)
        return True


def socket_faults(client: Client) -> Iterator[str]:
    """Uses every type of frame with the worker `Caller`, and yields the differences."""

    def begin(key: str) -> Any:
        client.post("/v1/workers/Caller/instances", {"key": key, "config": key})
        request = host.receive(type="request", body={"type": "work", "args": [key]})
        host.send({"type": "working", "id": request["id"], "for_ms": DAY_MS})
        return request

    def frame(request: Any, kind: str, wanted: bool = True, **fields: Any) -> tuple[str, Any, Any]:
        return kind, {"wanted": wanted}, host.acknowledged({"type": kind, "id": request["id"], **fields})

    def result(key: str, expected: Any) -> tuple[str, Any, Any]:
        return (
            f"Caller/{key}",
            {"result": expected},
            client.request("GET", instance("Caller", key, f"/result?wait={900 * TIMEOUT}"))[1],
        )

    def comparisons() -> Iterator[tuple[str, Any, Any]]:
        yield (
            "welcome",
            {"version": 1, "max_bytes": True},
            {**host.welcome, "max_bytes": host.welcome.get("max_bytes", 0) >= 8 << 20},
        )
        request = begin("streamed")
        kinds = {name: type(value).__name__ for name, value in request.items()}
        yield "request", {"id": "str", "key": "str", "attempt": "int", "timeout_ms": "int"}, kinds
        host.send({"type": "working", "id": request["id"], "for_ms": DAY_MS, "progress": {"percent": 5}})
        until("a progress report", lambda: client.get(instance("Caller", "streamed"))["state"][0]["reports"])
        for offset, chunks in ((0, ["a", "b"]), (0, ["a", "b"]), (2, ["c"])):
            yield frame(request, "chunks", stream=5, offset=offset, chunks=chunks)
        yield frame(request, "answer", stream=5, value="abc")
        batches = [{"type": "chunks", "attempt": 1, "offset": 0, "chunks": ["a", "b"]}, {"offset": 2, "chunks": ["c"]}]
        yield result("streamed", {"value": "abc", "reports": [{"percent": 5}, *batches]})

        request = begin("refused")
        host.acknowledged({"type": "error", "id": request["id"], "status": 503, "message": "busy", "retry_after_ms": 1})
        request = host.receive(type="request", key=request["key"], attempt=request["attempt"] + 1)
        yield frame(request, "error", status=500, message="broken", body={"part": 7}, final=True)
        yield result("refused", {"code": "E-service-error", "status": 500, "body": {"part": 7}, "passing": False})

        for route, body, expected in (
            ("answer", 5, {"value": 5}),
            ("fail", {"status": 404, "message": "gone"}, {"status": 404}),
        ):
            request = begin(route)
            yield frame(request, "defer", for_ms=DAY_MS)
            client.post(f"/v1/services/Workshop/requests/{request['id']}/{route}", body)
            yield result(route, expected)

        request = begin("killed")
        client.request("DELETE", instance("Caller", "killed", "?wait=turn"))
        host.send({"type": "working", "id": request["id"], "for_ms": DAY_MS})
        host.receive(type="cancel", id=request["id"])
        host.send({"type": "release", "id": request["id"]}, {"type": "drain"})
        host.receive(type="drain")
        host.send("not a frame")
        yield (
            "fault",
            [{"code": "E-bad-frame"}, {"code": 1008}],
            [host.receive(type="fault"), host.receive(type="close")],
        )

    script = (HERE / "workers/async/commands.js").read_text(encoding="utf-8")
    client.post("/v1/programs", {"files": [{"name": "commands.js", "source": script}]})
    with Host(client, "Workshop") as host:
        for what, expected, actual in comparisons():
            if fault := difference(expected, actual):
                yield f"{what}: {fault}"
