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

SCRIPT = Path(__file__).parent / "programs/tables.js"
SQLITE = SCRIPT.with_name("tables_sqlite.mjs")
BATCH = 1000
FEW_ROWS = 10_000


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

    def call(self, instance: str, method: str, *arguments: object) -> Any:
        """Waits while the node's disk is behind, as the SDKs do."""
        while True:
            try:
                return call(self.client, instance, method, *arguments)
            except Failure as failure:
                if "E-disk-behind" not in str(failure):
                    raise
                time.sleep(0.1)

    def expect(self, expected: int, instance: str, method: str, *arguments: object) -> None:
        if (result := self.call(instance, method, *arguments)) != expected:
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
                self.call("Neighbour/1", "ping")
                latencies.append((time.monotonic() - started) * 1000)
            done.result()
        return f"p99 {statistics.quantiles(latencies, n=100)[-1]:.1f} ms, at most {max(latencies):.0f} ms"


def fill(bench: Bench, first: int, until: int) -> None:
    for start in range(first, until, BATCH):
        bench.expect(start + BATCH, "Calendar/north", "fill", start, start + BATCH)


def random_batches(rows: int, count: int, size: int) -> list[list[int]]:
    """Returns ids, each of which is followed by 100 visits of its doctor."""
    return [random.sample(range(rows - 10_000), size) for _ in range(count)]


def measure_operations(bench: Bench, rows: int) -> dict[str, float]:
    def repeat(method: str, batches: list[list[int]], rows_of_each: int = 1) -> None:
        for ids in batches:
            bench.expect(len(ids) * rows_of_each, "Calendar/north", method, ids)

    def reads(method: str, count: int, size: int, rows_of_each: int = 1) -> float:
        work = partial(repeat, method, random_batches(rows, count, size), rows_of_each)
        # This brings the files into the operating system's cache. They exceed the node's own.
        work()
        return bench.cpu_microseconds(count * size, work)

    return {
        "insert": bench.cpu_microseconds(rows - FEW_ROWS, partial(fill, bench, FEW_ROWS, rows), writes=True),
        "get": reads("read", 50, BATCH),
        "range": reads("agendas", 100, 20, 100),
        "set": bench.cpu_microseconds(50 * BATCH, partial(repeat, "put", random_batches(rows, 50, BATCH)), writes=True),
    }


def read_agendas(bench: Bench, rows: int) -> None:
    for ids in random_batches(rows, 2000, 1):
        bench.expect(100, "Calendar/north", "agendas", ids)


def deploy_seconds(bench: Bench, rows: int) -> float:
    """A deploy rehearses the first and the latest calls, so those are the same at each size."""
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
    fill(bench, 0, FEW_ROWS)
    few_seconds = deploy_seconds(bench, FEW_ROWS)
    for name, used in measure_operations(bench, rows).items():
        print(f"{name}: {used:.0f} µs, {used / reference[name]:.1f} times SQLite's {reference[name]:.0f}", flush=True)
    print(f"state files: {state_bytes(bench.server) / 1e9:.2f} GB")
    print(f"memory at rest: {bench.memory_at_rest():.0f} MiB; with an empty table {empty_mib:.0f} MiB")
    cold = bench.delays(partial(read_agendas, bench, rows))
    print(f"another actor, beside ranges from a cold disk: {cold}", flush=True)
    print(f"a deploy: {deploy_seconds(bench, rows):.2f} s; with {FEW_ROWS} rows {few_seconds:.2f} s", flush=True)
    measure_queue(bench, rows)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="a release binary")
    parser.add_argument("--rows", type=int, default=1_000_000, help="a multiple of 5,000, and at least 20,000")
    main(partial(measure, parser.parse_args()))
