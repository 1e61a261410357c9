"""The orders of upgrade.py and rollback.py: sagas that stay open while the nodes change their binary."""

import collections
import contextlib
import http.server
import threading
from pathlib import Path

from testbed import HOST, Cluster, Failure, until
from transfers import RoamingClient

STORED = Path(__file__).with_name("upgrade_stored.js")
WORKFLOWS = Path(__file__).with_name("upgrade_workflows.ts")
WORKERS = ("Order", "Charge", "Stock", "Purchase", "Delivery", "Shelf")
ORDERS_PER_STEP = 5


def instances(order: int) -> str:
    """Returns the route of an order's worker. Every third order is a stored async `act`; the others are workflows."""
    return f"/v1/workers/{'Purchase' if order % 3 else 'Order'}/instances"


class Bank(http.server.ThreadingHTTPServer):
    """Records the idempotency keys of each action on an order. It fails the first attempt, so every key is retried."""

    def __init__(self) -> None:
        keys = self.keys = collections.defaultdict[tuple[int, str], set[str]](set)

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                known = keys[int(self.rfile.read(int(self.headers["Content-Length"]))), self.path[1:]]
                status = b"200 OK" if known else b"503 Service Unavailable"
                known.add(self.headers["Idempotency-Key"])
                with contextlib.suppress(OSError):
                    self.wfile.write(b"HTTP/1.0 %b\r\nContent-Length: 0\r\n\r\n" % status)

        super().__init__((HOST, 0), Handler)
        self.address = f"{HOST}:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Orders:
    """Deploys the workers, which needs the old release, and places and ships their orders."""

    def __init__(self, cluster: Cluster, bank: Bank) -> None:
        self.client, self.bank = RoamingClient(cluster), bank
        self.placed = self.shipped = 0
        cluster.command("deploy", STORED)
        cluster.command("deploy", WORKFLOWS)

    def ship(self, end: int) -> None:
        for order in range(self.shipped, end):
            path = f"{instances(order)}/{order}/messages"
            self.client.insist("POST", path, {"type": "ship", "args": []}, f"s{order}")
        self.shipped = end

    def trade(self) -> None:
        """Places orders, and ships those from three steps ago, so that each saga outlives changes of the binary."""
        for order in range(self.placed, self.placed + ORDERS_PER_STEP):
            config = {"url": f"http://{self.bank.address}", "order": order}
            start = {"key": str(order), "config": config}
            self.client.insist("POST", instances(order), start, f"p{order}")
        self.placed += ORDERS_PER_STEP
        self.ship(max(0, self.placed - 4 * ORDERS_PER_STEP))

    def await_order(self, order: int) -> None:
        path = f"{instances(order)}/{order}"
        until(f"order {order}", lambda: self.client.insist("GET", path)["status"] == "completed")

    def verify(self) -> None:
        self.ship(self.placed)
        for order in range(self.placed):
            self.await_order(order)
            actions = {action: len(keys) for (number, action), keys in list(self.bank.keys.items()) if number == order}
            if actions != {"charge": 1, "ship" if order % 5 else "refund": 1}:
                raise Failure(f"the bank has these numbers of keys for order {order}: {actions}")
        print(f"each of {self.placed} orders was charged once, and shipped or refunded once")
