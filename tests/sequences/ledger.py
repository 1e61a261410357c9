"""The oracle: an external ledger, which knows what the customers have asked for and what the current release charges.

It knows nothing of programs or migrations. Each payment states the fields of its actor, which must equal the sum of the
earlier payments.
"""

from collections import defaultdict
from dataclasses import asdict, dataclass
from typing import Any

Entry = dict[str, Any]


@dataclass(frozen=True)
class Finding:
    # Findings with the same cause form one group of the report.
    cause: str
    detail: str


@dataclass
class Totals:
    cents: int = 0
    payments: int = 0
    tips: int = 0
    last: str = ""
    currency: str = "EUR"


def subject(id: object) -> str:
    return str(id).partition("-")[0]


class Ledger:
    def __init__(self) -> None:
        self.price = 0
        self.harms: list[Finding] = []
        # The entries that are due, by id, with the values that they must have.
        self.expected: dict[str, Entry] = {}
        # The entries that fail with a transient error, which keeps their actor busy.
        self.held: set[str] = set()
        self.booked: list[str] = []
        self.totals: dict[str, Totals] = defaultdict(Totals)
        # The counter that a commit adds. It counts the payments under the releases that have it.
        self.visits: dict[str, int] = defaultdict(int)
        self.attempts: dict[str, Entry] = {}
        self.answered: set[str] = set()

    def receive(self, key: str, entry: Entry) -> bool:
        """Takes a request with its idempotency key, and returns whether it succeeds."""
        id = entry.get("id", "")
        if key not in self.attempts:
            self.attempts[key] = entry
            self.check(id, entry)
        elif self.attempts[key] != entry:
            self.report("a reused idempotency key", entry, self.attempts[key])
        if id in self.held:
            return False
        if key not in self.answered and not self.harms:
            self.answered.add(key)
            self.book(id, entry)
        return True

    def check(self, id: str, entry: Entry) -> None:
        if id not in self.expected:
            self.report("a repeated entry" if id in self.booked else "an entry that nobody asked for", entry, None)
        elif any(entry.get(name) != value for name, value in self.expected[id].items()):
            self.report("wrong arguments", entry, self.expected[id])
        elif entry.get("price") != self.price:
            self.report("the price of another release", entry, self.price)
        elif "customer" in entry:
            self.check_payment(entry)

    def check_payment(self, entry: Entry) -> None:
        amount = entry["quantity"] * self.price + entry["tip"]
        totals = asdict(self.totals[entry["customer"]])
        visits = self.visits[entry["customer"]]
        age = entry.get("age", 0)
        if entry.get("amount") != amount:
            self.report("a wrong amount", entry, amount)
        elif entry.get("state") != totals:
            self.report("lost or stale state", entry, totals)
        elif entry.get("visits", visits) != visits:
            self.report("a wrong value in an added field", entry, visits)
        elif not isinstance(age, int) or not 0 <= age < 24 * 3600 * 1000:
            self.report("a wrong date in an added field", entry, "a time within the sequence")
        elif sum(attempt.get("id") == entry["id"] for attempt in self.attempts.values()) > 1:
            self.report("a retry with another idempotency key", entry, None)

    def book(self, id: str, entry: Entry) -> None:
        del self.expected[id]
        self.booked.append(id)
        if customer := entry.get("customer"):
            totals = self.totals[customer]
            totals.cents += entry["amount"]
            totals.payments += 1
            totals.tips += entry["tip"]
            totals.last = id
            self.visits[customer] += "visits" in entry

    def close_account(self, customer: str) -> None:
        self.totals.pop(customer, None)
        self.visits.pop(customer, None)

    def report(self, cause: str, entry: Entry, expected: object) -> None:
        self.harms.append(Finding(f"{cause} ({subject(entry.get('id'))})", f"got {entry}, expected {expected}"))
