#!/usr/bin/env python3
"""Loses a zone during a move, and then the quorum, under a load of transfers between shards.

Two restarted nodes survive, of which one is outdated. The commands of docs/operate/recovery.md are sent to that one,
and must keep every acknowledged transfer.

Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import json
import operator
import re
import shlex
import time
from pathlib import Path

from memory import MemoryGuard
from steps import check_logs, groups, settle
from testbed import HOST, ROOT, Cluster, Failure, Server, Testbed, main, until
from transfers import RoamingClient, Transfers

GROUPS = 2
ZONES = {"node-1": "a", "node-2": "b", "node-3": "c", "node-4": "a", "node-5": "b"}


class ZonedCluster(Cluster):
    """A cluster whose nodes are in three zones."""

    def add(self, name: str) -> Server:
        self.shared["zone"] = ZONES[name]
        return super().add(name)


def manual_commands(node: Server) -> list[list[str]]:
    """Returns the commands of the manual's procedure for a lost system group, addressed to `node`."""
    page = (ROOT / "docs/operate/recovery.md").read_text()
    block = re.search(r"### If the system group has lost its quorum.*?```sh\n(.*?)```", page, re.DOTALL)
    if not block:
        raise Failure("docs/operate/recovery.md has no procedure for the system group")
    lines = block[1].replace("http://node-1:7070", f"https://{HOST}:{node.port}").splitlines()
    return [shlex.split(line, comments=True)[1:] for line in lines]


def expect_refusal(cluster: Cluster, command: list[str], *texts: str) -> None:
    try:
        cluster.command(*command)
    except Failure as failure:
        if all(text in str(failure) for text in texts):
            return
        raise
    raise Failure(f"{command} succeeded")


def lose_zone_during_move(cluster: Cluster, transfers: Transfers) -> None:
    """Replaces node-1 with node-4, and kills both as soon as a group has a replica on each."""
    old, new = cluster.nodes.pop(0), cluster.add("node-4")
    deadline = time.monotonic() + 60
    until("node-4 to join", lambda: any(node["name"] == new.name for node in cluster.status()["nodes"]))
    cluster.command("cluster", "drain", old.name, "--no-wait")
    while not any({old.name, new.name} <= group.replicas for group in groups(cluster)):
        if time.monotonic() > deadline:
            raise Failure("TIMEOUT: waited 60 s for a replica on both nodes of the zone")
    cluster.nodes.remove(new)
    old.kill()
    new.kill()
    transfers.proceed()
    new.start()
    cluster.nodes.append(new)
    settle(cluster, GROUPS)


def await_replication(cluster: Cluster, node: Server) -> None:
    """Waits until `node` has every entry that was acknowledged, because it will be the only current copy."""

    def applied(server: Server) -> list[int]:
        return [shard["applied"] for shard in json.loads(cluster.request(server, "GET", "/v1/cluster")[1])["shards"]]

    goals = [max(counts) for counts in zip(*map(applied, cluster.nodes), strict=False)]
    until(f"{node.name} to catch up", lambda: all(map(operator.ge, applied(node), goals, strict=False)))


def recover(cluster: Cluster, outdated: Server, newest: Server) -> None:
    for node in cluster.nodes:
        node.kill()
    cluster.nodes[:] = [outdated, newest]
    outdated.start()
    newest.start()
    advice = f"recover the system group from {newest.name}"
    until("no quorum", lambda: all("no quorum" in cluster.request(one, "GET", "/readyz")[1] for one in cluster.nodes))
    until("the status to name the newest copy", lambda: advice in json.dumps(cluster.status()))
    from_outdated = ["cluster", "recover", "--system", "--from", outdated.name, "--yes"]
    expect_refusal(cluster, from_outdated, f"{newest.name} has a newer copy")
    for command in manual_commands(outdated):
        if "recover" in command and "--yes" not in command:
            expect_refusal(cluster, command, newest.name, "nothing was changed")
        else:
            print(cluster.command(*command), end="", flush=True)
    cluster.command("cluster", "remove", "node-3")


def drill(testbed: Testbed, troupe: Path) -> None:
    with MemoryGuard(testbed):
        cluster = ZonedCluster(testbed, troupe, {"groups": GROUPS}, {})
        outdated = cluster.nodes[0]
        transfers = Transfers(cluster, 50)
        transfers.start()
        with transfers.phase("a zone lost during a move"):
            lose_zone_during_move(cluster, transfers)
        transfers.stop()
        count, newest = transfers.verify(), cluster.nodes[-1]
        await_replication(cluster, newest)

        recover(cluster, outdated, newest)
        transfers.verify()
        print(f"the recovery has kept all {count} transfers", flush=True)

        cluster.command("cluster", "undrain", outdated.name)
        cluster.add("node-5")
        settle(cluster, GROUPS)
        client = RoamingClient(cluster)
        for _ in range(50):
            transfers.send(client)
        print(f"each of {transfers.verify()} transfers was applied exactly once")
        check_logs(cluster)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary")
    arguments = parser.parse_args()
    main(lambda testbed: drill(testbed, arguments.troupe))
