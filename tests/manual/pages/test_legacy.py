"""The pages on editions 1 and 2. The tests of a page are in the fixture with its name."""

import json

from page import covers
from shell import contains
from testbed import ROOT, tool

FIXTURES = ROOT / "tests/manual/pages/fixtures/legacy"
STUBS = "".join(
    f'const {name.lower()} = remote("{name}", {{ timeout: "10s" }});\n'
    for name in ("Hotel", "Airline", "Mail", "Bank", "Refunds")
)


def select_edition(page, edition):
    page.write("troupe.project.json", json.dumps({"edition": edition}))


def worker(name, statements):
    variables = 'const id = "7", cents = 100, order = { id };'
    return f"export const {name} = act(async () => {{\n{variables}\n{statements}}});\n"


def whole_workers(page):
    """Takes the remaining blocks that export a worker."""
    return "".join(page.take(block) for block in page.blocks if "export const" in block.text and block in page.unused)


def start_empty_node(page):
    """Unlike a watched file, a script that the test deploys itself is not deployed again when it changes."""
    page.write("idle.js", "export const Idle = act(async () => {});\n")
    page.run("troupe dev idle.js")


def run_fixture(page, script):
    name = page.path.removeprefix("docs/legacy/").removesuffix(".md")
    page.write("workers.ts", script)
    page.write("mocks.js", (FIXTURES / "mocks.js").read_text())
    page.run_tests((FIXTURES / f"{name}.js").read_text(), f"{name}.test.js")


@covers("docs/legacy/steps.md", "docs/legacy/tools.md")
def complete_scripts(page):
    run_fixture(page, whole_workers(page))


@covers("docs/legacy/act-services.md")
def services(page):
    select_edition(page, 2)
    charge = worker("Charge", f'await sleep(Math.random() * 1e6);\n{page.take("charge ${order.id}")}')
    run_fixture(page, whole_workers(page) + charge)


@covers("docs/legacy/edition-1.md")
def edition_1(page):
    select_edition(page, 1)
    script = STUBS
    keys = page.take("All attempts have the same key").split("\n\n")
    reservations = page.take("reserves once").split("\n\n")
    names = ("Retry", "Catch", "Poll", "Attempt", "Explicit", "ReserveOnce", "ReserveTwice")
    assert len(names) == len(keys + reservations)
    for name, statements in zip(names, keys + reservations):
        script += worker(name, statements)
    excerpts = {"Tips": "first tip", "Time": "const at", "Covered": "not covered", "Wrong": "wrong:", "Offer": "offer"}
    for name, excerpt in excerpts.items():
        script += worker(name, page.take(excerpt))
    run_fixture(page, script + SLOW_STOCK)


SLOW_STOCK = """
export const Stock = act(async () => {
  const stock = state({ reserved: 0 });
  for (;;) {
    const request = await receive();
    stock.reserved += request.reserve;
    await sleep("15s");
    reply(request, true);
  }
}, { daemon: true });
"""


@covers("docs/legacy/act-workflows.md")
def workflows(page):
    select_edition(page, 2)
    page.write("trip.js", page.take("export const Trip"))
    page.write("typed.ts", page.take("type Event").replace("Order", "TypedOrder"))
    run_fixture(page, whole_workers(page) + worker("Fulfil", page.take("await attempt(")))
    check_types(page)
    check_unresolved_side_effects(page)


def check_types(page):
    page.write("services.d.ts", page.take("declare const LedgerService"))
    page.write("ledger.ts", LEDGER)
    page.run("troupe types > troupe.d.ts")
    flags = "--noEmit --strict --skipLibCheck --target es2022 --lib esnext --moduleDetection force"
    page.run(f"{tool('typescript.sh')} {flags} troupe.d.ts services.d.ts typed.ts ledger.ts")


LEDGER = """
export const Transfer = act(async () => {
  // @ts-expect-error
  send(LedgerService, { type: "EXECUTE_TRANSFER", amount: "5" });
  const { entry } = await call(LedgerService, { type: "EXECUTE_TRANSFER", amount: 5 });
  return entry.toFixed();
});
"""


def check_unresolved_side_effects(page):
    """Cancels a trip whose hotel refuses the undo, while its flight is being booked."""
    page.write("trip.js", UNRESOLVED_TRIP)
    page.run("troupe dev trip.js")
    page.run("troupe start Trip --key 7")
    page.wait_for("troupe get Trip/7", "Flight")
    page.run("troupe cancel Trip/7")
    page.wait_for("troupe get Trip/7", "cancelled")
    report = page.run("troupe get Trip/7")
    for line in page.take("undo failed at").splitlines():
        assert contains(report, line), report


# The page shows the lines 2 and 3.
UNRESOLVED_TRIP = """\
export const Trip = act(() => saga(() => sequence(() => [
  compensate(noop(), call(Hotel, { type: "cancel" })),
  compensate(call(Flight, { book: 7 }), call(Flight, { cancel: 7 })),
])));
export const Hotel = act(class { cancel() { throw new Error("the hotel refuses"); } });
"""


@covers("docs/legacy/act-options.md")
def options(page):
    page.write("order.js", '"use edition 2";\nexport const Order = act(async (self, { config }) => config.cents);\n')
    page.run("troupe dev order.js")
    first = json.loads(page.run_block("if_exists=attach"))
    assert page.get("/v1/workers/Order/instances/17/result?wait=60000")["result"] == 500
    second = json.loads(page.run_block("if_exists=attach"))
    assert (first["created"], second["created"], second["run"]) == (True, False, first["run"])


@covers("docs/legacy/act-migration.md")
def migration(page):
    """A named call migrates although its message has changed, but not if its name has."""
    select_edition(page, 2)
    call = page.take('as: "charge"')
    page.write("order.js", worker("Order", call))
    start_empty_node(page)
    page.run("troupe deploy order.js && troupe start Order --key 1")
    page.wait_for("troupe get Order/1", "Bank")
    changed = call.replace('op: "charge", cents', "debit: cents")
    page.write("order.js", worker("Order", changed.replace('as: "charge"', 'as: "debit"')))
    assert "cannot migrate" in page.run("troupe deploy order.js --migrate --dry-run --accept requests", status=1)
    page.write("order.js", worker("Order", changed))
    assert "migrated 1 running instance" in page.run("troupe deploy order.js --migrate --accept requests")


@covers("docs/legacy/async.md")
def async_workers(page):
    select_edition(page, 2)
    run_fixture(page, STUBS + whole_workers(page) + worker("Booking", page.take("runs second")))

    diffs = {name: page.take(excerpt) for name, (excerpt, _) in MIGRATIONS.items()}
    start_empty_node(page)
    deploy_sides(page, diffs, removed="+")
    page.run("troupe call Account/1 deposit 5")
    for name in ("Refund", "Variables", "Plans", "Stages"):
        page.run(f"troupe start {name} --key 1")
    page.wait_for("troupe get Bank/default", "charge")
    deploy_sides(page, diffs, removed="-")

    page.run("troupe call Account/1 deposit 5")
    assert page.get("/v1/workers/Account/instances/1")["state"] == [{"balance": 10, "deposits": 1}]
    page.run("troupe cancel Refund/1")
    page.wait_for("troupe get Bank/default", "unpaid")
    assert finish(page, "Variables")["currency"] == "EUR"
    assert finish(page, "Plans") == {"cents": 1200, "seen": ["ann"]}
    assert finish(page, "Stages") == ["packed", "shipped"]


def deploy_sides(page, diffs, removed):
    """Deploys each diff without its added or its removed lines. The run of `Stages` cannot migrate."""
    for name, diff in diffs.items():
        side = "".join(line[1:] for line in diff.splitlines(keepends=True) if line[0] != removed)
        page.write(f"{name}.js", MIGRATIONS[name][1].replace("DIFF", side))
        page.run(f"troupe deploy {name}.js --migrate")


def finish(page, name):
    page.run(f"""troupe send {name}/1 '{{"type":"paid"}}'""")
    return page.get(f"/v1/workers/{name}/instances/1/result?wait=60000")["result"]


BANK = """
export const Bank = act(async () => {
  const requests = state([]);
  for (;;) { const request = await receive(); requests.push(request); reply(request, true); }
}, { daemon: true });
"""

PLANS = 'const plan = PLANS.pro; seen.add("ann"); await receive(); return { ...plan, seen: [...seen] };'
STAGES = "const log = []; for (const stage of STAGES) if (log.push(stage) === 1) await receive(); return log;"

# For each worker, an excerpt of its diff, and the script around it.
MIGRATIONS = {
    "Account": ("deposits = 0", "export const Account = act(class {\nDIFF});"),
    "Refund": ('"unpaid"', worker("Refund", "await saga(async undo => {\nDIFF});") + BANK),
    "Variables": ("const placed", worker("Variables", "DIFF")),
    "Plans": ("const PLANS", "DIFF" + worker("Plans", PLANS)),
    "Stages": ("const STAGES", "DIFF" + worker("Stages", STAGES)),
}
