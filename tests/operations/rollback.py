#!/usr/bin/env python3
"""Holds an upgrade of three nodes, returns to the last release, then upgrades again and finalizes, all under load.

The commands are those of docs/operate/upgrade.md. Replicas of both releases must have equal states, every transfer
and payment must happen exactly once, and the old release must run the workflows that were started during
the hold, and restore a backup from it. Exit code: 0 if the test passed, 1 if it failed, 3 if a tool or the release is
not available.
"""

import argparse
import collections
import json
from pathlib import Path

from memory import MemoryGuard
from steps import Backup, await_redundancy, back_up, check_logs, groups, restore, settle
from testbed import HOST, ROOT, Cluster, Failure, Server, Testbed, main, run, until
from transfers import Transfers
from upgrade import read_options, released_binary
from upgrade_orders import WORKERS, Bank, Orders

HELD_VERSION = 7
HELD_WORKERS = Path(__file__).with_name("rollback_held.js")
HOLD = "TROUPE_HOLD_UPGRADE=true"
FINALIZE = "troupe cluster finalize"
GROUPS, RATE = 2, 25
DEPOSIT, REST = 30, 70


def from_manual(text: str) -> str:
    if text not in (ROOT / "docs/operate/upgrade.md").read_text():
        raise Failure(f"docs/operate/upgrade.md lacks `{text}`")
    return text


class Drill:
    """The cluster and its load."""

    def __init__(self, testbed: Testbed, old: Path, new: Path) -> None:
        self.old, self.new, bank = old.resolve(), new.resolve(), Bank()
        self.cluster = Cluster(testbed, old, {"groups": GROUPS, "http_allow": [bank.address]}, {})
        self.transfers, self.orders = Transfers(self.cluster, RATE), Orders(self.cluster, bank)
        self.holds = 0
        self.open_sales: list[str] = []

    def run(self, command: str) -> str:
        return self.cluster.command(*from_manual(command).split()[1:])

    def expect_refusal(self, reason: str, *arguments: str | Path) -> None:
        try:
            self.cluster.command(*arguments)
        except Failure as failure:
            # The first line is the command.
            if reason in str(failure).partition("\n")[2]:
                return
            raise
        raise Failure(f"{arguments} was not refused")

    def replace(self, node: Server, binary: Path, holds: bool = False) -> None:
        """Restarts a node with a binary, which must then apply what the others have logged in the meantime."""
        with self.transfers.phase(f"{node.name} runs the {'old' if binary == self.old else 'new'} release"):
            node.stop()
            self.orders.trade()
            name, _, value = from_manual(HOLD).partition("=")
            node.command, node.options = [binary], {**node.options, "env": {name: value} if holds else {}}
            node.start()
            await_redundancy(self.cluster, node)
        self.compare_replicas()

    def compare_replicas(self) -> None:
        """Waits until all replicas of each group have been seen at one log index, and compares their states."""
        seen: dict[tuple[int, int], dict[str, str]] = collections.defaultdict(dict)

        def sample() -> bool:
            for node in self.cluster.nodes:
                status, text = self.cluster.request(node, "GET", "/v1/cluster")
                for shard in json.loads(text)["shards"] if status == 200 else []:
                    seen[shard["group"], shard["applied"]][node.name] = shard["state_hash"]
            complete = {place: hashes for place, hashes in seen.items() if len(hashes) == len(self.cluster.nodes)}
            if different := {place: hashes for place, hashes in complete.items() if len(set(hashes.values())) > 1}:
                raise Failure(f"replicas differ, by group and log index: {different}")
            return len({group for group, _ in complete}) == len(groups(self.cluster))

        # The lock holds back new transfers. Under load, the nodes are rarely seen at the same index.
        with self.transfers.lock:
            until("the replicas to reach the same log index", sample)

    def operate_held(self) -> None:
        """Does a held cluster's daily work, with the features of the last release."""
        cluster = self.cluster
        until("the hold", lambda: cluster.status().get("upgrade_held"))
        for command in ("troupe cluster status", "troupe cluster semantics"):
            if FINALIZE not in self.run(command):
                raise Failure(f"`{command}` does not show the hold")
        if FINALIZE not in cluster.command("doctor", "--url", f"https://{HOST}:{cluster.nodes[0].port}"):
            raise Failure("`troupe doctor` does not show the hold")
        self.holds += 1
        # The old release could not run a newly compiled program.
        self.expect_refusal("finalize", "deploy", HELD_WORKERS)
        self.orders.trade()
        self.start_sale(f"held-{self.holds}")
        self.compare_replicas()

    def start_sale(self, key: str) -> None:
        sale = {"till": key, "deposit": DEPOSIT, "rest": REST}
        self.cluster.command("start", "Sale", "--key", key, "--input", json.dumps(sale))
        self.open_sales.append(key)

    def finish_sales(self) -> None:
        """Each sale has its own till, whose total shows a lost or repeated step."""
        while self.open_sales:
            key = self.open_sales.pop()
            self.cluster.command("call", f"Sale/{key}", "pay")
            if (cents := json.loads(self.cluster.command("result", f"Sale/{key}", "--wait"))) != DEPOSIT + REST:
                raise Failure(f"the sale {key} has collected {cents} instead of {DEPOSIT + REST}")

    def expect_version(self, version: int) -> None:
        if (active := self.cluster.status()["semantics"]) != version:
            raise Failure(f"semantics version {active} is active instead of {version}")


def finalize(drill: Drill) -> None:
    cluster, last = drill.cluster, drill.cluster.nodes[-1]
    cluster.troupe = drill.new
    for node in cluster.nodes:
        drill.replace(node, drill.new, holds=True)
    with drill.transfers.phase("finalized"):
        drill.expect_version(HELD_VERSION)
        drill.run(FINALIZE)
        drill.expect_version(HELD_VERSION + 1)
        cluster.command("deploy", HELD_WORKERS)
        drill.start_sale("finalized")
        drill.finish_sales()
        drill.orders.trade()
    drill.compare_replicas()
    last.stop()
    last.command = [drill.old]
    last.start()
    if not last.wait():
        raise Failure("the old release did not fail on a finalized cluster")
    last.command = [drill.new]
    last.start()
    await_redundancy(cluster, last)
    drill.compare_replicas()


def restore_held(cluster: Cluster, backup: Backup) -> None:
    """Checks that the new release does not end the hold by restoring a backup."""
    while cluster.nodes:
        cluster.nodes.pop().kill()
    data = cluster.testbed.directory / "held/data"
    run(cluster.troupe, "restore", "--resumed", backup.path, "--data", data, "--groups", "1")
    cluster.shared["expect"] = 1
    cluster.add("held")
    settle(cluster, 1)
    if not cluster.status().get("upgrade_held"):
        raise Failure("the restore has ended the hold")


def roll_back(testbed: Testbed, options: argparse.Namespace) -> None:
    old = options.old or released_binary()
    with MemoryGuard(testbed):
        drill = Drill(testbed, old, options.troupe)
        cluster, transfers = drill.cluster, drill.transfers
        first, second, third = cluster.nodes
        transfers.start()
        settle(cluster, GROUPS)
        cluster.command("deploy", HELD_WORKERS)
        drill.orders.trade()

        cluster.troupe = drill.new
        drill.replace(first, drill.new, holds=True)
        drill.operate_held()
        drill.expect_refusal(f"{third.name} supports 1 to {HELD_VERSION}", *FINALIZE.split()[1:])
        # No node keeps the setting, and none may end the hold.
        for node in (second, third, first):
            drill.replace(node, drill.new)
        drill.operate_held()
        backup = back_up(cluster)
        drill.expect_version(HELD_VERSION)

        # The variable may stay in the environment, as it does if only the chart's image is changed.
        for node in (third, second, first):
            drill.replace(node, drill.old, holds=True)
        cluster.troupe = drill.old
        drill.expect_version(HELD_VERSION)
        drill.start_sale("returned")
        drill.finish_sales()
        print("the old release has continued the workflows that were started during the hold")
        print(cluster.command("verify", *WORKERS, "Sale", "Till").strip())

        finalize(drill)
        transfers.stop()
        drill.orders.verify()
        print(f"each of {transfers.verify()} transfers was applied exactly once")
        restore_held(cluster, backup)
        cluster.troupe = drill.old
        restore(cluster, transfers, backup, 1)
        check_logs(cluster)


if __name__ == "__main__":
    arguments = read_options(__doc__)
    main(lambda testbed: roll_back(testbed, arguments))
