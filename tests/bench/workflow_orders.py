"""Starts and completes the orders of migration.py in edition 3, as migration_orders.py does in edition 2."""

from __future__ import annotations

from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import manifest
from migration_orders import Client, batches, expect

ORDERS = Path(__file__).with_name("programs") / "orders-3.js"
BACKENDS = ORDERS.with_name("order-backends-3.js")


def deploy(client: Client, troupe: Path) -> None:
    for script in (BACKENDS, ORDERS):
        client.request("POST", "/programs", manifest.deploy_request(troupe, script.name, script.read_text()))


def place(client: Client, runs: int) -> None:
    """Takes the orders 0 to `runs - 1` through their ten steps."""

    def start(ids: range) -> None:
        for order in ids:
            body = {"key": str(order), "input": {"id": order, "ledger": str(ids[0])}}
            client.request("POST", "/workers/Order/instances", body)
        expect("a batch's reply", client.call("Batch", ids[0], "awaitConfirmed", len(ids)), None)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(start, batches(runs)))


def complete(client: Client, ids: Iterable[int], status: str) -> None:
    """Completes orders, which must return `status`."""

    def pack(order: int) -> None:
        client.call("Order", order, "pack")
        outcome = client.request("GET", f"/workers/Order/instances/{order}/result?wait=60000")
        expect(f"the result of order {order}", outcome.get("result"), {"cents": 540 + order, "status": status})

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(pack, ids))
