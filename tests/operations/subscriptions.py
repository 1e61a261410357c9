#!/usr/bin/env python3
"""Deploys twenty routine commits of a subscription application with plain `troupe deploy`, while it bills.

An actor with a schedule and a workflow with a loop charge through the unmodified `stripe` package, which one commit
upgrades, against a mock with faults. Every period must be charged once, and every instance must end on the last commit.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import json
import shutil
from pathlib import Path
from typing import Any

from steps import settle
from stripe_mock import StripeMock
from testbed import HOST, Cluster, Failure, Testbed, main, tool, until
from transfers import RoamingClient

SCRIPT = Path(__file__).with_name("subscriptions.js")
CENTS, PERIODS_MAX = 900, 10_000
UPGRADE = "upgrade stripe"

# The message of each commit, and the replacements that it makes in the script.
COMMITS: list[tuple[str, dict[str, str]]] = [
    ("add a comment", {"function payment": "// The parameters of a charge.\nfunction payment"}),
    ("log a bill", {"this.periods++;": 'this.periods++;\n    console.log("billed");'}),
    ("log a renewal", {"await upgrade();": 'await upgrade();\n      console.log("renewing", period);'}),
    ("add a description", {'currency: "eur"': 'currency: "eur", description: "Plan"'}),
    ("add a field", {"  periods = 0;": '  periods = 0;\n  plan = "basic";'}),
    ("add a method", {"  billed()": "  change(plan) { this.plan = plan; }\n\n  billed()"}),
    ("add a getter", {"  billed()": "  get total() { return this.periods * this.cents; }\n\n  billed()"}),
    ("rename a function", {"payment(": "chargeFor("}),
    ("add a timeout", {"{ key: this.periods }": '{ key: this.periods, timeout: "1m" }'}),
    ("change the retries", {"{ repeat: true }": '{ repeat: true, retry: { most: "2s" } }'}),
    (UPGRADE, {}),
    ("add a step", {"      period++;": '      await step("audit", () => period, { repeat: true });\n      period++;'}),
    ("rename a step", {'step("renew"': 'step("renewal"'}),
    (
        "rename a keyed step",
        {'step("charge"': 'step("invoice"', "key: this.periods,": 'key: this.periods, formerly: "charge",'},
    ),
    (
        "rename a field",
        {
            "this.cents": "this.price",
            "  cents = 0": "  price = 0",
            "transient:": 'formerly: { price: "cents" }, transient:',
        },
    ),
    ("extract a constant", {'"6s"': "PERIOD", "const stripe =": 'const PERIOD = "6s";\nconst stripe ='}),
    ("add labels", {"transient:": "labels: state => ({ plan: state.plan }), transient:"}),
    (
        "keep the last charge",
        {
            'await step("invoice"': 'const charge = await step("invoice"',
            "this.periods++;": "this.periods++;\n    this.last = charge.id;",
        },
    ),
    (
        "add a worker",
        {"export const Membership": "export const Report = workflow(() => 1);\n\nexport const Membership"},
    ),
    ("change the description", {'"Plan"': '"Monthly plan"'}),
]


class Application:
    """The cluster, its client and the payment server."""

    def __init__(self, testbed: Testbed, troupe: Path, customers: int) -> None:
        self.project, self.source = testbed.directory / "billing", SCRIPT.read_text()
        self.install("stripe-previous")
        self.stripe = StripeMock()
        manifest = {"variables": {"MOCK_PORT": str(self.stripe.server_port)}}
        (self.project / "troupe.project.json").write_text(json.dumps(manifest))
        self.cluster = Cluster(testbed, troupe, {"http_allow": [f"{HOST}:{self.stripe.server_port}"]}, {})
        self.client = RoamingClient(self.cluster)
        self.actors, self.loops = range(customers), range(customers, 2 * customers)
        settle(self.cluster, 1)

    def install(self, name: str) -> None:
        target = self.project / "node_modules/stripe"
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(tool("stripe.sh").parents[3] / name / "node_modules/stripe", target)

    def commit(self, replacements: dict[str, str]) -> None:
        for old, new in replacements.items():
            if old not in self.source:
                raise Failure(f"the script does not contain {old}")
            self.source = self.source.replace(old, new)
        (self.project / SCRIPT.name).write_text(self.source)
        self.cluster.command("deploy", self.project / SCRIPT.name)

    def path(self, customer: int) -> str:
        return f"/v1/workers/{'Subscription' if customer in self.actors else 'Membership'}/instances/{customer}"

    def view(self, customer: int) -> Any:
        return self.client.insist("GET", self.path(customer))

    def send(self, customer: int, method: str, *args: object) -> None:
        message = {"type": method, "args": args}
        self.client.insist("POST", f"{self.path(customer)}/messages", message, f"{method}-{customer}")

    def await_charge(self) -> None:
        count = len(self.stripe.ledger())
        until("another charge", lambda: len(self.stripe.ledger()) > count)

    def periods_billed(self, customer: int) -> int:
        if customer in self.actors:
            return int(self.cluster.command("call", f"Subscription/{customer}", "billed"))
        until(f"{customer} to end", lambda: self.view(customer)["status"] == "completed")
        return int(self.view(customer)["result"])


def test(testbed: Testbed, options: argparse.Namespace) -> None:
    app = Application(testbed, options.troupe, options.customers)
    customers = [*app.actors, *app.loops]
    app.commit({})
    for customer in app.actors:
        app.send(customer, "subscribe", CENTS)
    for customer in app.loops:
        app.cluster.command("start", "Membership", "--key", str(customer), "--input", str(CENTS))
    for message, replacements in COMMITS:
        app.await_charge()
        print(message, flush=True)
        if message == UPGRADE:
            app.install("stripe")
        app.commit(replacements)

    app.cluster.command("start", "Report", "--key", "1")
    latest = app.client.insist("GET", "/v1/workers/Report/instances/1")["program"]
    for customer in customers:
        until(f"{app.path(customer)} to run the last commit", lambda it=customer: app.view(it)["program"] == latest)  # type: ignore[misc]
        app.send(customer, "cancel")
    billed = [
        customer * PERIODS_MAX + period for customer in customers for period in range(app.periods_billed(customer))
    ]
    charged = sorted(charge.order for charge in app.stripe.ledger() if charge.cents == CENTS)
    if charged != billed or len(charged) != len(app.stripe.ledger()) or app.stripe.violations:
        raise Failure(f"billed {billed}, but charged {charged}; {app.stripe.violations}")
    if problems := app.client.insist("GET", "/v1/problems")["problems"]:
        raise Failure(f"problems remain: {problems}")
    print(f"each of {len(billed)} periods was charged exactly once, through {len(COMMITS)} deploys")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary, preferably a release build")
    parser.add_argument("--customers", type=int, default=20, help="the number of each kind (default 20)")
    arguments = parser.parse_args()
    main(lambda testbed: test(testbed, arguments))
