#!/usr/bin/env python3
"""Rotates a secret on three nodes under load, through a leader's death, and then searches everything for its values.

The vendor echoes each key in escaped forms. The search covers the data, a backup, the logs, the traces and the history.

Exit code: 0 if it passed, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import contextlib
import gzip
import json
import secrets
import threading
import urllib.parse
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from testbed import HOST, NETWORK_ERRORS, Cluster, Failure, Testbed, main, until

WORKER = """import { workflow } from "troupe";
export const Call = workflow(async note => {
  const { VENDOR, KEY } = process.env;
  const response = await fetch(`${VENDOR}/?key=${KEY}`, { headers: { "x-api-key": KEY } });
  const text = await response.text();
  console.log(note, text, response.url, response.headers.get("x-echo"));
  return text;
});"""
CALLS_PER_KEY = 40


def drill(options: argparse.Namespace, testbed: Testbed) -> None:
    keys = [f"{secrets.token_hex(12)}/+{secrets.token_hex(12)}=" for _ in range(3)]
    # Ordinary data, which the search must find in each place.
    note = secrets.token_hex(12)
    used: Counter[str] = Counter()
    telemetry = bytearray()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            key = self.headers["x-api-key"]
            used[key] += 1
            echoes = json.dumps([key.replace("/", "\\/"), urllib.parse.quote(key), self.path])
            self.respond(key, echoes.replace("+", "\\u002B"))

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["content-length"]))
            telemetry.extend(gzip.decompress(body) if self.headers["content-encoding"] == "gzip" else body)
            self.respond("", "")

        def respond(self, echo: str, body: str) -> None:
            with contextlib.suppress(OSError):
                self.send_response(200)
                self.send_header("x-echo", echo)
                self.send_header("content-length", str(len(body)))
                self.end_headers()
                self.wfile.write(body.encode())

        def log_message(self, *_: object) -> None:
            pass

    vendor = ThreadingHTTPServer((HOST, 0), Handler)
    threading.Thread(target=vendor.serve_forever, daemon=True).start()
    host = f"{HOST}:{vendor.server_port}"
    env = {"OTEL_EXPORTER_OTLP_PROTOCOL": "http/protobuf"}
    cluster = Cluster(testbed, options.troupe, {"otlp": f"http://{host}", "console_logs": "log"}, env)
    with (cluster.secrets / "access.toml").open("a") as rules:
        rules.write(f'[namespace.default]\nhttp = ["{host}"]\n')
        rules.write(f'secrets.vendor = {{ hosts = "{host}", fields = ["key"] }}\n')

    def rotate(key: str) -> None:
        (cluster.secrets / "next").write_text(key)
        (cluster.secrets / "next").replace(cluster.secrets / "vendor")

    rotate(keys[0])
    until("the rules", lambda: all("access rules reloaded" in node.log.read_text() for node in cluster.nodes))
    variables = {"VENDOR": f"http://{host}", "KEY": {"secret": "vendor"}}
    manifest = {"variables": variables}
    (testbed.directory / "troupe.project.json").write_text(json.dumps(manifest))
    (testbed.directory / "call.js").write_text(WORKER)
    cluster.command("deploy", testbed.directory / "call.js")
    is_done = threading.Event()

    def load(client: int) -> None:
        for number in range(5000):
            if is_done.is_set():
                return
            body = json.dumps({"key": f"{note}-{client}-{number}", "config": note})
            with contextlib.suppress(*NETWORK_ERRORS):
                cluster.request(cluster.nodes[client % 3], "POST", "/v1/workers/Call/instances?wait=outcome", body)
            is_done.wait(0.02)

    with ThreadPoolExecutor(3) as pool:
        clients = [pool.submit(load, client) for client in range(3)]
        try:
            for key in keys:
                rotate(key)
                if key == keys[1]:
                    view = cluster.status()
                    name = next(node["name"] for node in view["nodes"] if node["id"] == view["shards"][0]["leader"])
                    leader = next(node for node in cluster.nodes if node.name == name)
                    leader.kill()
                    leader.start()
                until("requests with the new key", partial(lambda key: used[key] >= CALLS_PER_KEY, key), 180)
        finally:
            is_done.set()
        for client in clients:
            client.result()
    until("the nodes to be ready", cluster.is_ready)
    cluster.command("backup", "--to", testbed.directory / "all.backup")
    places = {"history": cluster.command("history", f"Call/{note}-0-0", "-o", "json").encode()}
    for node in cluster.nodes:
        node.stop()
    places["backup"] = (testbed.directory / "all.backup").read_bytes()
    places["traces"] = bytes(telemetry)
    places["logs"] = b"".join(node.log.read_bytes() for node in cluster.nodes)
    files = [path for node in cluster.nodes for path in node.data.rglob("*") if path.is_file()]
    places["data"] = b"".join(map(Path.read_bytes, files))
    for place, content in places.items():
        if note.encode() not in content:
            raise Failure(f"the search cannot read the {place}")
        if any(half.encode() in content for key in keys for half in key.rstrip("=").split("/+")):
            raise Failure(f"a value of the secret is in the {place}")
    print(f"{used.total()} requests with {len(keys)} values; none is in the {', '.join(places)}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary")
    main(partial(drill, parser.parse_args()))
