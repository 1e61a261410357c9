#!/usr/bin/env python3
"""Measures a table of 1 kB rows with two indexes on one node: its CPU time relative to SQLite in Node.js, its memory,
the duration of a deploy, and the delay that its reads cause for another actor.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage.
"""

import argparse
import json
import os
import random
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from instructions import Client
from storage import call, counter, settled_writes, state_bytes
from testbed import Failure, Server, Testbed, main, run

SCRIPT = Path(__file__).parent.parent / "operations/tables.js"
SQLITE = Path(__file__).with_name("tables_sqlite.mjs")
BATCH = 1000
FEW_ROWS = 1000


class Bench:
    """A node with the workers."""

    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.troupe, self.script = troupe, testbed.directory / SCRIPT.name
        self.server: Server = testbed.start_node("node", [troupe]).await_ready()
        self.client = Client(self.server.port)
        self.deploys = 0
        self.deploy()

    def deploy(self) -> float:
        """Deploys an edit of a method, and returns the seconds that it took."""
        self.deploys += 1
        self.script.write_text(SCRIPT.read_text().replace("cents += 1", f"cents += {self.deploys}"))
        started = time.monotonic()
        run(self.troupe, "deploy", self.script, "--url", self.server.url)
        return time.monotonic() - started

    def expect(self, expected: int, instance: str, method: str, *arguments: object) -> None:
        if (result := call(self.client, instance, method, *arguments)) != expected:
            raise Failure(f"{instance}.{method} returned {result} instead of {expected}")

    def restart(self) -> None:
        """Restarts the node, with none of its files in the operating system's cache."""
        self.server.stop()
        for path in filter(Path.is_file, self.server.data.rglob("*")):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self.server.start()
        self.client = Client(self.server.await_ready().port)

    def memory_at_rest(self) -> float:
        self.restart()
        self.expect(0, "Calendar/north", "read", [])
        settled_writes(self.server)
        return counter(self.server, "status", "VmRSS:") / 1024

    def cpu_microseconds(self, operations: int, work: Callable[[], object], *, writes: bool = False) -> float:
        """Returns the node's CPU time per operation. That of writes includes their compactions."""

        def ticks() -> int:
            return sum(map(int, Path(f"/proc/{self.server.pid}/stat").read_text().rpartition(")")[2].split()[11:13]))

        before = ticks()
        work()
        if writes:
            settled_writes(self.server)
        return (ticks() - before) * 1e6 / os.sysconf("SC_CLK_TCK") / operations

    def delays(self, work: Callable[[], object]) -> str:
        """Describes the latency of another actor's calls during some work."""
        latencies = []
        with ThreadPoolExecutor(1) as pool:
            done = pool.submit(work)
            while not done.done():
                started = time.monotonic()
                call(self.client, "Neighbour/1", "ping")
                latencies.append((time.monotonic() - started) * 1000)
            done.result()
        return f"p99 {statistics.quantiles(latencies, n=100)[-1]:.1f} ms, at most {max(latencies):.0f} ms"


def measure_operations(bench: Bench, rows: int) -> dict[str, float]:
    def fill() -> None:
        for first in range(FEW_ROWS, rows, BATCH):
            bench.expect(first + BATCH, "Calendar/north", "fill", first, first + BATCH)

    def repeat(method: str, calls: int, size: int, expected: int) -> None:
        for _ in range(calls):
            bench.expect(expected, "Calendar/north", method, random.sample(range(rows - 100), size))

    return {
        "insert": bench.cpu_microseconds(rows - FEW_ROWS, fill, writes=True),
        "get": bench.cpu_microseconds(50 * BATCH, partial(repeat, "read", 50, BATCH, BATCH)),
        "range": bench.cpu_microseconds(2000, partial(repeat_agendas, bench, rows, 100, 20)),
        "set": bench.cpu_microseconds(50 * BATCH, partial(repeat, "put", 50, BATCH, BATCH), writes=True),
    }


def repeat_agendas(bench: Bench, rows: int, calls: int, size: int) -> None:
    for _ in range(calls):
        bench.expect(100 * size, "Calendar/north", "agendas", random.sample(range(rows - 10_000), size))


def deploy_seconds(bench: Bench, rows: int) -> float:
    """A deploy rehearses the latest calls, so those are the same at each size."""
    for number in range(100):
        bench.expect(1, "Calendar/north", "read" if number % 2 else "put", [random.randrange(rows)])
    return statistics.median(bench.deploy() for _ in range(5))


def measure_queue(bench: Bench, rows: int) -> None:
    def cycle() -> None:
        for _ in range(2000):
            bench.expect(11, "Queue/1", "push", 1)
            bench.expect(10, "Queue/1", "shift", 1)

    bench.expect(10, "Queue/1", "push", 10)
    for _ in range(rows // 5000):
        bench.expect(5010, "Queue/1", "push", 5000)
        bench.expect(10, "Queue/1", "shift", 5000)
    bench.restart()
    print(f"another actor, beside a queue with {rows} deleted rows, after a restart: {bench.delays(cycle)}")


def measure(options: argparse.Namespace, testbed: Testbed) -> None:
    rows: int = options.rows
    reference: Any = json.loads(run("node", SQLITE, testbed.directory / "visits.db", str(rows), seconds=1800))
    bench = Bench(testbed, options.troupe.resolve())
    empty_mib = bench.memory_at_rest()
    bench.expect(FEW_ROWS, "Calendar/north", "fill", 0, FEW_ROWS)
    few_seconds = deploy_seconds(bench, FEW_ROWS)
    for name, used in measure_operations(bench, rows).items():
        print(f"{name}: {used:.0f} µs, {used / reference[name]:.1f} times SQLite's {reference[name]:.0f}", flush=True)
    print(f"state files: {state_bytes(bench.server) / 1e9:.2f} GB")
    print(f"memory at rest: {bench.memory_at_rest():.0f} MiB; with an empty table {empty_mib:.0f} MiB")
    cold = bench.delays(partial(repeat_agendas, bench, rows, 2000, 1))
    print(f"another actor, beside ranges from a cold disk: {cold}", flush=True)
    print(f"a deploy: {deploy_seconds(bench, rows):.2f} s; with {FEW_ROWS} rows {few_seconds:.2f} s", flush=True)
    measure_queue(bench, rows)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="a release binary")
    parser.add_argument("--rows", type=int, default=1_000_000, help="a multiple of 5,000, and at least 20,000")
    main(partial(measure, parser.parse_args()))
