#!/usr/bin/env python3
"""Upgrades three nodes from the last release, one at a time and without a hold, under a load of transfers and orders.

After each node's upgrade, another node is killed, so that each release follows the other's leaders and reads their log.
Some orders are async `act` workers, which the new release can run but not compile. Every transfer and payment must
happen exactly once, and a backup of the old cluster must be restored as one group. Exit code: 0 if the test passed, 1
if it failed, 3 if a tool or the release is not available.
"""

import argparse
import subprocess
from pathlib import Path

from steps import await_redundancy, back_up, check_logs, crash, restore, settle
from testbed import ROOT, Cluster, Failure, Testbed, Unavailable, main, until
from transfers import Transfers
from upgrade_orders import WORKERS, Bank, Orders

RELEASE = "cb662db7"
SHARDS = 8
GROUPS = 4
RATE = 40


def released_binary() -> Path:
    result = subprocess.run([ROOT / "tests/released/binary.sh", RELEASE], stdout=subprocess.PIPE, text=True)
    if result.returncode != 0:
        raise (Unavailable if result.returncode == 3 else Failure)(f"the release {RELEASE} could not be built")
    return Path(result.stdout.splitlines()[-1])


def upgrade(testbed: Testbed, options: argparse.Namespace) -> None:
    bank = Bank()
    settings = {"shards": SHARDS, "groups": GROUPS, "http_allow": [bank.address]}
    cluster = Cluster(testbed, options.old or released_binary(), settings, {})
    transfers, orders = Transfers(cluster, RATE), Orders(cluster, bank)
    semantics = cluster.status()["semantics"]
    transfers.start()
    with transfers.phase(f"the old release, semantics version {semantics}"):
        settle(cluster, GROUPS)
        orders.trade()
        transfers.proceed()
        backup = back_up(cluster)
    cluster.troupe = options.troupe.resolve()
    for position, node in enumerate(cluster.nodes):
        if (active := cluster.status()["semantics"]) != semantics:
            raise Failure(f"semantics version {active} became active before {node.name} was upgraded")
        with transfers.phase(f"{node.name} upgraded"):
            node.stop()
            orders.trade()
            transfers.proceed()
            node.command = [cluster.troupe]
            node.start()
            await_redundancy(cluster, node)
            settle(cluster, GROUPS)
        other = cluster.nodes[position - 1]
        with transfers.phase(f"{other.name} killed"):
            crash(cluster, transfers, other)
            settle(cluster, GROUPS)
    newest = max(node["semantics"][1] for node in cluster.status()["nodes"])
    with transfers.phase(f"semantics version {newest}, a node killed"):
        until(f"semantics version {newest}", lambda: cluster.status()["semantics"] == newest)
        orders.trade()
        transfers.proceed()
        crash(cluster, transfers, cluster.nodes[0])
        settle(cluster, GROUPS)
    transfers.stop()
    orders.verify()
    print(cluster.command("verify", *WORKERS).strip())
    print(f"each of {transfers.verify()} transfers was applied exactly once")
    restore(cluster, transfers, backup, 1)
    check_logs(cluster)


def read_options(description: str | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the new binary")
    parser.add_argument("--old", type=Path, help="the old binary (default: from tests/released/binary.sh)")
    options = parser.parse_args()
    for path in (options.troupe, options.old):
        if path and not path.is_file():
            parser.error(f"{path} is not a file")
    return options


if __name__ == "__main__":
    arguments = read_options(__doc__)
    main(lambda testbed: upgrade(testbed, arguments))
