"""A development node with a manual clock, and the HTTP server through which its workers reach the ledger."""

import http.client
import http.server
import json
import shutil
import threading
from pathlib import Path
from typing import Any

from ledger import Ledger
from testbed import HOST, Server, Testbed, plain_request, until

SHARDS = 2


class RequestError(Exception):
    def __init__(self, problem: dict[str, Any]) -> None:
        super().__init__(f"{problem['code']}: {problem['detail']} {' '.join(problem.get('diagnostics', []))}")
        self.code: str = problem["code"]


class LedgerServer(http.server.ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__((HOST, 0), LedgerHandler)
        self.ledger = Ledger()
        self.lock = threading.Lock()
        self.url = f"http://{HOST}:{self.server_port}/"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class LedgerHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: LedgerServer

    def do_POST(self) -> None:
        entry = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with self.server.lock:
            succeeds = self.server.ledger.receive(self.headers["Idempotency-Key"], entry)
        self.send_response_only(200 if succeeds else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()


class DevNode:
    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.testbed = testbed
        self.troupe = troupe
        self.port = next(testbed.ports)
        self.connection = http.client.HTTPConnection(HOST, self.port, timeout=600)
        self.ledger_server = LedgerServer()
        self.data = testbed.directory / "data"
        self.empty = testbed.directory / "empty"
        # `troupe dev` would create 16 shards, each of which adds to the cost of a deploy.
        self.server = self.start("node", self.empty, "--bus=embedded", "--expect=1", f"--shards={SHARDS}")
        self.server.stop()

    def start(self, command: str, data: Path, *options: str) -> Server:
        common = ["--cluster=dev", f"--data={data}", f"--http={HOST}:{self.port}"]
        server = self.testbed.start(f"node-{len(self.testbed.servers)}", [self.troupe, command, *common, *options])
        until("the node to be ready", lambda: plain_request(self.port, "GET", "/readyz")[0] == 200)
        return server

    def reset(self) -> None:
        """Replaces the node with an empty one."""
        self.connection.close()
        self.server.kill()
        shutil.rmtree(self.data, ignore_errors=True)
        shutil.copytree(self.empty, self.data)
        allowed = f"--http-allow={HOST}:{self.ledger_server.server_port}"
        self.server = self.start("dev", self.data, "--clock=manual", allowed)

    def request(self, method: str, path: str, body: object = None, key: str | None = None) -> Any:
        headers = {"Content-Type": "application/json", **({"Idempotency-Key": key} if key else {})}
        self.connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
        response = self.connection.getresponse()
        answer = json.loads(response.read() or "null")
        if response.status >= 400:
            raise RequestError(answer)
        return answer

    def advance(self, hours: int) -> None:
        """Advances the clock, and waits until the workers have nothing left to do."""
        self.request("POST", "/v1/dev/clock", {"advance": f"{hours}h"})
