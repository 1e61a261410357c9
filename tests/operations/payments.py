#!/usr/bin/env python3
"""Charges orders with the unmodified `stripe` package on three nodes, against a mock that deduplicates like Stripe.

Every order must be charged exactly once, although responses are slow, fail or are lost, leaders are killed during
charges, a bug is fixed and resumed, and an earlier backup is restored. Exit code: 0 if the test passed, 1 if it failed,
3 if a tool is not available.
"""

import argparse
import collections
import json
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from steps import await_redundancy, back_up, check_logs, groups, named, settle
from stripe_mock import StripeMock
from testbed import HOST, Cluster, Failure, Testbed, main, run, tool, until
from transfers import RoamingClient

SCRIPT = Path(__file__).with_name("orders.js")
WORKERS = ("SagaOrder", "RerunOrder", "ActorOrder")
BUG, FIX = "order.address.city", "order.address?.city"
BATCHES = 6
# Enough for each worker to meet each fault of the mock, and to be in each batch.
MIN_ORDERS = 42


def worker_of(order: int) -> str:
    return WORKERS[order % len(WORKERS)]


def instance_path(order: int) -> str:
    return f"/v1/workers/{worker_of(order)}/instances/{order}"


def cents(order: int) -> int:
    return 500 + order % 10


class Shop:
    """The cluster, its client and the payment server."""

    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.project = testbed.directory / "shop"
        shutil.copytree(tool("stripe.sh").parents[1], self.project / "node_modules")
        self.stripe = StripeMock()
        manifest = {"variables": {"MOCK_PORT": str(self.stripe.server_port)}}
        (self.project / "troupe.project.json").write_text(json.dumps(manifest))
        self.cluster = Cluster(testbed, troupe, {"http_allow": [f"{HOST}:{self.stripe.server_port}"]}, {})
        self.client = RoamingClient(self.cluster)
        settle(self.cluster, 1)

    def deploy(self, source: str) -> None:
        (self.project / SCRIPT.name).write_text(source)
        self.cluster.command("deploy", self.project / SCRIPT.name)

    def call(self, order: int, method: str, *args: object) -> None:
        message = {"type": method, "args": args}
        self.client.insist("POST", f"{instance_path(order)}/messages", message, f"{method}-{order}")

    def place(self, orders: Sequence[int], has_address: bool = True) -> None:
        address = {"address": {"city": "Bern"}} if has_address else {}
        for order in orders:
            details = {"id": order, "cents": cents(order), **address}
            if worker_of(order) == "ActorOrder":
                self.call(order, "place", details)
            else:
                start = {"key": str(order), "input": details}
                self.client.insist("POST", f"/v1/workers/{worker_of(order)}/instances", start, f"place-{order}")

    def pay(self, orders: Sequence[int]) -> None:
        for order in orders:
            self.call(order, "pay")

    def pay_and_hold(self, orders: Sequence[int]) -> list[int]:
        """Returns the orders whose charges the mock has made, and does not answer until it is released."""

        def held() -> list[int]:
            found = [charge.order for charge in self.stripe.ledger() if charge.is_in_progress]
            return found if len({order % len(WORKERS) for order in found}) == len(WORKERS) else []

        self.stripe.released.clear()
        self.pay(orders)
        return until("charges of each worker to be in progress", held)

    def await_order(self, order: int) -> Any:
        """Returns the instance once it has a receipt or has stopped."""

        def read() -> Any:
            instance = self.client.insist("GET", instance_path(order))
            return (instance["status"] != "waiting" or instance["state"][0]["receipt"]) and instance

        return until(f"order {order}", read)

    def verify(self, orders: Sequence[int]) -> None:
        """Waits for the orders, and compares their receipts with the mock's ledger."""
        instances = {order: self.await_order(order) for order in orders}
        charges = collections.defaultdict(list)
        for charge in self.stripe.ledger():
            charges[charge.order].append((charge.id, charge.cents))
        found = list(self.stripe.violations)
        for order, instance in instances.items():
            receipt = instance["state"][0]["receipt"]
            if instance["status"] not in ("waiting", "completed"):
                found.append(f"order {order} has stopped: {instance}")
            elif charges[order] != [(receipt.get("charge"), cents(order))]:
                found.append(f"{instance_path(order)} has the receipt {receipt} and the charges {charges[order]}")
        if found:
            raise Failure(f"the ledger has {len(found)} differences:\n  " + "\n  ".join(found[:20]))


def kill_leader(shop: Shop, orders: Sequence[int]) -> None:
    shop.place(orders)
    held = shop.pay_and_hold(orders)
    leader = named(shop.cluster, until("a leader", lambda: groups(shop.cluster)[0].leader))
    leader.kill()
    before = shop.stripe.requests.copy()
    until("the next leader to repeat a charge", lambda: any(shop.stripe.requests[one] > before[one] for one in held))
    shop.stripe.released.set()
    shop.verify(orders)
    leader.start()
    await_redundancy(shop.cluster, leader)
    print(f"killed the leader {leader.name} with {len(held)} charges in progress", flush=True)


def fix_and_resume(shop: Shop, orders: Sequence[int]) -> None:
    shop.place(orders, has_address=False)
    shop.pay(orders)
    for order in orders:
        instance = shop.await_order(order)
        if instance["status"] != "suspended" or shop.stripe.requests[order] == 0:
            raise Failure(f"the bug did not suspend order {order} after its charge: {instance}")
    source = SCRIPT.read_text()
    line = f"{SCRIPT.name}:{len(source[: source.index(BUG)].splitlines())}"
    if (problems := shop.cluster.command("problems")).count(line) < len(WORKERS):
        raise Failure(f"`troupe problems` does not show {line} for each worker:\n{problems}")
    before = shop.stripe.requests.copy()
    shop.deploy(source.replace(BUG, FIX))
    for worker in WORKERS:
        shop.cluster.command("resume", worker, "--at", line)
    shop.verify(orders)
    if repeated := shop.stripe.requests - before:
        raise Failure(f"resuming repeated the requests of the orders {sorted(repeated)}")
    print(f"resumed {len(orders)} orders that were suspended at {line}", flush=True)


def replace_cluster(cluster: Cluster, backup: Path) -> None:
    while cluster.nodes:
        cluster.nodes.pop().kill()
    run(cluster.troupe, "restore", "--resumed", backup, "--data", cluster.testbed.directory / "restored-1/data")
    for number in (1, 2, 3):
        cluster.add(f"restored-{number}")
        until("the restored nodes to be ready", cluster.is_ready)
    settle(cluster, 1)


def restore_earlier_backup(shop: Shop, paying: Sequence[int], placed: Sequence[int], later: Sequence[int]) -> None:
    """The backup has the first orders during their charge and the second ones before it. It lacks the third ones."""
    orders = [*paying, *placed, *later]

    def finish() -> None:
        shop.place(later)
        shop.pay([*placed, *later])
        shop.verify(orders)

    shop.place([*paying, *placed])
    shop.pay_and_hold(paying)
    backup = back_up(shop.cluster)
    shop.stripe.released.set()
    finish()
    before = shop.stripe.requests.copy()
    replace_cluster(shop.cluster, backup.path)
    # The client repeats its messages of the lost period, with their idempotency keys.
    finish()
    if different := set(shop.stripe.requests - before) ^ set(orders):
        raise Failure(f"the restore must repeat exactly the charges of the lost period, unlike {sorted(different)}")
    print(f"restored a backup, which repeated the requests of {len(orders)} charges", flush=True)


def test(testbed: Testbed, options: argparse.Namespace) -> None:
    orders = range(options.orders)
    batches = [orders[len(orders) * part // BATCHES : len(orders) * (part + 1) // BATCHES] for part in range(BATCHES)]
    shop = Shop(testbed, options.troupe)
    shop.deploy(SCRIPT.read_text())
    kill_leader(shop, batches[0])
    fix_and_resume(shop, batches[1])
    kill_leader(shop, batches[2])
    restore_earlier_backup(shop, *batches[3:])
    shop.verify(orders)
    if missing := {"slow", "refused", "failed", "dropped", "in progress", "replayed"} - set(shop.stripe.events):
        raise Failure(f"the mock gave no responses of the kinds {sorted(missing)}")
    if problems := shop.client.insist("GET", "/v1/problems")["problems"]:
        raise Failure(f"problems remain: {problems}")
    check_logs(shop.cluster)
    print("responses:", ", ".join(f"{count} {kind}" for kind, count in shop.stripe.events.most_common()))
    print(f"each of {len(orders)} orders was charged exactly once")


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary, preferably a release build")
    parser.add_argument("--orders", type=int, default=1000, help="the number of orders (default 1000)")
    options = parser.parse_args()
    if not options.troupe.is_file():
        parser.error(f"--troupe: {options.troupe} is not a file")
    if options.orders < MIN_ORDERS:
        parser.error(f"--orders must be at least {MIN_ORDERS}")
    return options


if __name__ == "__main__":
    arguments = read_options()
    main(lambda testbed: test(testbed, arguments))
