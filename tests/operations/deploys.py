#!/usr/bin/env python3
"""Measures what repeated deploys of a script with npm packages cost on three nodes: storage and others' latency.

Each deploy changes one constant. The test fails if the deploys add more than `--megabytes` to a backup, or if a request
to another worker takes more than `--delay` longer than the slowest one without deploys.
"""

import argparse
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from steps import back_up
from testbed import Cluster, Failure, Testbed, main, tool
from workload import Client

COUNTER = """
import { actor } from "troupe";

export const Counter = actor(class { total = 0; add(n) { return this.total += n; } });
"""
PRICES = """
import Decimal from "decimal.js";
import { actor } from "troupe";
import { z } from "zod";

const Line = z.object({ sku: z.string(), price: z.string(), count: z.number().int().positive() });

export const Prices = actor(class {
  quote(line: unknown) {
    const { price, count } = Line.parse(line);
    return new Decimal(price).times(count).plus(FEE).toFixed(2);
  }
});
"""


def measure(title: str, client: Client, is_done: Callable[[], bool]) -> float:
    """Prints the latencies of requests until `is_done`, and returns the highest in milliseconds."""
    times = []
    while not is_done():
        began = time.monotonic()
        client.insist("POST", "/v1/workers/Counter/instances/a/messages?wait=turn", {"type": "add", "args": [1]})
        times.append((time.monotonic() - began) * 1000)
        time.sleep(0.005)
    p99 = statistics.quantiles(times, n=100)[-1]
    figures = f"median {statistics.median(times):.1f} ms, p99 {p99:.1f} ms, maximum {max(times):.0f} ms"
    print(f"{title}: {len(times)} requests, {figures}", flush=True)
    return max(times)


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    parser.add_argument("--deploys", type=int, default=150)
    parser.add_argument("--megabytes", type=float, default=50)
    parser.add_argument("--delay", type=float, default=100, help="in milliseconds")
    options = parser.parse_args()
    (testbed.directory / "node_modules").symlink_to(tool("packages.sh").resolve().with_name("node_modules"))
    cluster = Cluster(testbed, options.troupe, {"shards": 16}, {})

    def deploy(name: str, text: str) -> None:
        (testbed.directory / name).write_text(text)
        cluster.command("deploy", testbed.directory / name)

    def deploy_all() -> None:
        for fee in range(options.deploys):
            deploy("prices.ts", PRICES.replace("FEE", str(fee)))

    def backup_bytes() -> int:
        path = back_up(cluster).path
        size = path.stat().st_size
        path.unlink()
        return size

    deploy("counter.js", COUNTER)
    before = backup_bytes()
    client, end = Client(cluster), time.monotonic() + 10
    alone = measure("without deploys", client, lambda: time.monotonic() > end)
    with ThreadPoolExecutor(1) as pool:
        deploys = pool.submit(deploy_all)
        beside = measure(f"during {options.deploys} deploys", client, deploys.done)
        deploys.result()
    megabytes = (backup_bytes() - before) / 1e6
    print(f"the deploys added {megabytes:.1f} MB to a backup", flush=True)
    if megabytes > options.megabytes or beside > alone + options.delay:
        raise Failure(f"expected at most {options.megabytes:g} MB and a delay of {options.delay:g} ms")


if __name__ == "__main__":
    main(test)
