"""The guides to services, secrets and webhooks."""

import hmac
import json
import shlex
import time
from urllib.parse import parse_qs

from page import Page, covers
from sdk_support import fixture, link_packages, result_of, start, use_python_sdk, web_server, write_manifest
from testbed import HOST, until

MODEL = """
import troupe

model = troupe.Service("Model")

@model.handler
async def write(ctx):
    for chunk in "abc":
        await ctx.emit(chunk)
    return "done"

troupe.serve(model)
"""

LISTENER = """
import { connect } from "@nats-io/transport-node";

const bus = await connect({ servers: process.argv[2] });
const messages = bus.subscribe("prices.apples");
await bus.flush();
console.log("subscribed");
for await (const message of messages) console.log(message.headers.has("Nats-Msg-Id"), message.string());
"""


def post(page: Page, url: str, body: str, *options: str) -> int:
    command = ["curl", "-sS", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", *options, "-d", body, url]
    return int(page.run(shlex.join(command)))


@covers("docs/guides/services.md")
def services(page: Page) -> None:
    use_python_sdk(page)
    link_packages(page, "@nats-io/transport-node")
    page.write("shop.js", page.take("// shop.js"))
    page.write("prices.py", page.take("# prices.py"))
    bus = page.testbed.start_nats().url
    page.run(f"troupe dev shop.js --bus {bus}")
    page.run_block("python prices.py &")
    page.run("kill $! && wait $!")

    for key in ("7", "8", "9"):
        start(page, f"Shop/{key}", "pears")
    page.wait_for("troupe get Shop/7", "Prices")
    page.wait_for("troupe get Shop/8", "Prices")
    page.run_block("troupe calls retry")
    assert result_of(page, "Shop/7") == {"cents": 125}
    page.wait_for("troupe get Shop/8", "failed … sold out")

    page.write("responder.mjs", page.take("request.respond", {"127.0.0.1:4222": bus}))
    page.run("node responder.mjs &")
    assert result_of(page, "Shop/9") == {"item": "pears", "cents": 125}

    limits = page.run_block("troupe limit set")
    assert all(text in limits for text in ("Mail", "100/", "api.example.com", "10/")), limits
    page.stop_server()
    built_in_services(page, bus)


def built_in_services(page: Page, bus: str) -> None:
    with web_server({"rate": 1.25}) as (host, requests), web_server(None) as (other_host, other_requests):
        page.write("node.toml", page.take("http_allow", {"api.example.com": host}))
        parts = {
            "stream": page.take('service("Model"'),
            "http": page.take('call("Http"', {"https://rates.example.com": f"http://{host}"}),
            "bus": page.take('send("Bus"'),
            "log": page.take('send("Log"'),
        }
        page.write("workers.js", fixture("services/workers.js.txt", **parts))
        page.run(f"troupe node --config node.toml --data data --bus {bus}")
        page.run("troupe deploy workers.js")

        start(page, "Rate/1")
        response = result_of(page, "Rate/1")
        assert (response["type"], response["status"], response["body"]) == ("response", 200, {"rate": 1.25})
        assert {"idempotency-key", "traceparent"} <= requests[0].headers.keys()

        start(page, "Form/1", f"http://{host}")
        result_of(page, "Form/1")
        form = parse_qs(requests[1].body, keep_blank_values=True)
        assert form == {"metadata[order]": ["7"], "expand[0]": ["customer"], "note": [""]}

        start(page, "Form/2", f"http://{other_host}")
        page.wait_for("troupe get Form/2", "suspended … does not allow requests")
        assert not other_requests

    page.write("model.py", MODEL)
    page.run("python model.py &")
    start(page, "Stream/1")
    assert result_of(page, "Stream/1") == "done"
    batches = [item["message"] for item in page.get("/v1/workers/Stream/instances/1/outbox")["messages"]]
    assert batches[0]["offset"] == 0 and [chunk for batch in batches for chunk in batch["chunks"]] == list("abc")

    page.write("listener.mjs", LISTENER)
    page.run(f"node listener.mjs {bus} >published &")
    page.wait_for("cat published", "subscribed")
    start(page, "Announce/1")
    page.wait_for("cat published", 'true {"cents":125}')
    page.wait_for(f"grep -h 'stock is low' {page.logs}/server-*", "WARN … Announce/1 … apples")


@covers("docs/guides/secrets.md")
def secrets(page: Page) -> None:
    more = {"ADMIN_TOKEN": "admin", "OAUTH": "oauth", "WEBHOOKS": "webhooks"}
    declarations = "".join(f'"{variable}": {{ "secret": "{name}" }},' for variable, name in more.items())
    write_manifest(page, page.take('"variables"', {'"MODEL"': f'{declarations} "MODEL"'}))
    page.write("vault.ts", fixture("secrets/workers.ts.txt", compare=page.take("matchesSecret")))
    page.write(".env", "REGION=eu\nDATABASE_URL=postgres://shop:Password-1234@database/shop\n")
    page.run("troupe secrets new secrets --admin operator >token && export TROUPE_TOKEN_FILE=token")
    for name in ("openai", "aws", *more.values()):
        page.write(f"secrets/{name}", f"value-of-{name}")

    def call(method: str, *arguments: str, status: int = 0) -> str:
        return page.run(f"troupe call Vault/1 {method} {shlex.join(arguments)} 2>&1", status)

    with web_server({"key": "value-of-openai"}) as (host, requests):
        hosts = dict.fromkeys(("api.openai.com", "oauth2.example.com", "*.amazonaws.com"), host)
        page.write("rules.toml", page.take("[namespace.default]", hosts))
        page.run("cat rules.toml >>secrets/access.toml")
        page.run("troupe node --secrets secrets --data data")
        page.run("troupe deploy vault.ts --env-file .env")
        assert json.loads(call("request", f"http://{host}")) == {"key": "[secret]"}

    bearer, form, signed = requests
    assert bearer.headers["authorization"] == "Bearer value-of-openai"
    assert form.body == "client_secret=value-of-oauth"
    assert "AKIAEXAMPLE" in signed.headers["authorization"] and "0" * 64 not in signed.headers["authorization"]
    assert bytes(json.loads(call("sign", "text"))) == hmac.digest(b"value-of-webhooks", b"text", "sha256")
    *plain, placeholder = json.loads(call("variables"))
    assert plain == ["gpt-4o-mini", "eu", "[secret]"] and placeholder not in ("value-of-openai", "[secret]")
    assert "allowed" in call("check", "value-of-admin")
    assert "denied" in call("check", "another", status=1)


@covers("docs/guides/webhooks.md")
def callbacks(page: Page) -> None:
    with web_server({"page": "checkout"}) as (host, requests):
        page.write("order.js", page.take("notify_url", {"https://pay.example.com": f"http://{host}"}))
        page.run("troupe dev order.js")
        start(page, "Order/1", 500)
        page.wait_for("troupe outbox Order/1", "checkout")
    body = json.loads(requests[0].body)
    assert body["cents"] == 500 and body["notify_url"].startswith(f"{page.url}/v1/answers/")
    results = ('{"paid":true}', '{"paid":true}', '{"paid":false}')
    statuses = [post(page, body["notify_url"], result, "-H", "content-type: application/json") for result in results]
    assert statuses == [200, 200, 410]
    assert result_of(page, "Order/1") == {"paid": True}


INBOX = """
export const Messages = actor(class {
  received = [];
  webhook(message) { this.received.push(message); }
});
"""


def post_as_stripe(page: Page, event: dict, secret: str = "whsec_test") -> int:
    body, now = json.dumps(event), int(time.time())
    signature = hmac.new(secret.encode(), f"{now}.{body}".encode(), "sha256").hexdigest()
    headers = ("-H", f"stripe-signature: t={now},v1={signature}", "-H", "content-type: application/json")
    return post(page, f"{page.url}/v1/webhooks/stripe", body, *headers)


@covers("docs/guides/incoming-webhooks.md")
def incoming_webhooks(page: Page) -> None:
    page.write("payments.js", page.take("// payments.js") + INBOX)
    write_manifest(page, '"entries": ["payments.js"],' + page.take('"webhooks"'))
    page.run_block("echo STRIPE_WEBHOOK", {"whsec_…": "whsec_test"})
    event = {"id": "evt_0", "type": "payment_intent.succeeded", "data": {"object": {"customer": "ann", "amount": 5}}}
    ignored = {**event, "id": "evt_8", "type": "charge.updated"}
    last = {**event, "id": "evt_9", "data": {"object": {"customer": "ann", "amount": 100}}}
    assert post_as_stripe(page, event, "whsec_other") == 401
    assert [post_as_stripe(page, each) for each in (event, event, ignored, last)] == [200] * 4
    page.wait_for("troupe get Payments/ann --output json", '"cents": 105')
    page.stop_server()

    stripe = '"stripe": { "worker": "Messages", "scheme": "stripe", "secret": "STRIPE_WEBHOOK", "key": "all" }'
    write_manifest(page, f'"webhooks": {{ {stripe}, {page.take("MessageSid")} }}')
    page.run("troupe secrets new secrets --admin admin >token && export TROUPE_TOKEN_FILE=token")
    token = page.run_block("troupe secrets token").strip()
    page.write("secrets/STRIPE_WEBHOOK", "whsec_test")
    page.run("printf '[namespace.default.secrets]\\nSTRIPE_WEBHOOK = {}\\n' >>secrets/access.toml")
    page.run("troupe node --secrets secrets --data data")
    page.run("troupe deploy payments.js")

    url = f"http://twilio:{token}@{HOST}:{page.port}/v1/webhooks/sms"
    assert [post(page, url, f"MessageSid={sid}&From=ann") for sid in ("SM1", "SM1", "SM2")] == [200] * 3
    page.wait_for("troupe get Messages/ann --output json", "SM2")
    assert [each["id"] for each in received(page, "ann")] == ["SM1", "SM2"]

    message = json.loads(page.take('"webhook": "stripe"'))
    assert post_as_stripe(page, message["body"]) == 200
    assert until("the message", lambda: received(page, "all")) == [message]


def received(page: Page, key: str) -> list[dict]:
    outcome = page.terminal.execute(f"troupe get Messages/{key} --output json")
    return json.loads(outcome.stdout)["state"][0]["received"] if outcome.status == 0 else []
