"""A steady mixed workload, with a ledger of what the cluster acknowledged."""

import collections
import contextlib
import http.client
import http.server
import itertools
import json
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from testbed import HOST, NETWORK_ERRORS, Cluster, Failure, until

SCRIPTS = [Path(__file__).with_name(name) for name in ("tree-workers.js", "workflows.js")]
# Large enough to fill the raft log and the history budget early in a run.
DOCUMENT = "x" * (32 << 10)
# Messages of 128 KiB or more are stored in files beside the log.
LARGE_DOCUMENT = "x" * (160 << 10)


class Service(http.server.ThreadingHTTPServer):
    """The HTTP server that the workflows call."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            with contextlib.suppress(OSError):
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}")

        do_POST = do_GET

    def __init__(self) -> None:
        super().__init__((HOST, 0), self.Handler)
        self.address = f"{HOST}:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Client:
    """One thread's persistent connections. Successive requests go to successive nodes."""

    def __init__(self, cluster: Cluster) -> None:
        self.authorization = cluster.authorization
        self.connections: Iterator[http.client.HTTPSConnection] = itertools.cycle(map(cluster.connect, cluster.nodes))

    def request(self, method: str, path: str, body: object = None, key: str | None = None) -> Any:
        """Returns the body of a successful response, or `None` if it was rejected for now or may be lost."""
        connection = next(self.connections)
        headers = {**self.authorization, **({"Idempotency-Key": key} if key else {})}
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        except NETWORK_ERRORS:
            connection.close()
            return None
        if response.status in (429, 503, 507):
            return None
        if response.status >= 300:
            raise Failure(f"{method} {path} returned {response.status}: {text}")
        return json.loads(text) if text.startswith("{") else text

    def insist(self, method: str, path: str, body: object = None, key: str | None = None) -> Any:
        """Repeats a request that is safe to repeat until it succeeds."""
        return until(f"{method} {path}", lambda: self.request(method, path, body, key))


Action = Callable[[Client, int], None]


class Workload:
    """Runs each action at a fixed rate on a thread of its own. `load` scales all rates."""

    def __init__(self, cluster: Cluster, service: Service, load: float) -> None:
        self.cluster, self.load = cluster, load
        self.config = {"url": f"http://{service.address}/"}
        self.lock, self.stopping = threading.Lock(), threading.Event()
        self.threads: list[threading.Thread] = []
        self.errors: list[Exception] = []
        # By instance: the sum of the acknowledged amounts, and of those with an unknown outcome.
        self.ledger: collections.Counter[str] = collections.Counter()
        self.doubtful: collections.Counter[str] = collections.Counter()
        self.counts: collections.Counter[str] = collections.Counter()
        cluster.command("deploy", *SCRIPTS)
        self.archives = self.archive_per_shard()

    def archive_per_shard(self) -> list[str]:
        """Returns the key of one archive in each shard. Every shard must reach its share of the history budget."""
        client = Client(self.cluster)
        keys: dict[int, str] = {}
        for key in map(str, range(100)):
            self.cluster.command("call", f"Archive/{key}", json.dumps(addition(0)))
            keys[client.insist("GET", f"/v1/workers/Archive/instances/{key}")["shard"]] = key
            if len(keys) == Cluster.SHARDS:
                return list(keys.values())
        raise Failure(f"100 keys reached only the shards {sorted(keys)}")

    def rates(self) -> dict[Action, float]:
        """Returns the actions, with their rates per second."""
        return {
            self.add: 30,
            self.add_with_key: 2,
            self.archive: 20,
            self.archive_large: 0.2,
            self.ship: 2,
            self.order: 2,
            self.read: 4,
            self.abandon_stream: 1,
            self.scrape: 0.6,
            self.dead_letter: 0.2,
        }

    def start(self, rates: dict[Action, float]) -> None:
        self.stopping.clear()
        for action, rate in rates.items():
            self.threads.append(threading.Thread(target=self.repeat, args=(action, rate * self.load), daemon=True))
            self.threads[-1].start()

    def repeat(self, action: Action, rate: float) -> None:
        client, due = Client(self.cluster), time.monotonic()
        while not self.stopping.wait(due - time.monotonic()):
            try:
                action(client, self.count(action.__name__))
            except Exception as error:
                self.errors.append(error)
                return
            # Catch up for at most ten seconds, so that a stall causes no long burst.
            due = max(due + 1 / rate, time.monotonic() - 10)

    def count(self, name: str) -> int:
        with self.lock:
            self.counts[name] += 1
            return self.counts[name]

    def check(self) -> None:
        if self.errors:
            raise Failure(f"the workload failed: {self.errors[0]!r}")

    def stop(self) -> None:
        self.stopping.set()
        while self.threads:
            self.threads.pop().join()
        self.check()

    def post(self, client: Client, path: str, body: object, instance: str, amount: int = 1) -> None:
        """Sends a request without an idempotency key, which therefore cannot be retried."""
        is_acknowledged = client.request("POST", f"/v1/workers/{path}", body) is not None
        if not is_acknowledged:
            self.count("unanswered")
        with self.lock:
            (self.ledger if is_acknowledged else self.doubtful)[instance] += amount

    def add(self, client: Client, number: int) -> None:
        name, amount = f"plain-{number % 20}", number % 97
        self.post(client, f"Counter/instances/{name}/messages", addition(amount), f"Counter/{name}", amount)

    def add_with_key(self, client: Client, number: int) -> None:
        """Sends each message through two nodes, and retries until both have acknowledged it."""
        name, amount = f"keyed-{number % 10}", number % 89
        body, path = {**addition(amount), "name": name}, "/v1/workers/Counter/messages"
        for _ in range(2):
            client.insist("POST", path, body, f"add-{number}")
        with self.lock:
            self.ledger[f"Counter/{name}"] += amount

    def archive(self, client: Client, number: int) -> None:
        # Few of these wait for their reply, so that the rate does not depend on the latency.
        name, wait = self.archives[number % len(self.archives)], "reply" if number % 25 == 0 else "commit"
        body = {**addition(1), "document": DOCUMENT}
        self.post(client, f"Archive/instances/{name}/messages?wait={wait}", body, f"Archive/{name}")

    def archive_large(self, client: Client, _: int) -> None:
        name, body = self.archives[0], {**addition(1), "document": LARGE_DOCUMENT}
        self.post(client, f"Archive/instances/{name}/messages", body, f"Archive/{name}")

    def ship(self, client: Client, _: int) -> None:
        self.post(client, "Shipment/instances", {"config": self.config}, "Counter/shipments")

    def order(self, client: Client, _: int) -> None:
        self.post(client, "Order/instances", {"config": self.config}, "Counter/orders")

    def read(self, client: Client, number: int) -> None:
        paths = [
            "instances?order=newest&limit=20",
            "workers/Order/instances?where=status=200&limit=20",
            "instances/counts",
            "dead-letters?limit=20",
            "cluster",
        ]
        client.request("GET", f"/v1/{paths[number % len(paths)]}")

    def abandon_stream(self, _: Client, number: int) -> None:
        """Opens a stream of a busy or a quiet instance, and disconnects without reading it."""
        stream = ("plain-1/history", "plain-1/outbox")[number % 2]
        headers = {**self.cluster.authorization, "Accept": "text/event-stream"}
        connection = self.cluster.connect(self.cluster.nodes[number % 3])
        with contextlib.closing(connection), contextlib.suppress(*NETWORK_ERRORS):
            connection.request("GET", f"/v1/workers/Counter/instances/{stream}", headers=headers)
            if connection.getresponse().status == 200:
                self.count("streams")

    def scrape(self, client: Client, _: int) -> None:
        client.request("GET", "/metrics")

    def dead_letter(self, client: Client, number: int) -> None:
        """Causes a dead letter. Dead letters never expire, so this also discards them now and then."""
        client.request("POST", "/v1/workers/Counter/instances/plain-0/messages", addition(-1))
        if number % 12 == 0:
            client.request("POST", "/v1/dead-letters/discard", {"to": "Counter"})

    def differences(self) -> list[str]:
        """Compares each instance's total with the ledger."""
        client, found = Client(self.cluster), []
        for instance, least in sorted(self.ledger.items()):
            worker, key = instance.split("/")
            state = client.insist("GET", f"/v1/workers/{worker}/instances/{key}")["state"][0]
            total = state["total"] if worker == "Archive" else state
            if not least <= total <= least + self.doubtful[instance]:
                found.append(f"{instance} has {total}, but {least} was acknowledged")
        return found

    def verify(self) -> None:
        """Checks the ledger, once the last workflows have ended."""
        with contextlib.suppress(Failure):
            until("the ledger", lambda: not self.differences(), 60)
        if differences := self.differences():
            raise Failure("the ledger differs:\n  " + "\n  ".join(differences))


def addition(amount: int) -> dict[str, object]:
    return {"type": "add", "amount": amount}
