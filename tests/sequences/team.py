"""The team that applies one sequence of changes to the running shop, and reacts to the exit code of each command."""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from application import Application
from commits import FAMILY_SEEDS, PAYMENT_CHANGES, Commit, Version, kinds_of, parse_commits
from customers import Caller, Customers
from dev_node import DevNode, RequestError
from ledger import Finding, subject


@dataclass
class Outcome:
    log: list[str] = field(default_factory=list)
    # The source of each deploy and rollback.
    sources: list[dict[str, str]] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)
    # Only the first harm is kept, because it causes the later ones.
    harm: Finding | None = None
    needless_refusals: list[Finding] = field(default_factory=list)


def generalise(message: str) -> str:
    """Removes the keys and numbers from a message, so that it identifies a cause."""
    return re.sub(r"\d+", "N", re.sub(r" \(.*?\)", "", " ".join(message.split())))[:200]


class Team:
    def __init__(self, node: DevNode, seed: int, changes: Sequence[str]) -> None:
        self.changes = changes
        self.outcome = Outcome()
        application = Application(
            version=(),
            ledger_url=node.ledger_server.url,
            always_reprices=seed // FAMILY_SEEDS % 7 != 6,
            has_newsletter=any("remove-worker" in change for change in changes),
        )
        self.customers = Customers(node, f"seed-{seed}", application, seed, self.outcome.log)
        self.ledger = self.customers.ledger
        self.head: Version = ()
        # The last is deployed, and each rollback removes one.
        self.releases: list[Version] = []
        self.deployed_sources: list[dict[str, str]] = []
        self.has_stranded_actors = False

    def run(self) -> Outcome:
        try:
            self.apply_changes()
            if not self.ledger.harms and not self.has_stranded_actors:
                self.customers.finish_work()
                self.recover(self.customers.check_unfinished())
            self.clean_up()
        except RequestError as error:
            self.ledger.harms.append(Finding(f"a failed request ({error.code})", str(error)))
        self.outcome.harm = next(iter(self.ledger.harms), None)
        self.outcome.counts["ledger entries"] = len(self.ledger.booked)
        return self.outcome

    def apply_changes(self) -> None:
        self.outcome.log.append("deploy the first release")
        self.execute((), is_rollback=False)
        self.customers.begin(needs_plan=any("variable" in change for change in self.changes))
        for index, change in enumerate(self.changes):
            if change == "reset":
                self.head = self.releases[-1]
                continue
            if index > 0:
                self.customers.continue_work()
            self.customers.leave_work()
            if self.ledger.harms or not self.apply(change):
                self.outcome.counts["sequences that end early"] += 1
                return

    def apply(self, change: str) -> bool:
        """Returns whether the change has taken effect, which the later ones presuppose."""
        if change == "rollback":
            return self.attempt(change, self.releases[-2], is_rollback=True)
        if change == "revert":
            self.head = self.head[:-1]
        elif change != "redeploy":
            self.head += parse_commits(change)
        deployed = self.releases[-1]
        if self.source(self.head).files() == self.source(deployed).files():
            return False
        if self.attempt(change, self.head):
            return True
        decided = tuple(it if it.is_decided or it in deployed else Commit(it.kind) for it in self.head)
        if decided == self.head or self.has_stranded_actors:
            return False
        self.head = decided
        return self.attempt("add the decision", decided)

    def attempt(self, title: str, target: Version, is_rollback: bool = False) -> bool:
        """Runs a command, judges a refusal, and returns whether the exit code is 0."""
        before = self.releases[-1]
        was_stranded = self.has_stranded_actors
        is_harmless = self.is_harmless(target, is_rollback)
        category = f"{'harmless' if is_harmless else 'risky'} {'returns' if self.is_return(target) else 'commits'}"
        self.outcome.counts[category] += 1
        self.outcome.counts["changes beside a busy actor"] += bool(self.ledger.held)
        self.outcome.log.append(f"{title}: [{' '.join(map(str, target))}], price {self.source(target).price}")
        try:
            refusal = "; ".join(f"{it['name']} stays: {it['why']}" for it in self.execute(target, is_rollback))
        except RequestError as error:
            if error.code != "E-deploy-undecided":
                raise
            refusal = str(error)
        if not refusal:
            return True
        self.outcome.log.append(f"  exit code 1: {refusal}")
        self.outcome.counts[f"{category} refused"] += 1
        if is_harmless:
            self.outcome.needless_refusals.append(Finding(generalise(refusal), refusal))
        if self.has_stranded_actors and not was_stranded:
            self.attempt("deploy the previous release again", before)
            self.outcome.counts["sequences that end with stranded actors"] += self.has_stranded_actors
        return False

    def source(self, version: Version) -> Application:
        return replace(self.customers.application, version=version)

    def is_return(self, target: Version) -> bool:
        return self.source(target).files() in self.deployed_sources

    def is_harmless(self, target: Version, is_rollback: bool) -> bool:
        """Returns whether the source has everything that is needed to carry out its author's intent."""
        deployed = self.releases[-1]
        if any(commit.omission == "no-revert" and commit not in target for commit in deployed):
            return False
        # The instances of an actor that a rollback undeploys keep the reverted code.
        if is_rollback and "remove-worker" in kinds_of(target) - kinds_of(deployed):
            return False
        undecided = {commit.kind for commit in target if not commit.is_decided} - kinds_of(deployed)
        if undecided - {*PAYMENT_CHANGES, "rename-scheduled"}:
            return False
        broken = [caller for caller in self.customers.live_callers() if not caller.fits(target)]
        return self.is_return(target) or not any(caller.fits(deployed) for caller in broken)

    def execute(self, target: Version, is_rollback: bool) -> list[Any]:
        """Sends the request of `troupe rollback` or `troupe deploy --prune`, and returns the stranded actors."""
        application = self.source(target)
        files = application.files()
        self.outcome.sources.append(files)
        programs_before = self.programs_of_orders() if is_rollback else {}
        # The ledger waits for the response, which tells it the release against which to check an entry.
        with self.customers.node.ledger_server.lock:
            if is_rollback:
                response = self.customers.request("POST", "/releases/rollback", {"project": "shop"})
            else:
                response = self.customers.request("POST", "/programs", deploy_request(application))
            self.customers.adopt(application)
        if programs_before:
            # An order that the rollback has migrated makes the calls of the restored release.
            for key, _ in self.programs_of_orders().items() - programs_before.items():
                self.customers.callers[key].version = target
        if self.is_return(target):
            for caller in self.customers.live_callers():
                caller.may_stop |= not caller.fits(target)
        if is_rollback:
            self.releases.pop()
        else:
            self.releases.append(target)
        self.deployed_sources.append(files)
        self.outcome.log += [f"  warning: {warning}" for warning in response.get("warnings", [])]
        stranded: list[Any] = response.get("stranded", [])
        self.has_stranded_actors = bool(stranded)
        return stranded

    def programs_of_orders(self) -> dict[str, str]:
        runs = self.customers.request("GET", "/instances")["instances"]
        return {run["key"]: run["program"] for run in runs if run["name"] == "Order"}

    def resume(self, order: str) -> None:
        """Follows the hint of `troupe resume` if the order cannot migrate."""
        self.outcome.log.append(f"  resume Order/{order}")
        path = f"/workers/Order/instances/{order}/resume"
        try:
            self.customers.request("POST", path)
        except RequestError as error:
            if error.code != "E-not-resumed":
                raise
            self.outcome.counts["resumes with --keep-program"] += 1
            self.customers.request("POST", f"{path}?keep_program=true")

    def recover(self, stopped: list[Caller]) -> None:
        """Deploys the release of a stopped caller again. Its work must then finish."""
        if not stopped or self.ledger.harms:
            return
        self.outcome.counts["sequences with stopped callers"] += 1
        if not stopped[0].fits(self.releases[-1]) and not self.attempt("restore the method", stopped[0].version):
            return
        for caller in stopped:
            caller.may_stop = not caller.fits(self.releases[-1])
            if subject(caller.marker) == "order" and not caller.may_stop:
                self.resume(caller.marker)
        self.outcome.log.append("  retry the dead letters")
        self.customers.request("POST", "/dead-letters/retry", {"since_ms": 0})
        self.customers.node.advance(hours=0)
        self.customers.check_unfinished()

    def clean_up(self) -> None:
        """Ends all timers, because the next sequence shares the clock and the ledger's server."""
        if self.customers.application.has("add-worker"):
            self.customers.request("DELETE", "/programs/Report")
        for run in self.customers.request("GET", "/instances")["instances"]:
            if "ended_ms" not in run:
                self.customers.request("DELETE", f"/workers/{run['name']}/instances/{run['key']}")


def deploy_request(application: Application) -> dict[str, object]:
    files = [{"name": name, "source": source} for name, source in application.files().items()]
    return {
        "files": [file for file in files if file["name"] in application.entries],
        "modules": [file for file in files if file["name"] not in application.entries],
        "whole_project": True,
        "prune": True,
    }
