"""The guides to the tools around workers: projects, modules, editors, tests and history."""

import json
import shlex

from page import Page, covers
from testbed import tool


@covers("docs/guides/projects.md")
def projects(page: Page) -> None:
    manifest = json.loads(page.take('"name": "shop"'))
    manifest.update(json.loads("{" + page.take('"processes"') + "}"))
    page.write("troupe.project.json", json.dumps(manifest))
    page.write("workers/prices.ts", PRICES)
    page.write("workers/prices.test.ts", "this is not a script")
    page.write("services/main.ts", "")
    # The subject is how `troupe dev` runs commands, so both tools only record their start.
    for program in ("tsx", "vite"):
        script = f'#!/bin/sh\necho "$TROUPE_URL $*" >> {page.logs}/{program}\nexec sleep 600\n'
        page.write(f"node_modules/.bin/{program}", script)
    page.run("chmod +x node_modules/.bin/*")

    page.run("troupe dev")
    page.wait_for(f"cat {page.logs}/tsx", f"{page.url} services/main.ts")
    page.wait_for(f"cat {page.logs}/vite", page.url)
    assert json.loads(page.run("troupe call Prices/a url")) == manifest["variables"]["PRICES_URL"]
    page.write("services/main.ts", "// edited\n")
    page.wait_for(f"cat {page.logs}/tsx", "main.ts … main.ts")
    assert len((page.logs / "vite").read_text().splitlines()) == 1, "an empty `watch` prevents the restart"

    page.run("troupe deploy --environment production")
    production = manifest["environments"]["production"]["variables"]
    assert json.loads(page.run("troupe call Prices/a url")) == production["PRICES_URL"]
    assert "production" in page.run("troupe deploy 2>&1", status=1)


PRICES = """
import { actor } from "troupe";

export const Prices = actor(class {
  url() { return process.env.PRICES_URL; }
});
"""


@covers("docs/guides/modules.md")
def modules(page: Page) -> None:
    request = json.loads(page.take('"files"'))
    request["files"][0]["source"] = """
        import { workflow } from "troupe";
        import { inEuros } from "../lib/money";
        export const Order = workflow(async cents => inEuros(cents));"""
    request["modules"][0]["source"] = "export const inEuros = cents => cents / 100;"
    page.write("request.json", json.dumps(request))
    page.write("prices.js", PRICES)
    page.run("troupe dev prices.js")
    page.run(f"curl --fail-with-body {page.url}/v1/programs -H 'Content-Type: application/json' -d @request.json")
    page.run("troupe start Order --key 7 --input 250")
    assert json.loads(page.run("troupe result Order/7 --wait")) == 2.5


@covers("docs/guides/editors.md")
def editors(page: Page) -> None:
    page.run_block("troupe types")
    page.write("tsconfig.json", page.take("compilerOptions"))
    order = page.take("export const Order")
    page.write("order.ts", order)
    mistakes = {"method": ("bank.charge", "bank.chrge"), "argument": ("(cents))", '("5"))'), "reply": (").id", ").di")}
    for name, (right, wrong) in mistakes.items():
        page.write(f"{name}.ts", order.replace(right, wrong))
    errors = page.run(f"{tool('typescript.sh')} --pretty false", status=2)
    assert {line.partition(".ts(")[0] for line in errors.splitlines() if not line.startswith(" ")} == set(mistakes)

    comment, call = page.take("troupe-ignore").splitlines()
    for body, codes in ((call, ["W0023"]), (f"{comment}\n{call}", [])):
        worker = f"export const Audited = workflow(async () => {{\n{body}\n}});"
        page.write("audited.js", f'import {{ service, workflow }} from "troupe";\n{worker}')
        report = json.loads(page.run("troupe check audited.js --output json"))
        assert [diagnostic["code"] for diagnostic in report["diagnostics"]] == codes


@covers("docs/guides/testing.md")
def testing(page: Page) -> None:
    page.write("counter.js", COUNTER)
    page.run_tests(page.take("// counter.test.js"), "counter.test.js")
    page.write("shop.js", SHOP)
    http_test = RATE_TEST.replace("MOCK", page.take('answer("Http"'))
    page.run_tests(http_test + page.take("a charge is retried") + page.take("deployProject()"))

    page.write("order.js", WAITING_ORDER)
    dev, advance = page.take("--clock manual").splitlines()
    events = page.logs / "events"
    page.run(f"{dev} >{events} & server=$!")
    page.wait_for(f"cat {events}", '"event":"ready" … }')
    url = json.loads(events.read_text())["url"]
    page.run(f"export TROUPE_URL={url}; troupe start Order --key 17")
    page.run(advance.replace("http://127.0.0.1:PORT", url))
    assert json.loads(page.run("troupe result Order/17")) == "shipped"

    page.run("troupe record Order/17 --to order-17")
    page.stop_server()
    page.write("orders.js", WAITING_ORDER.replace("shipped", "delivered"))
    page.run_tests(page.take("toSurvive"))
    page.write("orders.js", WAITING_ORDER.replace('await sleep("1d");', ""))
    assert "migrate" in page.run("troupe test example.test.ts --timeout 120000 2>&1", status=1)


COUNTER = """
import { actor } from "troupe";

export const Counter = actor(class {
  total = 0;
  add(amount) { return this.total += amount; }
});
"""

SHOP = """
import { actor, remote, saga, service, step, until, workflow } from "troupe";

const bank = service("Bank");

export const Order = workflow(class {
  tracking = null;

  async run({ cents }) {
    await saga(async () => {
      await step("charge", () => bank.charge(cents), { undo: charge => bank.refund(charge.id) });
      await until(() => this.tracking);
    });
  }

  ship(tracking) { this.tracking = tracking; }
});

export const Quote = workflow(async () => step("rate", async () => (await fetch("https://rates.example.com")).json()));

export const Stock = actor(class {
  count = 0;
  restock(count) { this.count += count; }
  take(count) { return this.count -= count; }
});

export const Purchase = workflow(async ({ item, count }) => ({ left: await remote(Stock, item).take(count) }));
"""

RATE_TEST = """
import { Order, Purchase, Quote, Stock } from "./shop.js";

test("fetch gets the mock's response", async () => {
  const order = new Quote();
  MOCK
  expect(order.result).toEqual({ rate: 1.25 });
});
"""

WAITING_ORDER = """
import { sleep, workflow } from "troupe";

export const Order = workflow(async () => {
  await sleep("1d");
  return "shipped";
});
"""


@covers("docs/guides/past.md")
def past(page: Page) -> None:
    bank = page.take("// bank.js")
    page.write("bank.js", bank)
    page.run("troupe dev bank.js")
    for key, cents in (("p1", 30), ("p2", 120)):
        order = json.dumps({"customer": "41", "cents": cents})
        page.run(f"troupe start Payment --key {key} --input {shlex.quote(order)}")
        page.run(f"troupe result Payment/{key} --wait")
    for block in page.blocks:
        if block.language == "console":
            page.run_block(block)
    page.run("troupe verify")
    page.run("troupe record Account/41 Payment/p2 --to overdraft")
    page.stop_server()

    recorded_test = "troupe test overdraft.test.js --timeout 120000"
    page.run(recorded_test)
    guard = "if (amount > this.balance) return { paid: false };\n"
    page.write("bank.js", bank.replace("this.balance -=", guard + "this.balance -="))
    page.run(recorded_test, status=1)
    page.run_tests(page.take("play(story)"), "overdraft.test.js")
