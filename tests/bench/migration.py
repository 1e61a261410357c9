#!/usr/bin/env python3
"""Times `troupe deploy --migrate` for orders that wait after ten steps, and prints a Markdown table.

Each binary gets a new node with default settings, and migrates the same runs twice: to an edit after the wait, and then
to an edit before the wait, which needs a replay of every run. Meanwhile an open-loop client calls another worker; its
latency counts from the time at which a request was due. Memory is the node's anonymous RSS. All runs must move, and a
sample must complete with the result of the new code.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage. It requires Linux.
"""

import argparse
import http.client
import json
import math
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

import manifest
from migration_orders import ORDERS, SERVICES, Client, complete, edited, expect, place
from testbed import HOST, Failure, Server, Testbed, environment, main

COUNTERS = 64
SAMPLE = 200


@dataclass(frozen=True)
class Measurement:
    seconds: float
    calls: int
    p99_ms: float
    before_mib: float
    peak_mib: float


def anonymous_mib(node: Server) -> float:
    return int(Path(f"/proc/{node.pid}/status").read_text().partition("RssAnon:")[2].split()[0]) / 1024


def migrate(troupe: Path, node: Server, script: Path, runs: int) -> float:
    """Returns the duration of the command in seconds."""
    command = [str(troupe), "deploy", script.name, "--migrate", "--url", node.url, "--output", "json"]
    began = time.monotonic()
    result = subprocess.run(command, capture_output=True, text=True, cwd=script.parent, env=environment(), timeout=3600)
    seconds = time.monotonic() - began
    if result.returncode != 0:
        raise Failure(f"{' '.join(command)}\n{result.stdout}{result.stderr}")
    expect("the report", json.loads(result.stdout)["migrated"], [{"name": "Order", "moved": runs, "waits": []}])
    return seconds


def observe(node: Server, client: Client, rate: int, migration: partial[float]) -> Measurement:
    """Runs a migration, and calls the counters until it has ended."""

    def call(number: int, due: float) -> float:
        client.call("Counter", number % COUNTERS, "add", 1)
        return time.monotonic() - due

    before = peak = anonymous_mib(node)
    calls: list[Future[float]] = []
    with ThreadPoolExecutor(128) as pool:
        seconds, due = pool.submit(migration), time.monotonic()
        while not (calls and seconds.done()):
            calls.append(pool.submit(call, len(calls), due))
            peak = max(peak, anonymous_mib(node))
            due += 1 / rate
            time.sleep(max(0, due - time.monotonic()))
    p99 = sorted(one.result() for one in calls)[math.ceil(0.99 * len(calls)) - 1]
    return Measurement(seconds.result(), len(calls), 1000 * p99, before, peak)


def measure(testbed: Testbed, troupe: Path, runs: int, rate: int) -> Iterator[tuple[str, Measurement]]:
    after = edited(ORDERS.read_text(), '"shipped"', '"sent"')
    before = edited(after, "    const tax =", '    const status = "dispatched";\n    const tax =')
    before = edited(before, 'status: "sent"', "status")
    node = testbed.start_node("node", [troupe]).await_ready()
    client = Client(partial(http.client.HTTPConnection, HOST, node.port, timeout=70), {})
    for original in (SERVICES, ORDERS):
        client.request("POST", "/programs", manifest.deploy_request(troupe, original.name, original.read_text()))
    manifest.write(troupe, testbed.directory)
    place(client, runs)
    for counter in range(COUNTERS):
        client.call("Counter", counter, "add", 1)
    script = testbed.directory / ORDERS.name
    for edit, source in (("after the wait", after), ("before the wait", before)):
        script.write_text(source)
        yield edit, observe(node, client, rate, partial(migrate, troupe, node, script, runs))
    complete(client, range(0, runs, max(1, runs // SAMPLE)), "dispatched")
    node.kill()
    testbed.servers.remove(node)
    shutil.rmtree(node.data)


def compare(options: argparse.Namespace, testbed: Testbed) -> None:
    print("| Binary | Edit | Runs | Seconds | Ratio | Other calls | Their p99, ms | RSS before, MiB | Peak RSS, MiB |")
    print("| --- | --- |" + " ---: |" * 7, flush=True)
    baseline: dict[str, float] = {}
    for troupe in options.troupe:
        for edit, one in measure(testbed, troupe.resolve(), options.runs, options.rate):
            ratio = one.seconds / baseline.setdefault(edit, one.seconds)
            print(
                f"| {troupe.name} | {edit} | {options.runs:,} | {one.seconds:.2f} | {ratio:.2f} | {one.calls:,} "
                f"| {one.p99_ms:.1f} | {one.before_mib:.0f} | {one.peak_mib:.0f} |",
                flush=True,
            )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, nargs="+", help="release binaries; ratios refer to the first")
    parser.add_argument("--runs", type=int, default=100_000, help="waiting orders (default: 100000)")
    parser.add_argument("--rate", type=int, default=200, help="calls per second to the other worker (default: 200)")
    arguments = parser.parse_args()
    if min(arguments.runs, arguments.rate) < 1:
        parser.error("--runs and --rate must be at least 1")
    main(partial(compare, arguments))
