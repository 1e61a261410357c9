"""Functions and mock servers that several test modules use."""

import asyncio
import gc
import http.server
import inspect
import json
import os
import signal
import socket
import threading
import time
import traceback
import uuid
from pathlib import Path

HERE = Path(__file__).parent
WORKERS = HERE / "workers.js"
PATIENCE = 60


def unique(prefix="k"):
    return prefix + uuid.uuid4().hex[:12]


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.01)
    return value


async def eventually(condition):
    return await asyncio.to_thread(wait_until, condition)


def in_child(function):
    """Returns the JSON value that a function returns in a forked child."""
    reader, writer = os.pipe()
    if (pid := os.fork()) == 0:
        try:
            signal.alarm(PATIENCE)
            value = function()
            gc.collect(1)
            os.write(writer, json.dumps(value).encode())
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(writer)
    with open(reader) as pipe:
        text = pipe.read()
    os.waitpid(pid, 0)
    return json.loads(text)


def start_call(client, service, handler, *args, **config):
    """Starts a run of `Caller`, which calls a handler of a service."""
    config = {"service": service.name, "message": {"type": handler, "args": args}, **config}
    return client.worker("Caller", unique()).start(config)


def chunks_of(result):
    """Returns the chunks of the last attempt in the result of `Caller`, and checks their offsets."""
    chunks = []
    for report in result["reports"]:
        if report["attempt"] == result["reports"][-1]["attempt"]:
            assert report["offset"] == len(chunks)
            chunks += report["chunks"]
    return chunks


class Blocking:
    """Gives the async client the interface of the sync one, so that one test covers both."""

    def __init__(self, target, loop):
        self._target, self._loop = target, loop

    def __getattr__(self, name):
        return self._wrap(getattr(self._target, name))

    def __call__(self, *args, **kwargs):
        return self._wrap(self._target(*args, **kwargs))

    def _wrap(self, value):
        if inspect.iscoroutine(value):
            return self._wrap(self._loop.run_until_complete(value))
        if inspect.isasyncgen(value):
            return self._iterate(value)
        is_handle = type(value).__module__ in ("troupe._async_client", "troupe._stubs")
        return Blocking(value, self._loop) if callable(value) or is_handle else value

    def _iterate(self, items):
        try:
            while (item := self._loop.run_until_complete(anext(items, self))) is not self:
                yield item
        finally:
            self._loop.run_until_complete(items.aclose())


def refusing_socket():
    """Returns a socket that reserves a port without listening on it, and its URL."""
    reserved = socket.socket()
    reserved.bind(("127.0.0.1", 0))
    return reserved, f"http://127.0.0.1:{reserved.getsockname()[1]}"


DROP, HANG = object(), object()
ACCEPTED = (202, {"message": "m1", "trace": "t"})


def problem(status, code, **headers):
    return status, {"code": code, "detail": f"the detail of {code}"}, headers


class MockNode(http.server.ThreadingHTTPServer):
    """Answers requests from a script of `(status, body, headers?)`, `DROP` and `HANG`. The last entry repeats.

    An entry can also be a function that takes the request and returns one of these.
    """

    def __init__(self, *script):
        super().__init__(("127.0.0.1", 0), _Scripted)
        self.script, self.requests, self.closing = list(script), [], threading.Event()
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()

    def close(self):
        self.closing.set()
        self.shutdown()
        self.server_close()


class _Scripted(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self):
        self.close_connection = True
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.at = time.monotonic()
        self.server.requests.append(self)
        script = self.server.script
        entry = script.pop(0) if len(script) > 1 else script[0]
        entry = entry(self) if callable(entry) else entry
        if entry is HANG:
            self.server.closing.wait()
        elif entry is not DROP:
            status, body, headers = (*entry, {})[:3]
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name.replace("_", "-"), value)
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())

    do_GET = do_POST = do_DELETE = respond

    def log_message(self, *arguments):
        pass
