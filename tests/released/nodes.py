"""Node processes, an HTTP client, and minimal NATS and HTTP servers, all on free loopback ports.

This module uses nothing else in the repository, so that the check runs against any binary without a build.
"""

from __future__ import annotations

import contextlib
import http.client
import http.server
import json
import os
import queue
import re
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Optional, TypeVar
from urllib.parse import quote

from keys import bearer, token

TIMEOUT = 60  # In seconds.

T = TypeVar("T")
Headers = Mapping[str, Optional[str]]
# Receives a message's subject, reply subject, encoded headers and payload.
Subscriber = Callable[[str, str, bytes, bytes], object]
# The tokens of a subject pattern, the queue group and the subscriber.
Subscription = tuple[list[str], Optional[str], Subscriber]


def reserved_port() -> socket.socket:
    """Returns a socket that keeps its port from being assigned to others, while a server can still bind it."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder


def until(what: str, found: Callable[[], T], seconds: float = TIMEOUT) -> T:
    """Polls `found`, and returns its first true value."""
    deadline = time.monotonic() + seconds
    while True:
        value = found()
        if value:
            return value
        if time.monotonic() > deadline:
            raise TimeoutError(f"{what}: not within {seconds} s")
        time.sleep(0.05)


class Client:
    """One connection to a node."""

    def __init__(self, port: int, headers: Headers | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.port, self.headers, self.tls = port, headers or {}, tls
        self.connection: http.client.HTTPConnection | None = None

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=TIMEOUT, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)

    def request(self, method: str, path: str, body: Any = None, headers: Headers | None = None) -> tuple[int, Any]:
        """Returns the status and body. Retries after an election or overload, unless a request could apply twice."""
        is_repeatable = method == "GET" or "Idempotency-Key" in (headers or {})
        deadline = time.monotonic() + TIMEOUT
        while True:
            status, answer = self.request_once(method, path, body, headers)
            is_unknown = isinstance(answer, dict) and answer.get("code") == "E-outcome-unknown"
            if status not in (429, 503) or (is_unknown and not is_repeatable) or time.monotonic() > deadline:
                return status, answer
            time.sleep(0.2)

    def request_once(self, method: str, path: str, body: Any = None, headers: Headers | None = None) -> tuple[int, Any]:
        """Returns the status and body, parsed if it is JSON. A header that is None is omitted."""
        text = None if body is None else json.dumps(body)
        headers = {"Content-Type": "application/json", **self.headers, **(headers or {})}
        sent = {name: value for name, value in headers.items() if value is not None}
        for last in (False, True):
            self.connection = self.connection or self.connect()
            try:
                self.connection.request(method, path, text, sent)
                response = self.connection.getresponse()
                answer = response.read().decode()
                break
            except (OSError, http.client.HTTPException):  # The node closed the connection.
                self.connection = None
                if last:
                    raise
        try:
            return response.status, json.loads(answer)
        except ValueError:
            return response.status, answer

    def get(self, path: str) -> Any:
        status, answer = self.request("GET", path)
        if status != 200:
            raise RuntimeError(f"GET {path}: {status} {answer}")
        return answer

    def post(self, path: str, body: Any = None, headers: Headers | None = None) -> Any:
        status, answer = self.request("POST", path, body, headers)
        if status >= 300:
            raise RuntimeError(f"POST {path}: {status} {answer}")
        return answer

    def stream(self, path: str, count: int, after: str | None = None) -> list[list[Any]]:
        """Returns the first events of a live stream, each with its id."""
        connection = self.connect()
        resume = {"Last-Event-ID": after} if after else {}
        headers = {"Accept": "text/event-stream", **self.headers, **resume}
        connection.request("GET", path, headers={name: value for name, value in headers.items() if value})
        events: list[list[Any]] = []
        for line in connection.getresponse():  # Ends with the connection.
            kind, _, text = line.decode().strip().partition(": ")
            if kind == "id":
                events.append([text, None])
            elif kind == "data" and events:
                events[-1][1] = json.loads(text)
                if len(events) == count:
                    break
        connection.close()
        return events

    def whole_stream(self, path: str, after: str | None = None) -> list[list[Any]]:
        """Returns the name and data of each event of a stream that closes by itself."""
        text = self.request("GET", path, None, {"Accept": "text/event-stream", "Last-Event-ID": after})[1]
        events = [dict(re.findall(r"^(\w+): ?(.*)$", block, re.MULTILINE)) for block in str(text).split("\n\n")]
        return [[event.get("event", "message"), json.loads(event["data"])] for event in events if "data" in event]


def instance(name: str, key: str, more: str = "") -> str:
    """Returns the path of an instance."""
    return f"/v1/workers/{name}/instances/{quote(key, safe='')}{more}"


class Node:
    """A process of `troupe node`."""

    def __init__(
        self,
        binary: str,
        data: str,
        cluster: str,
        bus: str,
        name: str = "node-1",
        expect: int = 1,
        shards: int | None = None,
        environment: dict[str, str] | None = None,
        secrets: Path | None = None,
    ) -> None:
        self.reserved = reserved_port()
        self.port = self.reserved.getsockname()[1]
        self.client = Client(self.port, bearer(token(0)) if secrets else None)
        self.log = f"{data}.log"
        command = [binary, "node", "--data", data, "--cluster", cluster, "--name", name, "--bus", bus]
        command += ["--http", f"127.0.0.1:{self.port}", "--expect", str(expect)]
        command += ["--shards", str(shards)] if shards else []
        command += ["--secrets", str(secrets)] if secrets else []
        # The caller's settings, credentials and proxies must not affect the node.
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not re.match(r"(?i)TROUPE_|OTEL_|AWS_|\w+_proxy$", name)
        }
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**inherited, **(environment or {})}
            )

    def await_ready(self) -> Node:
        def is_ready() -> bool:
            if self.process.poll() is not None:
                raise RuntimeError(f"the node exited with {self.process.returncode}: {self.log_tail()}")
            try:
                return self.client.request_once("GET", "/readyz")[0] == 200
            except OSError:
                return False

        try:
            until("a ready node", is_ready)
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {self.log_tail()}") from None
        return self

    def log_tail(self) -> str:
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return " ".join(log.read().split("\n")[-4:]).strip()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reserved.close()

    def stop(self) -> int | None:
        self.process.terminate()
        try:
            return self.process.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            self.kill()
            return None


def read_headers(block: bytes) -> dict[str, str]:
    return dict(line.split(": ", 1) for line in block.decode().split("\r\n") if ": " in line)


def written_headers(headers: Mapping[str, object]) -> bytes:
    return "".join(["NATS/1.0\r\n", *(f"{name}: {value}\r\n" for name, value in headers.items()), "\r\n"]).encode()


class Bus:
    """The subset of a NATS server that nodes need. The check publishes and subscribes through its methods."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.subscriptions: list[Subscription] = []
        self.by_subject: dict[str, list[Subscription]] = {}
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"nats://127.0.0.1:{self.listener.getsockname()[1]}"
        self.inboxes = 0
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self.listener.close()

    def subscribe(self, pattern: str, subscriber: Subscriber, group: str | None = None) -> Subscription:
        entry = (pattern.split("."), group, subscriber)
        with self.lock:
            self.subscriptions.append(entry)
            self.by_subject.clear()
        return entry

    def unsubscribe(self, entry: Subscription) -> None:
        with self.lock:
            self.subscriptions = [other for other in self.subscriptions if other is not entry]
            self.by_subject.clear()

    def publish(self, subject: str, payload: bytes, reply: str = "", headers: bytes = b"") -> int:
        """Delivers a message to each plain subscriber and one member of each queue group, and returns their number."""
        tokens = subject.split(".")
        with self.lock:
            if subject not in self.by_subject:
                self.by_subject[subject] = [entry for entry in self.subscriptions if _matches(entry[0], tokens)]
            found = self.by_subject[subject]
        groups = set()
        count = 0
        for _, group, deliver in found:
            if group is None or group not in groups:
                groups.add(group)
                count += 1
                deliver(subject, reply, headers, payload)
        return count

    def serve(self, subject: str, answer: Callable[[Any, dict[str, str]], Any]) -> Subscription:
        """Replies to each request on a subject with `answer(request, headers)`."""

        def subscriber(_: Any, reply: str, headers: bytes, payload: bytes) -> None:
            if reply:
                self.publish(reply, json.dumps(answer(json.loads(payload), read_headers(headers))).encode())

        return self.subscribe(subject, subscriber)

    def request(self, subject: str, message: Any, headers: Headers | None = None) -> Any:
        """Sends a request, and returns the parsed reply."""
        self.inboxes += 1
        inbox = f"_INBOX.programs.{self.inboxes}"
        answers: queue.Queue[bytes] = queue.Queue()
        entry = self.subscribe(inbox, lambda _, __, ___, payload: answers.put(payload))
        try:
            payload, head = json.dumps(message).encode(), written_headers(headers) if headers else b""
            until(f"a subscriber of {subject}", lambda: self.publish(subject, payload, inbox, head))
            return json.loads(answers.get(timeout=TIMEOUT))
        finally:
            self.unsubscribe(entry)

    def _accept(self) -> None:
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self._serve_client, args=(connection,), daemon=True).start()

    def _serve_client(self, connection: socket.socket) -> None:
        """Serves one client: sends INFO, then handles PING, SUB, UNSUB, PUB and HPUB."""
        own = {}
        writing = threading.Lock()

        def write(*parts: bytes) -> None:
            # The reading thread handles a closed connection.
            with writing, contextlib.suppress(OSError):
                connection.sendall(b"".join(parts))

        def forwarder(number: str) -> Subscriber:
            def deliver(subject: str, reply: str, headers: bytes, payload: bytes) -> None:
                back = f" {reply}" if reply else ""
                if headers:
                    sizes = f"{len(headers)} {len(headers) + len(payload)}"
                    write(f"HMSG {subject} {number}{back} {sizes}\r\n".encode(), headers, payload, b"\r\n")
                else:
                    write(f"MSG {subject} {number}{back} {len(payload)}\r\n".encode(), payload, b"\r\n")

            return deliver

        information = {
            "server_id": "BUS",
            "server_name": "bus",
            "version": "2.10.0",
            "go": "",
            "proto": 1,
            "host": "127.0.0.1",
            "port": 0,
            "headers": True,
            "max_payload": 1 << 20,
            "client_id": 1,
        }
        write(f"INFO {json.dumps(information)}\r\n".encode())
        reader = connection.makefile("rb")
        try:
            while line := reader.readline():
                word, *words = line.decode().split()
                word = word.upper()
                if word == "PING":
                    write(b"PONG\r\n")
                elif word == "SUB":
                    group = words[1] if len(words) == 3 else None
                    own[words[-1]] = self.subscribe(words[0], forwarder(words[-1]), group)
                elif word == "UNSUB" and words[0] in own and len(words) == 1:
                    self.unsubscribe(own.pop(words[0]))
                elif word in ("PUB", "HPUB"):
                    total = int(words[-1])
                    head = int(words[-2]) if word == "HPUB" else 0
                    reply = words[1] if len(words) == (4 if word == "HPUB" else 3) else ""
                    body = reader.read(total + 2)[:-2]
                    if not self.publish(words[0], body[head:], reply, body[:head]) and reply:
                        self.publish(reply, b"", headers=b"NATS/1.0 503\r\n\r\n")
        except OSError:
            pass
        finally:
            for entry in own.values():
                self.unsubscribe(entry)
            connection.close()


class WebServer(http.server.ThreadingHTTPServer):
    """Echoes each request as JSON. `/busy` gets the status 503, and `/silent` no response."""

    def __init__(self, tls: ssl.SSLContext | None = None, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), _Echo)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.address = f"{host}:{self.server_port}"
        self.url = f"{'https' if tls else 'http'}://{self.address}/"
        self.requests: list[dict[str, Any]] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_bind(self) -> None:
        """Binds without the library's lookup of the host's name."""
        self.socket.bind(self.server_address)
        self.server_port = self.socket.getsockname()[1]

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Echo(http.server.BaseHTTPRequestHandler):
    server: WebServer

    def do_POST(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = json.loads(self.rfile.read(int(headers.get("content-length", 0))))
        request = {"path": self.path, "headers": headers, "body": body}
        self.server.requests.append(request)
        if self.path == "/silent":
            self.rfile.read()
            return
        answer = json.dumps(request).encode()
        self.send_response(503 if self.path == "/busy" else 201)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, format: str, *args: Any) -> None:
        pass


def _matches(pattern: list[str], tokens: list[str]) -> bool:
    for at, part in enumerate(pattern):
        if part == ">":
            return len(tokens) > at
        if at >= len(tokens) or part not in ("*", tokens[at]):
            return False
    return len(pattern) == len(tokens)
