#!/usr/bin/env python3
"""Measures the latency of a light worker on three nodes, alone and beside a worker that computes without end.

The client sends each request after the previous response. The test fails if `troupe doctor` does not name the busy
worker, or if the 99th percentile grows by more than `--factor`.
"""

import argparse
import math
import statistics
import time
from pathlib import Path

from stalled_turn import doctor
from testbed import Cluster, Failure, Testbed, main, until
from workload import Client

SCRIPT = """
import { actor, sleep, workflow } from "troupe";

export const Counter = actor(class { total = 0; add(n) { return this.total += n; } });
export const Busy = workflow(async () => {
  for (let sum = 0; ; await sleep(0)) for (let n = 0; n < ROUNDS; n++) sum = (sum + n) % 7;
});
"""


def measure(title: str, client: Client, seconds: float) -> float:
    """Prints the latencies of a period, and returns their 99th percentile in milliseconds."""
    times, end = [], time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        client.insist("POST", "/v1/workers/Counter/instances/a/messages?wait=turn", {"type": "add", "args": [1]})
        times.append((time.monotonic() - began) * 1000)
    times.sort()
    p99 = times[math.ceil(len(times) * 0.99) - 1]
    figures = f"median {statistics.median(times):.1f} ms, p99 {p99:.1f} ms, maximum {times[-1]:.0f} ms"
    print(f"{title}: {len(times)} requests, {figures}", flush=True)
    return p99


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    parser.add_argument("--seconds", type=float, default=20, help="the length of each measurement")
    parser.add_argument("--rounds", type=int, default=600_000, help="the loop iterations in each busy turn")
    parser.add_argument("--factor", type=float, default=5)
    options = parser.parse_args()
    cluster = Cluster(testbed, options.troupe, {}, {})
    script = testbed.directory / "neighbours.js"
    script.write_text(SCRIPT.replace("ROUNDS", str(options.rounds)))
    cluster.command("deploy", script)
    client = Client(cluster)
    alone = measure("alone", client, options.seconds)
    cluster.command("start", "Busy", "--key", "1")
    measure("until the busy worker backs off", client, 10)
    until("`troupe doctor` to name the worker", lambda: "Busy delayed group 0" in doctor(cluster), 30)
    beside = measure("beside the busy worker", client, options.seconds)
    print(f"p99 is {beside / alone:.1f} times as high", flush=True)
    if beside > options.factor * alone:
        raise Failure(f"expected at most {options.factor:g} times")


if __name__ == "__main__":
    main(test)
