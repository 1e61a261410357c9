"""The README and the tutorial, which a reader follows from top to bottom."""

from page import covers


@covers("docs/start/tutorial.md")
def tutorial(page):
    page.replacements["8000"] = str(next(page.testbed.ports))
    for block in page.blocks:
        if block.language == "console":
            page.run_block(block)
        else:
            source = page.take(block)
            page.write(source.splitlines()[0].removeprefix("// "), source)
    assert page.run("wait; jobs -rp") == "", "the tutorial leaves a process running"


@covers("README.md")
def readme(page):
    page.cannot_run("cargo run -- demo", "`./test` runs the demo, and cannot run itself")
    page.write("counter.ts", page.take("export const Counter"))
    page.run_block("troupe dev counter.ts")
    page.run("kill -9 $server; wait $server", status=137)
    page.run("troupe dev counter.ts")
    assert page.get("/v1/workers/Counter/instances/apples")["state"] == [{"total": 3}]

    page.write("order.ts", page.take("export const Order"))
    page.write("tally.js", page.take("export const Tally"))
    page.run_tests(README_TESTS)

    settings = page.run(page.take("troupe node --cluster").strip() + " --print-config")
    assert 'cluster = "shop"' in settings and "expect = 3" in settings
    for excerpt in ("three nodes and Jaeger", "--scale troupe=5", "docker kill"):
        page.cannot_run(excerpt, "needs Docker; `./test compose` runs these steps")


README_TESTS = """
import { Order } from "./order.ts";
import { Tally } from "./tally.js";

for (const ships of [true, false]) {
  test(`an order that ${ships ? "ships is not" : "does not ship is"} refunded`, async () => {
    const refunds = [];
    const order = new Order({ input: 500 });
    await order.answer("Bank", { charge: () => "ch_1", refund: id => void refunds.push(id) });
    if (ships) await order.remote.ship();
    await order.advance("8d");
    expect([order.status, refunds]).toEqual(ships ? ["completed", []] : ["failed", ["ch_1"]]);
  });
}

test("a tally counts votes", async () => {
  const tally = new Tally();
  await tally.processMessage({ type: "vote" });
  await tally.processMessage({ type: "vote" });
  expect(tally.emittedMessages).toEqual([1, 2]);
});
"""
