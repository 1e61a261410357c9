#!/usr/bin/env python3
"""Measures how many spans a node exports per second to a distant collector, and whether it loses any in an outage.

Thirty workers run workflows of empty steps at a fixed rate. The collector takes 100 ms for each request, and responds
with 503 for 10 s. Exit code: 0 if every span arrived, 1 if not, 2 for invalid usage.
"""

import argparse
import contextlib
import http.client
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

from memory import MemoryGuard
from plain_cluster import PlainCluster
from span_collector import SpanCollector
from testbed import HOST, Failure, Testbed, main, until

WORKERS = 30
STEPS = 50
CLIENTS = 6
SECONDS = 40
OUTAGE_SECONDS = 10
WORKER = """
export const Flow{number} = workflow(async () => {{
  for (let index = 0; index < {steps}; index++) await step("work", () => index);
}});
"""


def start_runs(port: int, client: int, runs_per_second: float, started: float) -> int:
    """Starts this client's share of the runs, each at its due time. Returns their number."""
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=30)) as connection:
        number = client
        while (now := time.monotonic()) < started + SECONDS:
            time.sleep(max(started + number / runs_per_second - now, 0))
            path = f"/v1/workers/Flow{number % WORKERS}/instances"
            connection.request("POST", path, json.dumps({"key": str(number)}))
            response = connection.getresponse()
            if (body := response.read()) and response.status >= 300:
                raise Failure(f"a start failed: {body.decode()}")
            number += CLIENTS
    return number // CLIENTS


def measure(testbed: Testbed, troupe: Path, rate: int) -> None:
    collector = SpanCollector(delay_seconds=0.1)
    cluster = PlainCluster(testbed, troupe, "spans")
    node = cluster.add(collector.variables).await_ready()
    workers = (WORKER.format(number=number, steps=STEPS) for number in range(WORKERS))
    cluster.deploy('import { step, workflow } from "troupe";\n' + "".join(workers))
    with MemoryGuard(testbed), ThreadPoolExecutor(CLIENTS) as pool:
        started = time.monotonic()
        clients = [pool.submit(start_runs, node.port, client, rate / STEPS, started) for client in range(CLIENTS)]
        time.sleep(OUTAGE_SECONDS)
        collector.is_available = False
        time.sleep(OUTAGE_SECONDS)
        collector.is_available = True
        steps = STEPS * sum(client.result() for client in clients)
        ended = time.monotonic()
        with contextlib.suppress(Failure):
            until("the spans", lambda: collector.names["work"] >= steps, 60)
        arrived = time.monotonic()
    print(f"{len(collector.ids) / (arrived - started):.0f} spans per second arrived, including the outage")
    print(f"{collector.names['work']} of {steps} steps arrived, the last {arrived - ended:.1f} s after the load")
    if collector.names["work"] != steps:
        raise Failure("spans were lost")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("troupe", type=Path, help="the binary")
    parser.add_argument("--rate", type=int, default=5000, help="steps per second (default: 5000)")
    options = parser.parse_args()
    main(lambda testbed: measure(testbed, options.troupe, options.rate))
