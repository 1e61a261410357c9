"""Observes and operates the raft groups of a cluster, for resize.py and upgrade.py."""

import math
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from testbed import Cluster, Failure, Server, run, until
from transfers import Transfers


@dataclass(frozen=True)
class Group:
    """A raft group. Nodes are given by name."""

    shards: list[int]
    leader: str | None
    replicas: set[str]
    is_moving: bool


@dataclass(frozen=True)
class Backup:
    """A backup file, and the times between which it was taken."""

    path: Path
    began: float
    ended: float


def groups(cluster: Cluster) -> list[Group]:
    """Returns the groups in the order of their shards. Fails if replicas have diverged."""
    status = cluster.status()
    names = {node["id"]: node["name"] for node in status["nodes"]}
    found: dict[int, Group] = {}
    for shard in status["shards"]:
        if shard["stopped"] or shard["fenced"]:
            raise Failure(f"replicas have diverged: {shard}")
        replicas = {names.get(node, str(node)) for node in shard["replicas"]}
        group = Group([], names.get(shard["leader"]), replicas, bool(shard["moving"] or shard.get("damaged")))
        found.setdefault(shard["group"], group).shards.append(shard["id"])
    return list(found.values())


def is_spread(found: Sequence[Group], nodes: Sequence[Server]) -> bool:
    """Returns whether the groups have all their replicas on these nodes, and each node has its share."""
    names = {node.name for node in nodes}
    held = [sum(name in group.replicas for group in found) for name in names]
    led = [sum(name == group.leader for group in found) for name in names]
    return (
        all(len(group.replicas) == min(3, len(names)) and group.replicas <= names for group in found)
        and not any(group.is_moving for group in found)
        and max(held) - min(held) <= 1
        and sum(led) == len(found)
        and max(led) <= math.ceil(len(found) / len(names))
    )


def settle(cluster: Cluster, count: int) -> None:
    """Waits until there are exactly `count` groups, spread evenly over the nodes."""

    def is_settled() -> bool:
        return cluster.is_ready() and len(found := groups(cluster)) == count and is_spread(found, cluster.nodes)

    try:
        until(f"{count} groups to spread over {len(cluster.nodes)} nodes", is_settled, 120)
    except Failure as failure:
        raise Failure("\n  ".join(map(str, [failure, *groups(cluster)]))) from None


def named(cluster: Cluster, name: str | None) -> Server:
    return next(node for node in cluster.nodes if node.name == name)


def await_redundancy(cluster: Cluster, node: Server) -> None:
    """Waits until a node that has started has caught up, so that another may stop."""

    def has_caught_up() -> bool:
        return cluster.is_ready() and cluster.request(node, "GET", "/readyz?redundant=true")[0] == 200

    until(f"{node.name} to catch up", has_caught_up)


def crash(cluster: Cluster, transfers: Transfers, node: Server) -> None:
    """Kills a node with SIGKILL, and restarts it once the others have shown that they work without it."""
    node.kill()
    transfers.proceed()
    node.start()
    await_redundancy(cluster, node)


def back_up(cluster: Cluster) -> Backup:
    path, began = cluster.testbed.directory / "cluster.backup", time.monotonic()
    cluster.command("backup", "--to", path)
    return Backup(path, began, time.monotonic())


def restore(cluster: Cluster, transfers: Transfers, backup: Backup, count: int) -> None:
    """Replaces the cluster with one node that is restored with `count` groups, and checks the ledger there."""
    while cluster.nodes:
        cluster.nodes.pop().kill()
    data = cluster.testbed.directory / "restored/data"
    run(cluster.troupe, "restore", "--resumed", backup.path, "--data", data, "--groups", str(count))
    cluster.shared["expect"] = 1
    cluster.add("restored")
    settle(cluster, count)
    print(f"the backup, restored with --groups {count}, has {transfers.verify(backup.began, backup.ended)} transfers")


def check_logs(cluster: Cluster) -> None:
    """A panic in apply stops only one replica, so clients may not have noticed it."""
    for server in cluster.testbed.servers:
        for line in server.log.read_text(errors="replace").splitlines():
            if "panic" in line:
                raise Failure(f"{server.name}: {line}")
