"""The guides to changing code that is running: deploys and resuming."""

import json
from typing import Any

from page import Page, covers


def start_empty_node(page: Page) -> None:
    """Unlike a node that watches scripts, this one deploys only when the test asks."""
    page.run(f"(cd {page.logs} && exec troupe dev) >{page.logs}/node 2>&1 & server=$!")
    page.wait_for(f"curl --silent --output /dev/null --write-out '%{{http_code}}' {page.url}/readyz", "200")


def state_of(page: Page, worker: str, key: str) -> Any:
    return page.get(f"/v1/workers/{worker}/instances/{key}")["state"][0]


def bank(*methods: str) -> str:
    """Returns a script whose actor answers the calls of `service("Bank")`."""
    return f'import {{ actor }} from "troupe";\nexport const Bank = actor(class {{ {" ".join(methods)} }});\n'


@covers("docs/guides/deploys.md")
def deploys(page: Page) -> None:
    page.write("troupe.project.json", json.dumps({"name": "shop", "entries": ["account.js", "order.js"]}))
    page.write("account.js", EURO_ACCOUNT)
    page.write("order.js", order_returning(1))
    start_empty_node(page)
    page.run("troupe deploy")
    page.run("troupe call Account/ann deposit 5")
    page.write("order.js", order_returning(2))
    page.run("troupe deploy")

    page.write("account.js", EURO_ACCOUNT.replace("euros", "cents"))
    assert "E-deploy-undecided" in page.run("troupe deploy 2>&1", status=1)
    page.write("account.js", page.take("export const Account"))
    page.run("troupe deploy")
    page.run("troupe call Account/ann deposit 200")
    assert state_of(page, "Account", "ann") == {"cents": 700}

    page.run_block("troupe rollback")
    assert state_of(page, "Account", "ann") == {"euros": 7}
    page.run("troupe start Order --key 7")
    assert json.loads(page.run("troupe result Order/7 --wait")) == 1
    check_upgrade(page)
    check_migration(page)
    check_rehearsal(page)


def check_upgrade(page: Page) -> None:
    page.stop_server()
    page.run("mkdir plans && cd plans")
    plan = page.take("export const Plan")
    page.write("plan.js", plan)
    page.write("bank.js", bank("charges = [];", "charge(customer, cents) { this.charges.push(cents); }"))
    page.run("troupe dev bank.js --clock skipping")
    page.run("troupe deploy plan.js")
    page.run("""troupe start Plan --key ann --input '"ann"'""")
    page.wait_for("troupe get Plan/ann", 'sleep("30d")')
    page.write("plan.js", plan.replace("900", "950"))
    page.run("troupe deploy plan.js")
    page.run(f"""curl --fail {page.url}/v1/dev/clock -d '{{ "advance": "31d" }}'""")
    page.wait_for("troupe get Bank/default", '"charges":[900,950]')


EURO_ACCOUNT = """
import { actor } from "troupe";

export const Account = actor(class {
  euros = 0;
  deposit(euros) { this.euros += euros; }
});
"""


def order_returning(value: int) -> str:
    return f'import {{ workflow }} from "troupe";\nexport const Order = workflow(async () => {value});\n'


PAYOUTS = """import { sleep, start, step, workflow } from "troupe";
export const Payout = workflow(async input => {
  const body = JSON.stringify({ amount: input.cents - (input.fee ?? 0) });
  await step("pay", () => fetch("https://bank.example/payout", { method: "POST", body }));
});
export const Order = workflow(async () => {
  await sleep("1d");
  await start(Payout, "7", { cents: 5000, fee: 500 });
});
"""


def check_rehearsal(page: Page) -> None:
    page.write("shop.ts", PAYOUTS)
    page.run("troupe deploy shop.ts")
    page.run("troupe start Order --key 7 --wait turn")
    page.write("shop.ts", PAYOUTS.replace("fee", "commission"))
    refusal = page.run("troupe deploy shop.ts 2>&1", status=1)
    for line in page.take("failed its rehearsal").splitlines():
        assert line.strip().removesuffix("…") in refusal, refusal


def check_migration(page: Page) -> None:
    page.stop_server()
    page.run("mkdir ../purchases && cd ../purchases")
    orders = page.take("// orders.js")
    page.write("orders.js", orders)
    page.write("bank.js", bank("charge(cents) {}", "screen() { this.screened = true; }"))
    page.run("troupe dev bank.js")
    page.run("troupe deploy orders.js")
    page.run("""troupe start Purchase --key 7 --input '{ "cents": 500 }'""")
    page.wait_for("troupe get Purchase/7", "orders.js:9")

    screen = 'await step("screen", () => service("Bank").screen());\n'
    page.write("orders.js", orders.replace("await step", screen + "await step"))
    page.run_block("--migrate --dry-run", status=1)

    wait = "await until(() => this.packed);\n"
    page.write("orders.js", orders.replace(wait, wait + screen))
    page.run("troupe deploy orders.js --migrate")
    page.run("troupe call Purchase/7 pack")
    page.run("troupe result Purchase/7 --wait")
    assert state_of(page, "Bank", "default") == {"screened": True}


@covers("docs/reference/migration-rules.md")
def migration_rules(page: Page) -> None:
    diffs = {name: page.take(excerpt) for name, (excerpt, _) in MIGRATIONS.items()}
    start_empty_node(page)
    page.write("bank.js", bank("charge() {}", "refund(id, reason) { this.reason = reason; }"))
    page.run("troupe deploy bank.js")
    deploy_sides(page, diffs, removed="+")
    page.run("troupe call Account/1 deposit 5")
    for name in ("Refund", "Variables", "Plans", "Stages"):
        page.run(f"troupe start {name} --key 1")
    page.wait_for("troupe get Refund/1", "until")
    deploy_sides(page, diffs, removed="-")

    page.run("troupe call Account/1 deposit 5")
    assert state_of(page, "Account", "1") == {"balance": 10, "deposits": 1}
    page.run("troupe cancel Refund/1")
    page.wait_for("troupe get Bank/default", "unpaid")
    assert finish(page, "Variables")["currency"] == "EUR"
    assert finish(page, "Plans") == {"cents": 1200, "seen": ["ann"]}
    assert finish(page, "Stages") == ["packed", "shipped"]


def deploy_sides(page: Page, diffs: dict[str, str], removed: str) -> None:
    """Deploys each diff without its added or its removed lines. The run of `Stages` cannot migrate."""
    for name, diff in diffs.items():
        side = "".join(line[1:] for line in diff.splitlines(keepends=True) if line[0] != removed)
        page.write(f"{name}.js", MIGRATION_IMPORTS + MIGRATIONS[name][1].replace("DIFF", side))
        page.run(f"troupe deploy {name}.js --migrate", status=int((name, removed) == ("Stages", "-")))


def finish(page: Page, name: str) -> Any:
    page.run(f"troupe call {name}/1 pay")
    return page.get(f"/v1/workers/{name}/instances/1/result?wait=60000")["result"]


def payable(name: str, statements: str) -> str:
    run = f"async run() {{\n{statements}\n}}"
    return f"export const {name} = workflow(class {{\npaid = false;\n{run}\npay() {{ this.paid = true; }}\n}});\n"


MIGRATION_IMPORTS = 'import { actor, saga, service, step, until, workflow } from "troupe";\n'
REFUND = 'const bank = service("Bank"), id = 7; await saga(async () => {\nDIFF});'
PLANS = 'const plan = PLANS.pro; seen.add("ann"); await until(() => this.paid); return { ...plan, seen: [...seen] };'
STAGES = "const log = []; for (const it of STAGES) if (log.push(it) === 1) await until(() => this.paid); return log;"

# For each worker, an excerpt of its diff, and the script around it.
MIGRATIONS = {
    "Account": ("deposits = 0", "export const Account = actor(class {\nDIFF});"),
    "Refund": ('"unpaid"', payable("Refund", REFUND)),
    "Variables": ("const placed", payable("Variables", "DIFF")),
    "Plans": ("const PLANS", "DIFF" + payable("Plans", PLANS)),
    "Stages": ("const STAGES", "DIFF" + payable("Stages", STAGES)),
}


@covers("docs/guides/resume.md")
def resume(page: Page) -> None:
    fixed = BROKEN_ORDER.replace("charge.receipt.id", "charge.id")
    page.write("order.ts", BROKEN_ORDER)
    page.write("order-fixed.ts", fixed)
    page.run_tests(page.take("order.resume(Fixed)"))

    page.write("bank.js", bank("charges = 0;", "charge(cents) { return { id: `ch_${++this.charges}` }; }"))
    page.run("troupe dev bank.js")
    page.run("troupe deploy order.ts")
    keys = ("7", "8", "9")
    for key in keys:
        page.run(f"""troupe start Order --key {key} --input '{{ "cents": 500 }}'""")
        page.wait_for(f"troupe get Order/{key}", "suspended")
    page.write("order.ts", fixed)
    assert "order.ts:9" in page.run_block("troupe problems")
    results = [json.loads(page.run(f"troupe result Order/{key} --wait")) for key in keys]
    assert results == ["ch_1", "ch_2", "ch_3"]
    assert state_of(page, "Bank", "default") == {"charges": 3}


# The page names the line of the bug.
BROKEN_ORDER = """import { service, step, workflow } from "troupe";

const bank = service("Bank");

export const Order = workflow(async (order: { cents: number }) => {
  const charge = await step("charge", () => {
    return bank.charge(order.cents);
  });
  return charge.receipt.id;
});
"""
