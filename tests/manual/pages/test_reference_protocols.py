"""The reference pages of the HTTP API, NATS and the service socket, against a node with the README's workers."""

import json
import os
import sys

from markdown import blocks_of, commands_of
from page import covers
from shell import contains
from testbed import ROOT, run

FIXTURES = ROOT / "tests/manual/pages/fixtures/reference"


def write_readme_workers(page):
    blocks = blocks_of((ROOT / "README.md").read_text())
    for name in ("Counter", "Order"):
        [source] = [block.text for block in blocks if f"export const {name} " in block.text]
        page.write(f"{name.lower()}.ts", source)


def lines_of(page, excerpt):
    return [command.line for command in commands_of("sh", page.take(excerpt))]


@covers("docs/reference/http-api.md")
def http_api(page):
    write_readme_workers(page)
    page.write("bank.ts", BANK)
    page.run("troupe dev counter.ts order.ts bank.ts")
    page.run_block("add-7")
    # The idempotency key makes the repetition print the same total.
    page.run_block("add-7")

    send, cancel = lines_of(page, "delay_ms")
    message = json.loads(page.run(send))["message"]
    assert json.loads(page.run(cancel.replace("ID", message)))["status"] == "withdrawn"

    # The message waits for the start, so that the order can complete.
    page.run(f"""curl -f {page.url}/v1/workers/Order/instances/17/messages -d '{{"type":"ship","args":[]}}'""")
    page.run_block('"input": 500')

    page.run(f"{page.take('text/event-stream').strip()} >events 2>/dev/null &")
    page.wait_for("cat events", "id: … data: … add")
    page.run("troupe call Counter/apples add 4711")
    page.wait_for("cat events", "4711")
    page.run("kill $!")

    list_and_restart_failed_orders(page)


def list_and_restart_failed_orders(page):
    page.write("declined.ts", DECLINED)
    page.run("troupe deploy declined.ts")
    for key, city in (("18", "Bern"), ("19", "Oslo")):
        page.run(f"troupe start Order --key {key} --input '\"{city}\"'")
    failed = page.get("/v1/workers/Order/instances/18/result?wait=60000")
    assert page.get("/v1/workers/Order/instances/19/result?wait=60000")["status"] == failed["status"] == "failed"
    assert [row["key"] for row in json.loads(page.run_block("order=newest"))["instances"]] == ["18"]

    preview, show, confirm = lines_of(page, "dry_run")
    selection = json.loads(page.run(preview))["id"]
    page.wait_for(show.replace("ID", selection), '"status":"completed"')
    assert "Order/18" in page.run(show.replace("ID", selection))
    batch = json.loads(page.run(confirm.replace("ID", selection)))["id"]
    page.wait_for(show.replace("ID", batch), '"status":"completed"')
    assert page.get("/v1/workers/Order/instances/18/result?wait=60000")["run"] != failed["run"]


BANK = """
import { actor } from "troupe";

export const Bank = actor(class { charge() { return "ch_1"; } });
"""

DECLINED = """
import { FinalError, workflow } from "troupe";

export const Order = workflow(class {
  city = "";
  async run(city: string) { this.city = city; await Promise.reject(new FinalError("declined")); }
}, { labels: order => ({ city: order.city }) });
"""


@covers("docs/reference/nats.md")
def nats(page):
    write_readme_workers(page)
    bus = page.testbed.start_nats()
    page.run(f"troupe dev counter.ts --bus {bus.url} --cluster shop")
    request = page.take("bus.request").replace("\n", "\n        ")
    page.write("client.py", NATS_CLIENT.replace("REQUEST", request))
    output = page.run(f"PYTHONPATH={nats_client()} {sys.executable} client.py {bus.url}")
    assert contains(output, '202 … "Counter/apples" … "duplicate":false … 202 … "duplicate":true'), output
    page.wait_for(f"curl {page.url}/v1/workers/Counter/instances/apples", '"state":[{"total":3}]')


def nats_client():
    """Installs nats-py into the cache, and returns its directory."""
    directory = ROOT / "tests/.cache/nats-py-2.16.0"
    if not directory.exists():
        partial = directory.with_name(f"{directory.name}.partial")
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--target", partial]
        run(*pip, "nats-py==2.16.0", env=os.environ)
        partial.rename(directory)
    return directory


NATS_CLIENT = """
import asyncio, functools, sys
import nats

async def main():
    bus = await nats.connect(sys.argv[1])
    # The default of half a second is too short for a busy machine.
    bus.request = functools.partial(bus.request, timeout=60)
    for _ in range(2):
        REQUEST
        print(response.headers["Troupe-Status"], response.data.decode())
    await bus.close()

asyncio.run(main())
"""


@covers("docs/reference/service-socket.md")
def service_socket(page):
    page.write("payment.ts", PAYMENT)
    page.run("troupe dev payment.ts")
    page.run("troupe start Payment --key 1")
    transcript = page.take('"type":"hello"')
    page.write("transcript", transcript)
    received = page.run(f"{sys.executable} {FIXTURES}/socket_host.py {page.port} Bank transcript").splitlines()
    expected = [json.loads(line[1:]) for line in transcript.splitlines() if line.startswith("←")]
    for frame, shown in zip(map(json.loads, received), expected, strict=False):
        for field in shown.keys() - {"id", "key", "timeout_ms"}:
            assert frame[field] == shown[field], (frame, shown)
        assert shown.keys() <= frame.keys(), (frame, shown)
    assert len(received) == len(expected)
    assert page.get("/v1/workers/Payment/instances/1/result?wait=60000")["result"] == {"paid": True}


PAYMENT = """
import { service, workflow } from "troupe";

export const Payment = workflow(async () => service("Bank", { timeout: "1m" }).charge(5));
"""
