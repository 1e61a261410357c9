#!/usr/bin/env python3
"""Times `troupe deploy` of a changed log line on an empty node, and beside many actors of which some keep retrying.

Each figure is the median of consecutive deploys, so the later ones meet actors on several programs, and a running job.
After each deploy, a sample of the idle actors must answer with the new code.

Exit code: 0 if the ratio is within the limit and all answers were correct, 1 if not, 2 for invalid usage.
"""

import argparse
import http.client
import itertools
import statistics
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

from migration_orders import Client, expect
from testbed import HOST, Failure, Testbed, environment, main

BATCH = 250
SAMPLE = 20
SCRIPT = """
import { actor, remote, step } from "troupe";

export const Account = actor(class {
  cents = 0;
  release() { return RELEASE; }
  async charge() {
    console.log("charging in release RELEASE");
    const retry = { attempts: Infinity, backoff: 200, most: 200 };
    await step("charge", async () => (await fetch("http://BANK/charges", { method: "POST" })).status, { retry });
    this.cents += 100;
  }
});

export const Opener = actor(class {
  async open(first, count) {
    await Promise.all(Array.from({ length: count }, (_, index) => remote(Account, first + index).release()));
  }
});
"""


class FailingBank(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        self.wfile.write(b"HTTP/1.1 503 Unavailable\r\ncontent-length: 0\r\n\r\n")


def compare(options: argparse.Namespace, testbed: Testbed) -> None:
    troupe = options.troupe.resolve()
    server = ThreadingHTTPServer((HOST, 0), FailingBank)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    bank = f"{HOST}:{server.server_port}"
    node = testbed.start_node("node", [troupe], http_allow=[bank]).await_ready()
    client = Client(partial(http.client.HTTPConnection, HOST, node.port, timeout=70), {})
    script = testbed.directory / "accounts.js"
    releases = itertools.count()

    def deploy(sample: range) -> float:
        release = next(releases)
        script.write_text(SCRIPT.replace("RELEASE", str(release)).replace("BANK", bank))
        command = [str(troupe), "deploy", script.name, "--url", node.url]
        began = time.monotonic()
        done = subprocess.run(
            command, capture_output=True, text=True, cwd=script.parent, env=environment(), timeout=600
        )
        seconds = time.monotonic() - began
        if done.returncode != 0:
            raise Failure(f"{' '.join(command)}\n{done.stdout}{done.stderr}")
        for key in sample:
            expect(f"the release of Account/{key}", client.call("Account", key, "release"), release)
        return seconds

    def open_accounts(first: int) -> None:
        client.call("Opener", first // BATCH % 4, "open", first, min(BATCH, options.actors - first))

    deploy(range(0))
    empty = statistics.median(deploy(range(0)) for _ in range(options.deploys))
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(open_accounts, range(0, options.actors, BATCH)))
    for key in range(options.retrying):
        client.request("POST", f"/workers/Account/instances/{key}/messages?wait=turn", {"type": "charge", "args": []})
    idle = range(options.retrying, options.actors, max(1, options.actors // SAMPLE))
    times = [deploy(idle) for _ in range(options.deploys)]
    problems = client.request("GET", "/problems?worker=Account")["problems"]
    expect("the problems", [(it["status"], it["instances"]) for it in problems], [("retrying", options.retrying)])
    beside = statistics.median(times)
    print("| Actors | Retrying | Empty, s | Beside them, s | Slowest, s | Ratio |\n|" + " ---: |" * 6)
    figures = " | ".join(f"{it:.2f}" for it in (empty, beside, max(times), beside / empty))
    print(f"| {options.actors:,} | {options.retrying} | {figures} |", flush=True)
    if beside > options.ratio * empty:
        raise Failure(f"expected a ratio of at most {options.ratio:g}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="a release binary")
    parser.add_argument("--actors", type=int, default=100_000, help="default: 100000")
    parser.add_argument("--retrying", type=int, default=100, help="default: 100")
    parser.add_argument("--deploys", type=int, default=5, help="for each figure (default: 5)")
    parser.add_argument("--ratio", type=float, default=3, help="the limit (default: 3)")
    arguments = parser.parse_args()
    if not 0 < arguments.retrying < arguments.actors or arguments.deploys < 1:
        parser.error("--retrying and --deploys must be at least 1, and --actors more than --retrying")
    main(partial(compare, arguments))
