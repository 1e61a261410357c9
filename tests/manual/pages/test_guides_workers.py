"""The guides to writing workers: workflows, actors, command trees, schedules and reactive functions."""

import json
import re
import shutil
from datetime import date
from pathlib import Path

from page import Page, covers
from shell import contains
from testbed import ROOT, tool


@covers("docs/guides/workflows.md")
def workflows(page: Page) -> None:
    for name in ("Approval", "Cart", "Shipment", "Basket"):
        page.write(f"{name.lower()}.js", page.take(f"export const {name}"))
    page.run_tests(WORKFLOW_TESTS)


WORKFLOW_TESTS = """
import { Approval } from "./approval.js";
import { Basket } from "./basket.js";
import { Cart } from "./cart.js";
import { Shipment } from "./shipment.js";

async function remindedApproval() {
  const reminders = [];
  const approval = new Approval({ input: { approver: "ann" } });
  await approval.answer("Mail", { send: to => void reminders.push(to) });
  return { approval, reminders };
}

test("a decision ends the reminders", async () => {
  const { approval, reminders } = await remindedApproval();
  await approval.advance("36h");
  await approval.remote.decide("approved");
  expect([approval.result, reminders]).toEqual(["approved", ["ann", "ann"]]);
});

test("an approval expires after seven reminders", async () => {
  const { approval, reminders } = await remindedApproval();
  await approval.advance("8d");
  expect([approval.result, reminders.length]).toEqual(["expired", 7]);
});

test("each item postpones the deletion of a cart", async () => {
  const cart = new Cart();
  await cart.remote.add("tea");
  await cart.advance("20d");
  await cart.remote.add("milk");
  await cart.advance("20d");
  expect(cart.getState().items).toEqual(["tea", "milk"]);
  await cart.advance("10d");
  expect(cart.status).toBe("completed");
  expect(await cart.remote.close()).toEqual([]);
});

test("a shipment requests five labels at a time, and waits for its deliveries", async () => {
  const parcels = [1, 2, 3, 4, 5, 6, 7];
  const shipment = new Shipment({ input: { parcels } });
  await shipment.advance(0);
  expect(shipment.openCalls).toHaveLength(5);
  await shipment.answer("Carrier", { label: parcel => parcel * 10, deliver: label => label + 1 });
  expect(shipment.result).toEqual(parcels.map(parcel => parcel * 10 + 1));
});

test("a basket answers both kinds of query", async () => {
  const basket = new Basket();
  await basket.remote.add(300);
  await basket.remote.add(700);
  expect([basket.query("count"), basket.query("above", 500)]).toEqual([2, [700]]);
});
"""


@covers("docs/guides/trees.md")
def trees(page: Page) -> None:
    for example in ("transfer", "fraud", "report"):
        shutil.copytree(ROOT / "examples" / example, page.directory / "examples" / example)
    page.run_tests(page.take("new FundTransferWorker"), "examples/guide.test.js")

    assert "TRANSFER_CONFIRMED" in page.run_block("troupe dev examples")
    page.wait_for("troupe get FraudMonitor/ann", '"seen":1')
    assert json.loads(page.run("troupe result DailyReport/first --wait"))["title"] == "Trades of 2026-03-02"
    page.stop_server()

    page.run("mkdir own && cd own")
    for name in ("Counter", "Checkout", "Order", "Trip"):
        page.write(f"{name.lower()}.js", page.take(f"export const {name}"))
    page.run_tests(TREE_TESTS)
    check_tree_types(page)
    check_unresolved_side_effects(page)


def check_tree_types(page: Page) -> None:
    page.write("services.d.ts", page.take("declare const LedgerService"))
    page.write("ledger.ts", LEDGER)
    page.run("troupe types > troupe.d.ts")
    flags = "--noEmit --strict --skipLibCheck --target es2022 --lib esnext --moduleDetection force"
    page.run(f"{tool('typescript.sh')} {flags} troupe.d.ts services.d.ts ledger.ts")


LEDGER = """
import { act, call, readState, send, sequence } from "troupe";

export const Transfer = act((self, { complete }) => sequence(() => [
  // @ts-expect-error
  send(LedgerService, { type: "EXECUTE_TRANSFER", amount: "5" }),
  call(LedgerService, { type: "EXECUTE_TRANSFER", amount: 5 }, reply =>
    complete(readState(reply, ({ entry }) => entry.toFixed()))),
]));
"""


def check_unresolved_side_effects(page: Page) -> None:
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
import { FinalError, actor } from "troupe";
export const Hotel = actor(class { cancel() { throw new FinalError("the hotel refuses"); } });
"""


TREE_TESTS = """
import { Checkout } from "./checkout.js";
import { Counter } from "./counter.js";
import { Order } from "./order.js";
import { Trip } from "./trip.js";

test("a tree gets the result of a workflow in its file", async () => {
  const checkout = new Checkout();
  await checkout.answer("Bank", { charge: cents => `charged ${cents}` });
  await checkout.processMessage({ type: "order", cents: 500 });
  expect(checkout.result).toBe("charged 500");
});

test("a counter adds up", async () => {
  const counter = new Counter();
  await counter.processMessages([3, 4].map(amount => ({ type: "add", name: "apples", amount })));
  expect([counter.address, counter.query("total")]).toEqual(["Counter/apples", 7]);
});

test("an order keeps an early payment, and rejects a late one", async () => {
  const order = new Order();
  await order.answer("Warehouse", request => `parcel of ${request.item}`);
  await order.processMessages([{ type: "paid", id: 7 }, { type: "place", id: 7, item: "tea" }]);
  expect(order.result).toBe("parcel of tea");
  await order.processMessage({ type: "paid", id: 7 });
  expect(order.deadLetters).toHaveLength(1);
});

test("an unpaid order fails", async () => {
  const order = new Order();
  await order.processMessage({ type: "place", id: 7, item: "tea" });
  await order.advance("1h");
  expect(order.error.value).toBe("not paid in time");
});

test("an unpaid trip is undone in reverse order", async () => {
  const trip = new Trip({ config: "Rome" });
  await trip.answer("Hotel", () => "ok");
  await trip.answer("Flight", () => "ok");
  await trip.advance("1h");
  expect(trip.status).toBe("failed");
  expect(trip.emitted.map(({ to, message }) => `${Object.keys(message)} ${to}`))
    .toEqual(["book Hotel", "book Flight", "cancel Flight", "cancel Hotel"]);
});
"""


@covers("docs/guides/schedules.md")
def schedules(page: Page) -> None:
    page.write("digest.js", page.take("export const Digest"))
    page.run_tests(DIGEST_TEST)

    page.write("report.js", page.take("export const DailyReport"))
    page.run("troupe dev report.js")
    page.run("troupe schedules backfill DailyReport --from 2025-01-10T00:00:00Z --to 2025-01-13T00:00:00Z")
    page.wait_for("troupe calls list DailyReport/2025-01-10T05:00:00Z", "Ledger … close … 2025-01-10T05:00:00Z")
    assert re.findall(r"2025-01-\d+", page.run("troupe list DailyReport")) == ["2025-01-10"], "a weekend has no run"

    # The rules of this machine can be older than the built-in ones, so a copy claims to be newer.
    zones = page.testbed.directory / "zoneinfo"
    shutil.copytree("/usr/share/zoneinfo", zones, ignore=shutil.ignore_patterns("posix", "right", "localtime"))
    release = f"{date.today().year + 1}z"
    set_release(zones, release)
    page.run_block("time-zones --load", {"/usr/share/zoneinfo": str(zones)})
    assert release in page.run("troupe cluster time-zones")
    set_release(zones, "2020a")
    page.run_block("time-zones --load", {"/usr/share/zoneinfo": str(zones)}, status=1)


def set_release(zones: Path, release: str) -> None:
    index = zones / "tzdata.zi"
    index.write_text(re.sub(r"# version \S+", f"# version {release}", index.read_text()))


DIGEST_TEST = """
import { Digest } from "./digest.js";

test("a digest is mailed on Mondays until the user unsubscribes", async () => {
  const mails = [];
  const digest = new Digest({ key: "ann", now: "2026-03-01T00:00:00Z" });
  await digest.answer("Mail", { digest: (...mail) => void mails.push(mail) });
  await digest.remote.subscribe("Europe/Berlin");
  await digest.advance("10d");
  await digest.remote.unsubscribe();
  await digest.advance("10d");
  expect(mails).toEqual([["ann", "2026-03-02T07:00:00.000Z"], ["ann", "2026-03-09T07:00:00.000Z"]]);
});
"""


@covers("docs/guides/reactive.md")
def reactive(page: Page) -> None:
    page.write("worth.js", page.take("// worth.js"))
    page.run_tests(page.take("goal.setSource") + GOAL_TEST)


GOAL_TEST = """
test("deposits reach the goal", async () => {
  const bank = deployProject();
  const goal = bank.start(Goal, "car", 1000);
  await bank.get(Account, "cash").remote.deposit(600);
  expect(goal.status).toBe("waiting");
  await bank.get(Account, "savings").remote.deposit(400);
  expect(goal.result).toBe(1000);
});
"""


@covers("docs/guides/tables.md")
def tables(page: Page) -> None:
    source = page.take("export const Calendar")
    page.write("calendar.js", source)
    page.run("troupe dev calendar.js")
    page.run("""troupe call Calendar/north book '{"id":"a","doctor":"kim","start":9,"cents":500,"euros":7}'""")
    page.run("troupe call Calendar/north pay a")
    assert "500" in page.run_block("troupe rows")

    declaration = re.search(r"visits = table.*", source)
    assert declaration
    page.write("converted/calendar.js", source.replace(declaration[0], page.take("revert:")))
    page.run("troupe deploy converted/calendar.js")
    assert '"cents":700' in page.run("troupe rows Calendar/north visits")
