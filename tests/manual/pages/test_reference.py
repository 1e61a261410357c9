"""The reference pages whose examples are scripts."""

import hashlib
import hmac
import json
import re

from page import covers
from testbed import ROOT, until

FIXTURES = ROOT / "tests/manual/pages/fixtures/reference"


@covers("docs/reference/scripts.md")
def command_trees(page):
    """Makes a worker of each command, named for its position, and followed by a report of the state."""
    frame = page.take("export const Order")
    script = page.take("export const Parcel") + page.take("export const Worth")
    script += "export const Trip = act(() => waitFor(() => true));\n"
    commands = []
    for block in page.blocks:
        if not block.text.startswith("export"):
            commands += re.split(r"\n(?=\w)", page.take(block).strip())
    for number, command in enumerate(commands):
        script += frame.replace("Order", f"Example{number}").replace("…", f"{command}\ncomplete(total)")
    page.write("trees.js", script)
    page.write("commands.json", json.dumps(commands))
    page.run_tests((FIXTURES / "trees.js").read_text(), "trees.test.js")


@covers("docs/reference/options.md")
def options(page):
    page.write("limits.js", page.take("limit: { runs: 5 }"))
    page.write("labels.js", page.take("labels: order"))
    page.write("budget.js", page.take("budget: 50").replace("Report", "Lines"))
    page.write("shop.js", SHOP.replace("START", page.take("await start(Order")))
    page.run_tests(KEY_GROUP_TEST)

    page.run("troupe dev limits.js labels.js budget.js")
    page.run("troupe call Order/1 pay '\"Bern\"' && troupe call Order/2 pay '\"Oslo\"'")
    found = page.run("troupe list Order --where status=paid --where city=Bern")
    assert "Order/1" in found and "Order/2" not in found, found

    page.run("troupe start Lines --key 1 --input '\"a\\nb\"'")
    assert page.get("/v1/workers/Lines/instances/1/result?wait=60000")["result"] == 2

    # No process serves the services, so each admitted run keeps its slot.
    start_all(page, "Report", range(6))
    expect_runs(page, "Report", admitted=5)
    start_all(page, "Mail", range(101))
    expect_runs(page, "Mail", admitted=100)
    start_all(page, "Import", ["{ann}/a.csv", "{ann}/b.csv", "{bob}/a.csv"])
    expect_runs(page, "Import", admitted=2)


def start_all(page, worker, keys):
    url = f"{page.url}/v1/workers/{worker}/instances"
    requests = [f"-sf {url} -d '{json.dumps({'key': str(key), 'input': 1})}'" for key in keys]
    page.run("curl --parallel " + " --next ".join(requests))


def expect_runs(page, worker, admitted):
    """Waits until this many runs call their service, and one waits for the limit."""

    def count(status):
        return len(page.get(f"/v1/workers/{worker}/instances?limit=1000&status={status}")["instances"])

    until(f"{admitted} runs of {worker}", lambda: (count("queued"), count("calling")) == (1, admitted))


SHOP = """
import { start, workflow } from "troupe";

export const Order = workflow(async order => order);
export const Shop = workflow(async ({ customer, number, order }) => { START });
"""

KEY_GROUP_TEST = """
import { Order, Shop } from "./shop.js";

test("the key starts with its group", async () => {
  const shop = deployProject();
  shop.start(Shop, "1", { customer: "customer-7", number: 3, order: "lamp" });
  await shop.advance(0);
  expect(shop.get(Order, "{customer-7}/3").result).toBe("lamp");
});
"""


@covers("docs/reference/intl.md")
def intl(page):
    """Each expression must have the value in its comment."""
    declaration, _, expressions = page.take("Intl.NumberFormat").partition("\n\n")
    pairs = [line.split("// ") for line in expressions.splitlines()]
    values = ", ".join(expression.strip(" ;") for expression, _ in pairs)
    script = f'import {{ workflow }} from "troupe";\n{declaration}\n'
    page.write("formats.ts", script + f"export const Formats = workflow(async () => [{values}]);\n")
    outcome = json.loads(page.run("troupe run formats.ts").splitlines()[-1].replace("\u00a0", " "))
    assert outcome["result"] == [json.loads(shown) for _, shown in pairs], outcome


@covers("docs/reference/crypto.md")
def crypto(page):
    secret = "a-signing-key-for-this-test"
    page.write("signer.js", page.take("export const Signer"))
    manifest = {"variables": {"SIGNING_KEY": {"secret": "signing"}}}
    page.write("troupe.project.json", json.dumps(manifest))
    page.write(".env", f"SIGNING_KEY={secret}\n")
    page.run("troupe dev signer.js")
    page.run("troupe start Signer --key 1")
    outcome = page.get("/v1/workers/Signer/instances/1/result?wait=60000")
    assert bytes(outcome["result"]) == hmac.digest(secret.encode(), b"order 7", hashlib.sha256), outcome
    assert secret not in page.run("troupe history Signer/1 --output json")


@covers("docs/internals/language-tests.md")
def suites_of_packages(page):
    for excerpt in ("tests/suites/run.mjs", "npm install"):
        page.cannot_run(excerpt, "needs checkouts of the packages; `./test npm-suites` runs their tests")
