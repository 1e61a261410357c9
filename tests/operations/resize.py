#!/usr/bin/env python3
"""Grows a cluster from one node to nine and shrinks it to three, under a load of transfers between shards.

Groups split automatically and on request, nodes are killed during splits and drains, and a backup is taken during
splits. Every transfer must be applied exactly once, also in a cluster that is restored with another number of groups.
Each step prints the longest wait of a transfer. Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not
available.
"""

import argparse
import contextlib
import json
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from steps import Backup, back_up, check_logs, crash, groups, named, restore, settle
from testbed import HOST, Cluster, Failure, Server, Testbed, main, until
from transfers import Transfers

SETTINGS = {"expect": 1, "shards": 16, "split_after": "2s", "direct": f"{HOST}:0"}
# About as long as a split takes, so that kills hit its different steps.
KILL_WITHIN_SECONDS = 0.05


def grow(cluster: Cluster, size: int) -> None:
    while len(cluster.nodes) < size:
        cluster.add(f"node-{len(cluster.nodes) + 1}")
    until(f"{size} nodes to be ready", cluster.is_ready)


def split(cluster: Cluster, count: int) -> None:
    cluster.command("cluster", "split", "--groups", str(count), "--yes")


def crash_during_split(cluster: Cluster, transfers: Transfers, is_leader: bool) -> None:
    """Requests one more group, and kills the leader or a follower of the group that splits."""
    before = groups(cluster)
    widest = max(before, key=lambda group: len(group.shards))
    victim = named(cluster, widest.leader if is_leader else min(widest.replicas - {widest.leader}))
    gateway = random.choice([node for node in cluster.nodes if node is not victim])
    with contextlib.closing(cluster.connect(gateway)) as connection:
        connection.request("POST", "/v1/cluster/split", json.dumps({"groups": len(before) + 1}), cluster.authorization)
        time.sleep(random.uniform(0, KILL_WITHIN_SECONDS))
        crash(cluster, transfers, victim)
        response = connection.getresponse()
        if response.status not in (200, 503):
            raise Failure(f"the split returned {response.status}: {response.read().decode()}")
    # The request may have failed, and repeating it must not split another group.
    split(cluster, len(before) + 1)
    settle(cluster, len(before) + 1)


def crash_during_automatic_splits(cluster: Cluster, transfers: Transfers, count: int) -> None:
    """Waits until the first of `count` groups has split, and kills the leader of the one that splits next."""
    deadline = time.monotonic() + 90
    while len(found := groups(cluster)) == count:
        if time.monotonic() > deadline:
            raise Failure("TIMEOUT: waited 90 s for an automatic split")
        time.sleep(0.01)
    widest = max(found, key=lambda group: len(group.shards))
    crash(cluster, transfers, named(cluster, widest.leader or min(widest.replicas)))


def back_up_during_splits(cluster: Cluster, count: int) -> Backup:
    with ThreadPoolExecutor() as pool:
        splitting = pool.submit(split, cluster, count)
        backup = back_up(cluster)
        splitting.result()
    return backup


def remove(cluster: Cluster, node: Server) -> None:
    cluster.command("cluster", "drain", node.name)
    cluster.nodes.remove(node)
    node.stop()

    def is_silent() -> bool:
        return any(one["name"] == node.name and one["state"] == "silent" for one in cluster.status()["nodes"])

    until(f"{node.name} to be silent", is_silent)
    cluster.command("cluster", "remove", node.name)


def shrink(cluster: Cluster, transfers: Transfers) -> None:
    """Removes all but the last three nodes, so that no node of the original replicas remains."""
    leaving = cluster.nodes[:-3]
    # Commands go to the first node.
    cluster.nodes.reverse()
    for node in leaving:
        cluster.command("cluster", "drain", node.name, "--no-wait")
    crash(cluster, transfers, random.choice(cluster.nodes))
    for node in leaving:
        remove(cluster, node)


def resize(testbed: Testbed, options: argparse.Namespace) -> None:
    cluster = Cluster(testbed, options.troupe, {**SETTINGS, "round_trip_ms": options.round_trip_ms}, {})
    transfers = Transfers(cluster, options.rate)
    transfers.start()
    with transfers.phase("one node"):
        settle(cluster, 1)
    with transfers.phase("three nodes, still one group"):
        grow(cluster, 3)
        settle(cluster, 1)
    with transfers.phase("a requested split into 2 groups"):
        split(cluster, 2)
    with transfers.phase("six nodes, automatic splits into 4 groups"):
        grow(cluster, 6)
        settle(cluster, 4)
    with transfers.phase("nine nodes, automatic splits into 8 groups, a leader killed"):
        grow(cluster, 9)
        crash_during_automatic_splits(cluster, transfers, 4)
        settle(cluster, 8)
    with transfers.phase("a backup during requested splits into 10 groups"):
        backup = back_up_during_splits(cluster, 10)
        settle(cluster, 10)
    for is_leader in (True, False, True):
        with transfers.phase(f"a requested split, {'the leader' if is_leader else 'a follower'} killed"):
            crash_during_split(cluster, transfers, is_leader)
    with transfers.phase("six nodes drained and removed, one node killed"):
        shrink(cluster, transfers)
        settle(cluster, 13)
    transfers.stop()
    if len(members := cluster.status()["nodes"]) != 3:
        raise Failure(f"the cluster has {len(members)} members instead of 3")
    print(f"each of {transfers.verify()} transfers was applied exactly once")
    restore(cluster, transfers, backup, 3)
    check_logs(cluster)


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary, preferably a release build")
    parser.add_argument("--rate", type=float, default=100, help="transfers per second (default 100)")
    parser.add_argument("--round-trip-ms", type=int, default=40, help="raise it for a debug build (default 40)")
    options = parser.parse_args()
    if not options.troupe.is_file():
        parser.error(f"--troupe: {options.troupe} is not a file")
    if options.rate < 1:
        parser.error("--rate must be at least 1")
    return options


if __name__ == "__main__":
    arguments = read_options()
    main(lambda testbed: resize(testbed, arguments))
