"""A load of transfers between accounts in different shards, with a ledger of every transfer.

Each transfer is retried with its idempotency key until it is acknowledged, so no outcome is unknown: the cluster must
have applied every transfer exactly once.
"""

import collections
import contextlib
import http.client
import itertools
import math
import random
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from testbed import Cluster, Failure, until
from workload import Client

SCRIPT = Path(__file__).with_name("accounts.js")
ACCOUNTS = 128
CLIENTS = 16
RETRY_SECONDS = 0.02
ANSWER_WITHIN_SECONDS = 90

# The state of each account, by key.
Accounts = Mapping[str, Mapping[str, Any]]


@dataclass
class Transfer:
    """A transfer, with the times at which it was first sent and acknowledged. Its id is its position in the ledger."""

    source: str
    target: str
    amount: int
    sent: float
    acknowledged: float = math.inf


class RoamingClient(Client):
    """A client that follows the cluster as nodes come and go."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.connections = self.rotate(cluster)

    @staticmethod
    def rotate(cluster: Cluster) -> Iterator[http.client.HTTPSConnection]:
        connections = {}
        for turn in itertools.count(random.randrange(100)):
            nodes = list(cluster.nodes)
            node = nodes[turn % len(nodes)]
            if node.name not in connections:
                connections[node.name] = cluster.connect(node)
            yield connections[node.name]

    def insist(self, method: str, path: str, body: object = None, key: str | None = None) -> Any:
        """Retries with little delay, so that a wait measures the cluster and not the client."""
        deadline = time.monotonic() + ANSWER_WITHIN_SECONDS
        while (response := self.request(method, path, body, key)) is None:
            if time.monotonic() > deadline:
                raise Failure(f"TIMEOUT: waited {ANSWER_WITHIN_SECONDS} s for {method} {path}")
            time.sleep(RETRY_SECONDS)
        return response


def account_path(account: str) -> str:
    return f"/v1/workers/Account/instances/{account}"


def differences(ledger: Sequence[Transfer], accounts: Accounts, began: float, ended: float) -> list[str]:
    """Compares the accounts with the ledger, as of some moment between the times `began` and `ended`."""
    found = []
    debits = collections.Counter((number, key) for key, state in accounts.items() for number in state["debits"])
    credits = collections.Counter((number, key) for key, state in accounts.items() for number in state["credits"])
    for number, transfer in enumerate(ledger):
        debited, credited = debits.pop((number, transfer.source), 0), credits.pop((number, transfer.target), 0)
        if debited != credited or not (transfer.acknowledged < began) <= debited <= (transfer.sent < ended):
            found.append(f"transfer {number} was debited {debited} times and credited {credited} times: {transfer}")
    found += [f"{key} has transfer {number}, which is not for it" for number, key in debits + credits]
    if found:
        return found
    for key, state in accounts.items():
        received, paid = (sum(ledger[number].amount for number in state[side]) for side in ("credits", "debits"))
        if state["balance"] != received - paid:
            found.append(f"{key} has a balance of {state['balance']} instead of {received - paid}")
        for source in {ledger[number].source for number in state["credits"]}:
            sent = [number for number in accounts[source]["debits"] if ledger[number].target == key]
            if sent != [number for number in state["credits"] if ledger[number].source == source]:
                found.append(f"{key} received the transfers of {source} out of order")
    return found


class Transfers:
    """Deploys the accounts, and sends about `rate` transfers per second from `start` until `stop`."""

    def __init__(self, cluster: Cluster, rate: float) -> None:
        self.cluster, self.rate = cluster, rate
        self.ledger: list[Transfer] = []
        self.errors: list[Exception] = []
        self.lock, self.stopping = threading.Lock(), threading.Event()
        self.threads = [threading.Thread(target=self.repeat, daemon=True) for _ in range(CLIENTS)]
        cluster.command("deploy", SCRIPT)
        client = RoamingClient(cluster)
        self.shards: dict[str, int] = {}
        for key in (f"account-{number}" for number in range(ACCOUNTS)):
            client.insist("POST", f"{account_path(key)}/messages?wait=turn", {"type": "open"}, f"open-{key}")
            self.shards[key] = client.insist("GET", account_path(key))["shard"]
        if len(set(self.shards.values())) != len(cluster.status()["shards"]):
            raise Failure(f"the accounts are only in the shards {set(self.shards.values())}")

    def start(self) -> None:
        for thread in self.threads:
            thread.start()

    def repeat(self) -> None:
        client = RoamingClient(self.cluster)
        try:
            while not self.stopping.wait(random.expovariate(self.rate / CLIENTS)):
                self.send(client)
        except Exception as error:
            self.errors.append(error)

    def send(self, client: Client) -> None:
        source = random.choice(list(self.shards))
        target = random.choice([key for key, shard in self.shards.items() if shard != self.shards[source]])
        transfer = Transfer(source, target, random.randint(1, 1000), time.monotonic())
        with self.lock:
            number = len(self.ledger)
            self.ledger.append(transfer)
        body = {"type": "transfer", "id": number, "to": target, "amount": transfer.amount}
        request = ("POST", f"{account_path(source)}/messages?wait=turn", body, f"transfer-{number}")
        client.insist(*request)
        transfer.acknowledged = time.monotonic()
        # Each of these goes to another node than the transfer did.
        if number % 4 == 0 and number not in client.insist("GET", account_path(source))["state"][0]["debits"]:
            raise Failure(f"a read of {source} lacks the acknowledged transfer {number}")
        if number % 4 == 1:
            client.insist(*request)

    def check(self) -> None:
        if self.errors:
            raise Failure(f"the transfers failed: {self.errors[0]!r}")

    def proceed(self, count: int = 50) -> None:
        """Waits until `count` more transfers have been sent, and they and all earlier ones are acknowledged."""
        goal = len(self.ledger) + count

        def is_done() -> bool:
            self.check()
            return len(self.ledger) >= goal and all(one.acknowledged < math.inf for one in self.ledger[:goal])

        until("more transfers", is_done)

    @contextlib.contextmanager
    def phase(self, title: str) -> Iterator[None]:
        """Prints the longest wait of the transfers that were sent during a block, or shortly after it."""
        first, start = len(self.ledger), time.monotonic()
        yield
        self.proceed()
        waits = [one.acknowledged - one.sent for one in self.ledger[first:] if one.acknowledged < math.inf]
        figures = f"{time.monotonic() - start:.0f} s, {len(waits)} transfers, longest wait {max(waits) * 1000:.0f} ms"
        print(f"{title}: {figures}", flush=True)

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.check()

    def verify(self, began: float = math.inf, ended: float = math.inf) -> int:
        """Checks the accounts once the credits have arrived, and returns the number of transfers in them.

        For a restored cluster, `began` and `ended` are the times of the backup.
        """
        client = RoamingClient(self.cluster)

        def read() -> Accounts:
            return {key: client.insist("GET", account_path(key))["state"][0] for key in self.shards}

        with contextlib.suppress(Failure):
            until("the ledger", lambda: not differences(self.ledger, read(), began, ended), 30)
        accounts = read()
        if found := differences(self.ledger, accounts, began, ended):
            raise Failure(f"the ledger has {len(found)} differences:\n  " + "\n  ".join(found[:20]))
        return sum(len(state["debits"]) for state in accounts.values())
