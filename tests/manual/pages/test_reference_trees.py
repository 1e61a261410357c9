"""The reference pages on the options, service calls and migration of command trees."""

import json

from page import Page, covers


@covers("docs/reference/tree-options.md")
def options(page: Page) -> None:
    page.write("order.js", "export const Order = act((self, { config, complete }) => complete(config));\n")
    page.run("troupe dev order.js")
    first = json.loads(page.run_block("if_exists=attach"))
    assert page.get("/v1/workers/Order/instances/17/result?wait=60000")["result"] == {"cents": 500}
    second = json.loads(page.run_block("if_exists=attach"))
    assert (first["created"], second["created"], second["run"]) == (True, False, first["run"])


@covers("docs/reference/tree-services.md")
def services(page: Page) -> None:
    page.write("prices.js", page.take("export const Prices"))
    call = page.take("charge ${o.id}")
    page.write("charge.js", f"export const Charge = act(() => waitFor(() => true, order => {call}));\n")
    page.run_tests(SERVICE_TESTS)


SERVICE_TESTS = """
import { Charge } from "./charge.js";
import { Prices } from "./prices.js";

async function requestFor(id, delay) {
  const charge = new Charge({ key: "ann" });
  await charge.advance(delay);
  await charge.processMessage({ id, cents: 100 });
  return charge.emitted[0];
}

test("an explicit key does not depend on the request", async () => {
  const first = await requestFor(7, "1h");
  const later = await requestFor(7, "2h");
  const other = await requestFor(8, "1h");
  expect(later.message).not.toEqual(first.message);
  expect(later.key).toBe(first.key);
  expect(other.key).not.toBe(first.key);
});

test("a daemon answers like a service", async () => {
  const prices = new Prices();
  for (const item of ["lamp", "desk"]) expect(await prices.call({ item })).toEqual({ item, cents: 125 });
});
"""


@covers("docs/reference/tree-migration.md")
def migration(page: Page) -> None:
    """A named call migrates although its message has changed, but not if its name has."""

    def write_order(call: str) -> None:
        page.write("order.js", f"export const Order = act(() => {call});\n")

    call = page.take('as: "charge"')
    write_order(call)
    # The node watches another file, so that only the test deploys the order.
    page.write("idle.js", "export const Idle = act(() => noop());\n")
    page.run("troupe dev idle.js")
    page.run("troupe deploy order.js && troupe start Order --key 1")
    page.wait_for("troupe get Order/1", "Bank")
    changed = call.replace('op: "charge", cents', "debit")
    write_order(changed.replace('as: "charge"', 'as: "debit"'))
    assert "cannot migrate" in page.run("troupe deploy order.js --migrate --dry-run", status=1)
    write_order(changed)
    assert "past has changed" in page.run("troupe deploy order.js --migrate --dry-run", status=1)
    assert "migrated 1 running instance" in page.run("troupe deploy order.js --migrate --accept requests")
