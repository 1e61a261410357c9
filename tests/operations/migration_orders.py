"""Starts, edits and completes the orders of the migration drill and the migration benchmark."""

import http.client
import json
import threading
import uuid
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from testbed import Failure, until

ORDERS = Path(__file__).with_name("migration_orders.ts")
SERVICES = Path(__file__).with_name("migration_services.ts")
# The number of orders that share a `Batch` and a backend.
BATCH = 20
ACTIONS = ("validate", "screen", "tax", "reserve", "charge", "invoice", "reward", "label", "pick", "ship")


class Client:
    """Sends requests over one connection per thread, and repeats those that an election interrupts."""

    def __init__(self, connect: Callable[[], http.client.HTTPConnection], headers: Mapping[str, str]) -> None:
        self.connect, self.headers, self.local = connect, headers, threading.local()

    def request(self, method: str, path: str, body: object = None) -> Any:
        headers = {**self.headers, "Idempotency-Key": uuid.uuid4().hex}

        def attempt() -> tuple[int, str] | None:
            # A connection that fails is not put back.
            connection = vars(self.local).pop("connection", None) or self.connect()
            try:
                connection.request(method, f"/v1{path}", None if body is None else json.dumps(body).encode(), headers)
            except ConnectionRefusedError:
                # Otherwise each queued request would wait for its own timeout.
                raise Failure(f"{method} {path}: the node is down") from None
            response = connection.getresponse()
            text = response.read().decode()
            self.local.connection = connection
            return None if response.status == 503 else (response.status, text)

        status, text = until(f"{method} {path}", attempt)
        if status >= 300:
            raise Failure(f"{method} {path}: {status} {text[:1000]}")
        return json.loads(text)

    def call(self, worker: str, key: object, method: str, *args: object) -> Any:
        path = f"/workers/{worker}/instances/{key}/messages?wait=reply"
        return self.request("POST", path, {"type": method, "args": args})

    def instance(self, worker: str, key: object) -> Any:
        return self.request("GET", f"/workers/{worker}/instances/{key}")

    def deploy(self, name: str, source: str, **options: object) -> Any:
        return self.request("POST", "/programs", {"files": [{"name": name, "source": source}], **options})


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"{what}: expected {expected}, got {actual}")


def edited(source: str, old: str, new: str) -> str:
    expect(f"occurrences of `{old}` in the script", source.count(old), 1)
    return source.replace(old, new)


def batches(runs: int) -> list[range]:
    return [range(first, min(first + BATCH, runs)) for first in range(0, runs, BATCH)]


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


def check_ledgers(client: Client, runs: int) -> None:
    """Checks that each order has performed each action once, and no undo."""
    for ids in batches(runs):
        calls = client.instance("Backend", ids[0])["state"][0]["calls"]
        expect(f"the calls of the orders in {ids}", calls, {f"{action}-{one}": 1 for action in ACTIONS for one in ids})
