"""The guides whose examples use an SDK: both SDKs, PostgreSQL, live applications and agents."""

import json
import shutil

from markdown import blocks_of, commands_of
from page import Page, covers
from postgres_testbed import DRIVERS, Postgres
from sdk_support import build_typescript_sdk, fixture, link_packages, use_npm, use_python_sdk
from testbed import HOST, ROOT, plain_request, until
from typescript_sdk import SDK

PYTHON_RELAY = """
import troupe
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import StreamingResponse
from starlette.routing import Route

client = troupe.AsyncClient()
{handler}
app = Starlette(routes=[Route("/{{id}}", events)])
"""

STUB_TEST = """
import { workflow } from "troupe";
import { Prices } from "./prices.ts";

export const Quote = workflow(async () => Prices.quote("pears"));
"""


@covers("docs/guides/sdk-python.md")
def python_sdk(page: Page) -> None:
    use_python_sdk(page)
    shop, prices = blocks_of((ROOT / "docs/guides/services.md").read_text())[:2]
    page.write("shop.js", shop.text)
    page.write("prices.py", prices.text)
    page.run_block("troupe.stubs")
    page.run("python -m troupe.stubs --check prices prices.ts")
    page.write("quote.ts", STUB_TEST)

    page.run("troupe dev shop.js quote.ts")
    page.run("python prices.py &")
    page.write("buy.py", page.take("with troupe.Client()"))
    assert page.run("python buy.py") == "{'item': 'apples', 'cents': 125}\n"
    page.run("troupe start Quote --key 1")
    assert json.loads(page.run("troupe result Quote/1 --wait")) == {"item": "pears", "cents": 125}

    port = next(page.testbed.ports)
    page.write("relay.py", PYTHON_RELAY.format(handler=page.take("async def events")))
    page.run(f"python -m uvicorn relay:app --host {HOST} --port {port} &")
    status, events = until("the relay", lambda: plain_request(port, "GET", "/1"))
    assert status == 200 and "event: end" in events, events

    page.write("test_order.py", page.take("def test_order"))
    assert "1 passed" in page.run("python -m pytest -q test_order.py")


TYPESCRIPT_FRAGMENTS = """
import {{ connect, service, startHost }} from "@troupe/sdk";

const client = connect();
async function relay(id: string, request: Request) {{
  {relay}
}}
console.log(await (await relay("1", new Request("http://127.0.0.1"))).text());

const traced = (handler: Function) => (...args: unknown[]) => handler(...args);
const charge = (order: {{ cents: number }}, ctx: {{ attempt: number }}) => `attempt ${{ctx.attempt}}`;
const refund = () => null;
const Payment = {wrapped}
const host = await startHost([Payment]);
const run = await client.workflow("Order", "2").start({{ cents: 1 }});
console.log(await run.result());
await host.close();
"""


@covers("docs/guides/sdk-typescript.md")
def typescript_sdk(page: Page) -> None:
    use_npm(page)
    ignored = shutil.ignore_patterns("node_modules", "dist", "tests")
    shutil.copytree(SDK, page.directory / "troupe/sdk/typescript", ignore=ignored)
    page.write("package.json", '{ "type": "module" }')
    page.run_block("npm pack")
    for name in ("payment.ts", "order.ts", "main.ts"):
        page.write(name, page.take(f"// {name}"))

    page.run("troupe dev order.ts")
    assert "receipt: '" in page.run("npx tsx main.ts")
    fragments = TYPESCRIPT_FRAGMENTS.format(relay=page.take("toResponse"), wrapped=page.take("traced(charge)"))
    page.write("fragments.ts", fragments)
    printed = page.run("npx tsx fragments.ts")
    assert "event: end" in printed and printed.endswith("attempt 1\n"), printed

    page.write("order.spec.ts", page.take("startTroupe"))
    assert "# pass 1" in page.run("npx tsx --test --test-reporter=tap order.spec.ts")


SAVE = """
import { service, workflow } from "troupe";

export const Save = workflow(async cents => service("Orders").save(cents));
"""

SAVE_TWICE = """
import { startTroupe } from "@troupe/sdk/testing";
import { Orders } from "./orders.ts";

const env = await startTroupe({ scripts: ["save.js"], services: [Orders], duplicate: true });
const run = await env.client.workflow("Save", "1").start(500);
console.log(await run.result());
await env.close();
process.exit(0);
"""


@covers("docs/guides/postgresql.md")
def postgresql(page: Page) -> None:
    database = Postgres(page.testbed)
    try:
        database.sql(page.take("CREATE SCHEMA"))
        database.sql("""
            CREATE TABLE orders (id serial, cents integer);
            CREATE ROLE shop LOGIN;
            GRANT ALL ON orders, orders_id_seq TO shop;
            GRANT USAGE ON SCHEMA troupe TO shop;
            GRANT SELECT, INSERT, UPDATE, DELETE ON troupe.transactions TO shop
        """)
        build_typescript_sdk(page)
        link_packages(page, "pg", source=DRIVERS)
        link_packages(page, "tsx")
        page.write("package.json", '{ "type": "module" }')
        page.write("orders.ts", page.take("new pg.Pool"))
        page.write("save.js", SAVE)
        page.write("main.js", SAVE_TWICE)
        url = database.url.replace("postgres@", "shop@")
        assert page.run(f"DATABASE_URL={url} node --import tsx main.js") == "1\n"
        assert database.sql("SELECT id, cents FROM orders") == ["1|500"]
        assert database.sql("SELECT count(*) FROM troupe.transactions") == ["1"]
    finally:
        database.stop()


def create_project(page: Page, excerpt: str) -> tuple[str, int]:
    """Runs a block up to its last command, which starts the project. Returns that command and the project's port."""
    use_npm(page)
    port = next(page.testbed.ports)
    page.run(f"export PORT={port}")
    *setup, serve = commands_of("sh", page.take(excerpt))
    for command in setup:
        page.execute(command, 0)
    return serve.line, port


def start_project(page: Page, command: str, port: int) -> None:
    # npm does not pass signals on, so the command gets a process group, which a subshell ends.
    page.run(f"(set -m; {{ {command}\n}} & trap 'kill -- -$!; wait' TERM; wait) >project.log 2>&1 & server=$!")
    until("the project's page", lambda: plain_request(port, "GET", "/")[0] == 200, seconds=300)


def stop_project(page: Page) -> None:
    page.run("kill $server; wait $server; true")
    page.wait_for(f"curl -s --noproxy '*' {page.url}/readyz || echo stopped", "stopped")


TICKET = """
export const Ticket = actor(class {
  labels = {};
  open(labels) { this.labels = labels; }
}, { labels: ({ labels }) => labels });
"""


@covers("docs/guides/live.md")
def live(page: Page) -> None:
    start_project(page, *create_project(page, "troupe new --live"))
    page.wait_for("cat project.log", "deployed Board")
    stop_project(page)

    link_packages(page, "happy-dom")
    page.write("workers/board.ts", page.take("export const Board") + TICKET)
    page.run("troupe dev workers/board.ts --data examples")
    parts = {"token": page.take("issueUserToken"), "watch": page.take("for await"), "list": page.take("troupe.page")}
    page.write("src/backend.ts", fixture("live/backend.ts.txt", **parts))
    component = page.take("useLive", {"https://troupe.example.com": page.url})
    page.write("src/Cards.tsx", component + "export { live };")
    page.write("src/check.mjs", fixture("live/check.mjs"))
    page.run("node --import tsx src/check.mjs")


@covers("docs/guides/agents.md")
def agents(page: Page) -> None:
    command, port = create_project(page, "troupe new --agent")
    # The project also serves its mock model if `.env` exists, so the mock can play the real one.
    model = {"https://api.openai.com/v1": f"http://{HOST}:{port}/mock", "sk-…": "sk-for-the-mock"}
    page.write(".env", page.take("OPENAI_API_KEY", model))
    parts = {"stream": page.take("streamText"), "execute": page.take("execute:")}
    page.write("workers/example.ts", fixture("agents/agent.ts.txt", **parts))
    page.run("""echo 'export { Example } from "./example.ts";' >>workers/agent.ts""")
    start_project(page, command, port)
    page.wait_for("cat project.log", "kill -9 … Chat with the model in .env")
    page.write("chat.mjs", fixture("agents/chat.mjs"))
    page.run("node chat.mjs")
    stop_project(page)
