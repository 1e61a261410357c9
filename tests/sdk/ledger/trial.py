"""Runs the parts of a scenario concurrently, with one fault in the middle of them all, and keeps their ledger."""

import json
import threading
import time
import traceback
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar

from testbed import Failure

from sdk.nginx import Nginx
from sdk.stage import Event, Stage, check, check_equal

T = TypeVar("T")
A = TypeVar("A")
Entry = dict[str, Any]
WAIT_SECONDS = 120


@dataclass
class Ledger:
    """What the driver has requested, and the bookings that the callers were told of. It never reads from Troupe."""

    cents: dict[str, int] = field(default_factory=dict)
    bookings: dict[str, str] = field(default_factory=dict)
    wallets: defaultdict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    lock: threading.Lock = field(default_factory=threading.Lock)

    def entry(self, owner: str) -> Entry:
        """Returns a new entry that the bank must book. No two have the same amount."""
        with self.lock:
            cents = len(self.cents) + 1
            self.cents[f"{owner}#{cents}"] = cents
        return {"id": f"{owner}#{cents}", "cents": cents}

    def credit(self, wallet: str, entry: Entry) -> int:
        """Returns the new balance of the wallet."""
        self.wallets[wallet].append(entry["id"])
        return sum(self.cents[each] for each in self.wallets[wallet])

    def check_reply(self, wallet: str, entry: Entry, reply: Any) -> None:
        booking = self.bookings[entry["id"]] = reply.get("booking")
        expected = {"wallet": wallet, "id": entry["id"], "booking": booking}
        check_equal(reply, {**expected, "balance": self.credit(wallet, entry)}, f"the reply to {entry['id']}")

    def check_result(self, entry: Entry, result: Any) -> None:
        self.bookings[entry["id"]] = result.get("booking")
        check_equal(result.get("id"), entry["id"], "the entry in the result")


@dataclass(frozen=True)
class Fault:
    """A fault, and how long the gate stays closed after it."""

    inject: Callable[[], None]
    hold_seconds: float


class Trial:
    """One run of a scenario. The bank answers `clear` only after the fault, once the gate file exists."""

    def __init__(self, stage: Stage, timeout: int | None) -> None:
        self.stage, self.proxy, self.ledger = stage, Nginx(stage, timeout), Ledger()
        self.gate_file = self.proxy.directory / "gate"
        self.variables = {**self.proxy.variables, "GATE_FILE": str(self.gate_file)}
        self._fault = threading.Event()
        self._arrived: set[threading.Thread] = set()

    def key(self, name: str) -> str:
        return f"{self.stage.key}-{name}"

    def wait(self, what: str, condition: Callable[[], T | None]) -> T:
        return self.stage.wait(what, condition, WAIT_SECONDS)

    def events(self, name: str) -> list[Event]:
        return [event for program in list(self.stage.programs) for event in program.events(name)]

    def is_booked(self, entry: Entry) -> bool:
        return any(event["id"] == entry["id"] for event in self.events("booking"))

    def ready(self) -> None:
        """Declares that the calling part has reached the point at which the fault must occur."""
        self._arrived.add(threading.current_thread())

    def midway(self) -> None:
        """Like `ready`, but returns only after the fault."""
        self.ready()
        self._fault.wait()

    def is_after_fault(self) -> bool:
        return self._fault.is_set()

    def await_gate(self) -> None:
        self.wait("the gate to open", self.gate_file.exists)

    def run(self, parts: Sequence[Callable[[Trial, A], None]], argument: A, fault: Fault | None = None) -> None:
        """Reports every part that fails, not only the first."""
        problems: list[str] = []

        def perform(part: Callable[[Trial, A], None]) -> None:
            try:
                part(self, argument)
            except Exception as error:
                problems.append(f"{part.__name__}: {error if isinstance(error, Failure) else traceback.format_exc()}")
            self.ready()

        threads = [threading.Thread(target=perform, args=[part], name=part.__name__, daemon=True) for part in parts]
        for thread in threads:
            thread.start()
        for thread in threads:
            self.wait(f"{thread.name} to be midway", partial(self._arrived.__contains__, thread))
        # The proxy now cuts every request that is open and idle.
        time.sleep((self.proxy.timeout or 0) * 1.25)
        if fault:
            fault.inject()
        self._fault.set()
        time.sleep(fault.hold_seconds if fault else 0)
        self.gate_file.touch()
        for thread in threads:
            thread.join()
        check(not problems, "\n".join([self.stage.key, *problems]))

    def audit(self) -> None:
        """Compares the ledger with the bank's journal and with the wallets."""
        journal = {(event["id"], event["cents"], event["key"]) for event in self.events("booking")}
        # A handler can run twice, but only with the same key.
        booked = sorted((entry, cents) for entry, cents, _ in journal)
        check_equal(set(booked) ^ set(self.ledger.cents.items()), set(), "entries in only the ledger or the journal")
        check_equal(len(booked), len(self.ledger.cents), "pairs of entry and key")
        keys = {entry: key for entry, _, key in journal}
        check_equal(len(set(keys.values())), len(keys), "distinct keys")
        check_equal(self.ledger.bookings.items() - keys.items(), set(), "bookings that the bank did not make")
        for wallet, ids in self.ledger.wallets.items():
            view = json.loads(self.stage.deployment.command("get", f"Wallet/{wallet}", "--output", "json"))
            expected = {"cents": sum(self.ledger.cents[each] for each in ids), "ids": ids}
            check_equal(view["state"], [expected], f"the state of {wallet}")
