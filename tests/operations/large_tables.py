#!/usr/bin/env python3
"""Takes an actor with a large table, on three nodes, through a leader kill, a new index, the replacement of a node, a
split and a restore. After each, the sum of a column and the ranges of the indexes must be exact.

Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import contextlib
import itertools
import json
import shutil
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from steps import await_redundancy, check_logs, groups, is_spread, named, settle
from testbed import Cluster, Failure, Server, Testbed, main, run, until
from transfers import RoamingClient

SCRIPT = Path(__file__).parents[1] / "bench/programs/tables.js"
BATCH = 1000
PATIENCE_SECONDS = 1800


class Drill:
    """The cluster, and the changes that its client has made to the rows."""

    def __init__(self, testbed: Testbed, troupe: Path, rows: int) -> None:
        self.cluster, self.rows = Cluster(testbed, troupe, {}, {}), rows
        self.client = RoamingClient(self.cluster)
        self.script = Path(shutil.copy(SCRIPT, testbed.directory))
        self.keys = itertools.count()
        self.payments = 0
        self.cluster.command("deploy", self.script)

    def call(self, method: str, *arguments: object) -> int:
        path = "/v1/workers/Calendar/instances/north/messages?wait=reply"
        return int(self.client.insist("POST", path, {"type": method, "args": arguments}, str(next(self.keys))))

    def pay(self) -> None:
        self.call("pay", self.payments * 7919 % self.rows)
        self.payments += 1

    def verify(self) -> None:
        self.pay()
        expected = sum(number % 97 for number in range(self.rows)) + self.payments
        query = ["query", "Calendar", "--table", "visits", "--sum", "s.cents"]
        if (total := json.loads(self.cluster.command(*query, seconds=PATIENCE_SECONDS))) != expected:
            raise Failure(f"the rows have {total} cents instead of {expected}")
        if (count := self.call("count", "byDoctor", "doctor-7")) != len(range(7, self.rows, 100)):
            raise Failure(f"the index has {count} visits of a doctor")

    def leader(self) -> Server:
        return named(self.cluster, until("a leader", lambda: groups(self.cluster)[0].leader))

    def fail_over(self) -> float:
        """Kills the leader, and returns the seconds until the next call has succeeded."""
        self.pay()
        leader = self.leader()
        leader.kill()
        started = time.monotonic()
        self.pay()
        seconds = time.monotonic() - started
        leader.start()
        await_redundancy(self.cluster, leader)
        return seconds

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        started = time.monotonic()
        yield
        print(f"{name}: {time.monotonic() - started:.0f} s", flush=True)
        self.verify()


def state_bytes(node: Server) -> int:
    return int(subprocess.run(["du", "-sb", node.data / "state"], capture_output=True).stdout.split()[0])


def add_index(drill: Drill) -> None:
    """Kills the leader during the conversion."""
    cluster = drill.cluster
    drill.script.write_text(SCRIPT.read_text().replace("byPatient:", 'byCents: ["cents"], byPatient:'))
    leader = drill.leader()
    cluster.nodes.sort(key=lambda node: node is leader)
    begun_bytes = state_bytes(leader) + drill.rows * 500
    with ThreadPoolExecutor(1) as pool:
        deploy = pool.submit(cluster.command, "deploy", drill.script, seconds=PATIENCE_SECONDS)
        until("the conversion", lambda: deploy.done() or state_bytes(leader) > begun_bytes, PATIENCE_SECONDS)
        leader.kill()
        leader.start()
        deploy.result()
    await_redundancy(cluster, leader)
    if (count := drill.call("count", "byCents", 0)) > len(range(0, drill.rows, 97)) or count == 0:
        raise Failure(f"the new index has {count} free visits")


def replace_node(drill: Drill) -> None:
    cluster = drill.cluster
    lost = cluster.nodes.pop()
    lost.kill()
    shutil.rmtree(lost.data)
    cluster.add("node-4")
    until("the new node", cluster.is_ready)
    cluster.command("cluster", "drain", lost.name, "--no-wait")

    def is_replaced() -> bool:
        drill.pay()
        return is_spread(groups(cluster), cluster.nodes)

    until("three replicas", is_replaced, PATIENCE_SECONDS)
    cluster.command("cluster", "remove", lost.name)


def restore(drill: Drill) -> None:
    cluster = drill.cluster
    backup, data = (cluster.testbed.directory / name for name in ("cluster.backup", "restored/data"))
    cluster.command("backup", "--to", backup, seconds=PATIENCE_SECONDS)
    while cluster.nodes:
        node = cluster.nodes.pop()
        node.kill()
        shutil.rmtree(node.data)
    run(cluster.troupe, "restore", "--resumed", backup, "--data", data, seconds=PATIENCE_SECONDS)
    cluster.shared["expect"] = 1
    cluster.add("restored")
    until("the restored node", cluster.is_ready, PATIENCE_SECONDS)


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    parser.add_argument("--rows", type=int, default=1_000_000, help="rows of 1 kB; a multiple of 1,000")
    options = parser.parse_args()
    drill = Drill(testbed, options.troupe, 1)
    drill.call("fill", 0, 1)
    small = sorted(drill.fail_over() for _ in range(3))[1]
    drill.rows, drill.payments = options.rows, 0
    with drill.phase(f"stored {drill.rows} rows"):
        for first in range(0, drill.rows, BATCH):
            drill.call("fill", first, first + BATCH)
    large = sorted(drill.fail_over() for _ in range(3))[1]
    print(f"a failover: {large:.2f} s; with one row {small:.2f} s", flush=True)
    with drill.phase("added an index"):
        add_index(drill)
    with drill.phase("replaced a node"):
        replace_node(drill)
    with drill.phase("split the group"):
        drill.cluster.command("cluster", "split", "--yes", seconds=PATIENCE_SECONDS)
        settle(drill.cluster, 2)
    with drill.phase("backed up and restored"):
        restore(drill)
    check_logs(drill.cluster)


if __name__ == "__main__":
    main(test)
