"""The introductions: the programming model, the comparison with Temporal, and the application templates."""

import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from markdown import Command
from operate_nodes import await_status, commands, deploy, output_of
from page import Page, covers
from testbed import HOST, Cluster

FIXTURES = Path(__file__).parent / "fixtures/start"

# For each fragment of model.md, the name of the workflow that runs it, and an excerpt.
FRAGMENTS = {
    "Invite": '"invite"',
    "TopUp": '"top up"',
    "Limit": "over the limit",
    "Trip": '"hotel"',
}
DECLARATIONS = """
import { actor, remote, saga, service, step, workflow } from "troupe";

const mail = service("Mail"), hotel = service("Hotel"), airline = service("Airline");
const charge = cents => service("Shop").charge(cents);
const sendReceipt = () => service("Shop").sendReceipt();
const guests = ["ann", "bob"], event = { id: "e1", cents: 5 }, order = { cents: 900 };
const cents = 500, id = 7, limit = 100;

export const Balance = actor(class {
  cents = 0;
  add(cents) { this.cents += cents; }
});
"""
PAYMENT = """
import { step, workflow } from "troupe";

export const Order = workflow(async url => await step("charge", async () => {
  const response = await fetch(url, { method: "POST" });
  if (!response.ok) throw new Error("not charged");
  return await response.json();
}));
"""


def workflow_of(name: str, body: str) -> str:
    run = f"async run() {{\n{body}\nreturn this.cents;\n}}"
    return f"export const {name} = workflow(class {{\ncents = 0;\n{run}\n}});\n"


@covers("docs/start/model.md")
def model(page: Page) -> None:
    page.write("order.ts", page.take("export const Order"))
    page.write("subscription.ts", page.take("export const Subscription"))
    bodies = {name: page.take(excerpt) for name, excerpt in FRAGMENTS.items()}
    page.write("troupe.project.json", "{" + page.take('"hosts"') + "}")
    page.write("rules.js", DECLARATIONS + "".join(workflow_of(name, body) for name, body in bodies.items()))
    page.run_tests((FIXTURES / "model.js").read_text(), "model.test.js")
    decide_about_requests(page)


@covers("docs/reference/requests.md")
def requests(page: Page) -> None:
    page.write("troupe.project.json", "{" + page.take('"hosts"') + "}")
    page.write("payment.js", PAYMENT)
    page.run_tests((FIXTURES / "requests.js").read_text(), "requests.test.js")


class Bank(ThreadingHTTPServer):
    """Closes the connection without a response the first time that a path is requested, which leaves it in doubt."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), BankHandler)
        self.paths: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class BankHandler(BaseHTTPRequestHandler):
    server: Bank

    def do_POST(self) -> None:
        is_repeated = self.path in self.server.paths
        self.server.paths.append(self.path)
        if is_repeated:
            self.wfile.write(b'HTTP/1.0 200 OK\r\nContent-Length: 13\r\n\r\n{"id":"ch_2"}')


def decide_about_requests(page: Page) -> None:
    bank = Bank()
    address = f"{HOST}:{bank.server_port}"
    page.run(f"troupe node --http-allow {address}")
    deploy(page, PAYMENT)
    decisions = zip(commands(page, "--resend"), ("completed", "completed", "failed"), strict=False)
    for key, (decision, status) in enumerate(decisions):
        page.run(f"""troupe start Order --key {key} --input '"http://{address}/{key}"'""")
        await_status(page, f"Order/{key}", "suspended")
        page.execute(Command(decision.line.replace("Order/7", f"Order/{key}"), ""), 0)
        await_status(page, f"Order/{key}", status)
    assert [output_of(page, f"troupe result Order/{key}")["id"] for key in (0, 1)] == ["ch_1", "ch_2"]
    assert bank.paths == ["/0", "/1", "/1", "/2"]
    bank.shutdown()


@covers("docs/start/temporal.md")
def temporal(page: Page) -> None:
    page.write("subscription.ts", page.take("export const Subscription"))
    page.run_tests((FIXTURES / "temporal.js").read_text(), "temporal.test.js")


@covers("docs/start/applications.md")
def applications(page: Page) -> None:
    reason = "needs packages from a registry; `./test sdk-long` installs and runs both projects"
    for excerpt in ("npm install", "pip install", "curl -X PUT", "npm run services"):
        page.cannot_run(excerpt, reason)
    page.run(f"({page.find('npm install').text.splitlines()[0]} && test -d vendor/troupe-sdk) && rm -r shop")
    page.run(page.find("pip install").text.splitlines()[0])
    for directory in re.findall(r"(?m)^\| `([\w/-]+)` \|", page.text):
        page.run(f"test -d {directory}")

    cluster = Cluster(page.testbed, page.troupe, {"expect": 1}, {})
    url = f"https://{HOST}:{cluster.nodes[0].port}"
    page.run(f"ln -s {cluster.secrets} secrets; export TROUPE_AUTHORITY=secrets/ca.crt TROUPE_URL={url}")
    page.run_block("secrets token")
    page.wait_for("TROUPE_TOKEN_FILE=ci.token troupe whoami", "deploy default")
    page.run_block("troupe deploy", {"https://node-1.example.com:7070": url})
    page.run("export TROUPE_TOKEN_FILE=web.token")
    page.run("""troupe start Order --key 1 --input '{"item":"lamp","cents":2500}'""")
    page.wait_for("troupe get Order/1", "Payment")
    page.run("troupe cancel Order/1", status=1)
