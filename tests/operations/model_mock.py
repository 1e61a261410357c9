"""A server that streams chat completions like OpenAI's, and a project whose worker calls it with the `openai` package.

The server uses one event loop, because it must hold thousands of responses open.
"""

import asyncio
import contextlib
import json
import resource
import shutil
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path

from testbed import HOST, Testbed, tool

HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n"


def event(text: str) -> bytes:
    return f"data: {json.dumps({'choices': [{'index': 0, 'delta': {'content': text}}]})}\n\n".encode()


@dataclass
class Call:
    """A request, and the body of its response."""

    prompt: str
    authorization: str
    writer: asyncio.StreamWriter

    async def write(self, chunk: bytes) -> None:
        self.writer.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))
        await self.writer.drain()


class ModelMock:
    """Runs `respond` for each request, in another thread, and ends the response when it returns."""

    def __init__(self, respond: Callable[[Call], Awaitable[None]]) -> None:
        # Servers that start later inherit this limit.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.respond, self.loop = respond, asyncio.new_event_loop()
        server = self.loop.run_until_complete(asyncio.start_server(self.serve, HOST, 0, backlog=4096))
        self.address = f"{HOST}:{server.sockets[0].getsockname()[1]}"
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # A node can be killed at any point.
        with contextlib.closing(writer), contextlib.suppress(ConnectionError, asyncio.IncompleteReadError):
            lines = (await reader.readuntil(b"\r\n\r\n")).decode().splitlines()[1:]
            headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
            body = json.loads(await reader.readexactly(int(headers["content-length"])))
            call = Call(body["messages"][-1]["content"], headers.get("authorization", ""), writer)
            writer.write(HEAD)
            await self.respond(call)
            await call.write(b"data: [DONE]\n\n")
            await call.write(b"")

    def release(self, gate: asyncio.Event) -> None:
        self.loop.call_soon_threadsafe(gate.set)

    def create_project(self, testbed: Testbed, script: Path, key: object) -> Path:
        """Copies a script into a project in which `key` is the variable OPENAI_API_KEY, and returns the copy."""
        project = testbed.directory / "project"
        shutil.copytree(tool("packages.sh").parent / "node_modules/openai", project / "node_modules/openai")
        variables = {"OPENAI_BASE_URL": f"http://{self.address}/v1", "OPENAI_API_KEY": key}
        manifest = {"variables": variables, "hosts": {HOST: {"idempotent": True}}}
        (project / "troupe.project.json").write_text(json.dumps(manifest))
        return Path(shutil.copy(script, project))
