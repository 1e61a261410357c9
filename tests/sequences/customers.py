"""The customers of the shop. They tell the ledger what they ask for, and leave work waiting across each change."""

import itertools
import json
import random
from dataclasses import dataclass
from typing import Any

from application import Application, signature_of
from commits import PARAMETER_CHANGES, PAYMENT_CHANGES, Commit, Version, kinds_of
from dev_node import DevNode
from ledger import Finding, Ledger, subject

HOUR_MS = 3_600_000


@dataclass
class Caller:
    """A workflow, a message or a schedule that will call the account as one version of the source defines it."""

    version: Version
    # The kinds of commits that change the methods that it calls.
    depends_on: tuple[str, ...]
    # The text by which an operator recognises it among suspended runs and dead letters.
    marker: str
    # Whether a return to an earlier release has taken its method away. It may then stop, if it does so visibly.
    may_stop: bool = False

    def fits(self, version: Version) -> bool:
        undone = [it for it in self.version if it.kind in self.depends_on and it.kind not in kinds_of(version)]
        is_undone = not all(self.is_reversed(commit) for commit in undone)
        added = [it for it in version if it.kind in self.depends_on and it.kind not in kinds_of(self.version)]
        return not is_undone and (not added or self.is_known_to(version) and all(it.is_decided for it in added))

    def is_reversed(self, commit: Commit) -> bool:
        """Returns whether its calls must survive the rollback of a commit, which is so for a plain, declared rename."""
        is_plain = commit == Commit("rename-method") and kinds_of(self.version).isdisjoint(PARAMETER_CHANGES)
        return is_plain or commit == Commit("rename-scheduled")

    def is_known_to(self, version: Version) -> bool:
        """Returns whether the author of a version has seen its signature, and so has written a decision for it."""
        earlier = [signature_of(version[:length]) for length in range(len(version) + 1)]
        return "rename-method" not in self.depends_on or signature_of(self.version) in earlier


class Customers:
    """Ann's account is idle between requests, Bob's can be busy, and Cat closes hers."""

    def __init__(self, node: DevNode, namespace: str, application: Application, seed: int, log: list[str]) -> None:
        self.node = node
        self.namespace = namespace
        self.application = application
        self.log = log
        self.rng = random.Random(seed)
        self.does_everything = seed == 0
        self.ledger = node.ledger_server.ledger = Ledger()
        self.numbers = itertools.count(1)
        self.hour = 0
        self.callers: dict[str, Caller] = {}
        self.unshipped: list[str] = []
        # The hour and the customer of each delayed payment.
        self.delayed: dict[str, tuple[int, str]] = {}
        self.subscription: Caller | None = None
        self.subscribed_hour = 0
        self.has_plan = self.maybe(0.5)
        self.missed_newsletters: list[str] = []

    def maybe(self, probability: float) -> bool:
        return self.rng.random() < probability or self.does_everything

    def request(self, method: str, path: str, body: object = None, key: str | None = None) -> Any:
        return self.node.request(method, f"/v1/ns/{self.namespace}{path}", body, key)

    def send(self, instance: str, method: str, *arguments: object, hours: int = 0, key: str | None = None) -> None:
        delay = f" --delay {hours}h" if hours else ""
        self.log.append(f"  send {instance} {' '.join([method, *map(json.dumps, arguments)])}{delay}")
        query = f"?delay_ms={hours * HOUR_MS}" if hours else ""
        path = f"/workers/{instance.replace('/', '/instances/')}/messages{query}"
        self.request("POST", path, {"type": method, "args": arguments}, key)

    def start(self, worker: str, key: str, input: object) -> None:
        self.log.append(f"  start {worker}/{key} {json.dumps(input)}")
        self.request("POST", f"/workers/{worker}/instances", {"key": key, "config": input})

    def account(self, customer: str) -> str:
        return f"{self.application.account}/{customer}"

    def new_id(self, kind: str, depends_on: tuple[str, ...] = PAYMENT_CHANGES) -> str:
        id = f"{kind}-{next(self.numbers)}"
        self.callers[id] = Caller(self.application.version, depends_on, marker=id)
        return id

    def expect_payment(self, id: str, customer: str) -> None:
        self.ledger.expected[id] = {"customer": customer, "quantity": 2, "tip": 7}

    def send_payment(self, id: str, customer: str, hours: int = 0) -> None:
        signature = signature_of(self.application.version)
        self.send(self.account(customer), signature.method, *signature.arguments(id, 2, 7), hours=hours)

    def pay(self, id: str, customer: str) -> None:
        self.expect_payment(id, customer)
        self.send_payment(id, customer)

    def begin(self, needs_plan: bool) -> None:
        self.pay("first", "ann")
        self.ledger.expected["gift"] = {}
        self.send(self.account("ann"), "gift", "gift", key="gift")
        self.has_plan |= needs_plan
        if self.has_plan:
            self.expect_plan()
            self.start("Plan", "1", "plan")
        if self.application.has_newsletter:
            self.send("Newsletter/1", "subscribe")

    def expect_plan(self) -> None:
        self.ledger.expected[f"fee-plan-{self.hour}"] = {"name": "plan"}
        self.expect_payment(f"plan-{self.hour}", "ann")

    def leave_work(self) -> None:
        """Begins work that is unfinished at the next change."""
        if self.maybe(0.4):
            id = self.new_id("order", (*PAYMENT_CHANGES, "add-method"))
            customer = self.rng.choice(("ann", "bob"))
            self.ledger.expected[f"deposit-{id}"] = {}
            self.expect_payment(id, customer)
            self.start("Order", id, {"id": id, "customer": customer})
            self.unshipped.append(id)
        if self.maybe(0.25):
            id = self.new_id("delayed")
            hours = self.rng.choice((1, 2))
            customer = self.rng.choice(("ann", "dan"))
            self.delayed[id] = (self.hour + hours, customer)
            self.send_payment(id, customer, hours)
        if not self.subscription and self.maybe(0.4):
            self.send(self.account("ann" if self.ledger.held else self.rng.choice(("ann", "bob"))), "subscribe")
            method = self.application.scheduled_method
            self.subscription = Caller(self.application.version, ("rename-scheduled",), marker=method)
            self.subscribed_hour = self.hour
        if not self.ledger.held and self.maybe(0.35):
            id = self.new_id("busy", depends_on=())
            self.ledger.held.add(id)
            self.pay(id, "bob")
        if self.ledger.held and self.maybe(0.5):
            self.pay(self.new_id("queued"), "bob")
        self.node.advance(hours=0)

    def continue_work(self) -> None:
        """Uses a new release. Some work stays unfinished, and some releases are not used at all."""
        if self.maybe(0.7):
            self.pay(self.new_id("payment"), "ann")
        if self.maybe(0.3):
            self.repeat_requests()
        if self.application.has("self-deletion") and self.maybe(0.6):
            self.close_account()
        for id in [id for id in self.unshipped if self.maybe(0.5)]:
            self.ship(id)
        if self.maybe(0.6):
            if self.maybe(0.6):
                self.end_outage()
            self.pass_hour()

    def finish_work(self) -> None:
        self.end_outage()
        for id in list(self.unshipped):
            self.ship(id)
        self.repeat_requests()
        self.pass_hour()
        while self.delayed:
            self.pass_hour()
        for customer in sorted(self.ledger.totals):
            self.pay(self.new_id("payment"), customer)
        self.node.advance(hours=0)

    def repeat_requests(self) -> None:
        """A keyed step must recognise the first of these, and the idempotency key the second."""
        self.send_payment("first", "ann")
        self.send(self.account("ann"), "gift", "gift", key="gift")

    def close_account(self) -> None:
        id = self.new_id("payment")
        self.pay(id, "cat")
        self.node.advance(hours=0)
        self.ledger.close_account("cat")
        self.send(self.account("cat"), "close")
        self.send_payment(id, "cat")
        self.pay(self.new_id("reopening"), "cat")

    def ship(self, id: str) -> None:
        self.unshipped.remove(id)
        self.send(f"Order/{id}", "ship")

    def end_outage(self) -> None:
        self.log += [f"  the ledger stops answering {id} with 503" for id in self.ledger.held]
        self.ledger.held.clear()

    def pass_hour(self) -> None:
        self.log.append("  an hour passes")
        self.hour += 1
        for id, (hour, customer) in list(self.delayed.items()):
            if hour == self.hour:
                del self.delayed[id]
                self.expect_payment(id, customer)
        if self.has_plan:
            self.expect_plan()
        if self.subscription:
            id = f"bill-{self.hour - self.subscribed_hour}"
            self.ledger.expected[id] = {}
            self.callers[id] = self.subscription
        if self.application.has("add-worker"):
            self.ledger.expected["report"] = {}
        if self.application.has("remove-worker"):
            self.missed_newsletters.append(f"newsletter-{self.hour}")
        elif self.application.has_newsletter:
            self.ledger.expected[f"newsletter-{self.hour}"] = {}
        self.node.advance(hours=1)
        if "report" in self.ledger.expected:
            self.ledger.harms.append(Finding("lost work (report)", f"no report in hour {self.hour}"))

    def adopt(self, application: Application) -> None:
        """Makes a release the current one."""
        self.application = application
        self.ledger.price = application.price
        if not application.has("remove-worker"):
            self.ledger.expected.update({id: {} for id in self.missed_newsletters})
            self.missed_newsletters.clear()

    def live_callers(self) -> list[Caller]:
        waiting = [caller for id, caller in self.callers.items() if id not in self.ledger.booked]
        return [*waiting, self.subscription] if self.subscription else waiting

    def check_unfinished(self) -> list[Caller]:
        """Reports the work that is missing from the ledger, and returns the callers that were allowed to stop."""
        if not self.ledger.expected:
            return []
        letters = self.request("GET", "/dead-letters")["dead_letters"]
        runs = [run for run in self.request("GET", "/instances")["instances"] if "error" in run]
        shown = [letter["message"] for letter in letters] + [run["key"] for run in runs if run["status"] == "suspended"]
        problems = [f"dead letter {letter['message']}: {letter['cause']['message']}" for letter in letters]
        problems += [f"{run['name']}/{run['key']} is {run['status']}: {run['error']['message']}" for run in runs]
        stopped = []
        for id in self.ledger.expected:
            caller = self.callers.get(id)
            is_shown = json.dumps(caller.marker if caller else id) in json.dumps(shown)
            if caller and caller.may_stop and is_shown:
                stopped.append(caller)
            else:
                cause = f"{'stopped' if is_shown else 'missing'} work ({subject(id)})"
                self.ledger.harms.append(Finding(cause, "\n".join([f"{id} is not in the ledger", *problems])))
        return stopped
