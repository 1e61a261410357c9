"""The pages on backups, erasure, quotas, monitoring and tracing."""

import re
from pathlib import Path

from operate_nodes import COUNTER, add_to_path, await_status, commands, deploy, output_of
from page import Page, covers
from span_collector import SpanCollector
from testbed import ROOT, Bucket, plain_request, tool, until

SHOP = """
import { actor, service, workflow } from "troupe";

export const Order = workflow(async cents => cents > 0 ? await service("Bank").charge(cents) : "free");

export const Customer = actor(class {
  name = "";
  rename(name) { this.name = name; }
  complain() { throw new Error("not handled"); }
});
"""


@covers("docs/operate/backup.md")
def backup(page: Page) -> None:
    bucket = Bucket(page.testbed)
    add_to_path(page, tool("tool.sh", "age"))
    page.run("export TROUPE_SHARDS=2 " + " ".join(f"{name}={value}" for name, value in bucket.variables.items()))
    bucket.create()
    credentials = {f"{name}=…": f"{name}={value}" for name, value in bucket.variables.items()}
    # A node waits for a tenth of the interval before its first backup.
    page.run_block("age-keygen", {**credentials, "age1…": "$(age-keygen -y backup-key.txt)", " 1h ": " 10s "})
    deploy(page, SHOP + COUNTER.replace('import { actor } from "troupe";', ""))
    until("the first scheduled backup", lambda: bucket.objects("shop"))
    page.run("troupe start Order --key 17 --input 500")
    page.run("troupe backup --to s3://backups/shop --recipient $(age-keygen -y backup-key.txt)")

    page.run("mkdir files")
    page.run_block("zstd", {"/backups/ ": "files/ "})
    page.run("troupe restore --check files/*")

    full, incremental, restore = commands(page, "sunday", {"/backups/": "files/", "/var/lib/troupe": "monday"})
    page.execute(full, 0)
    page.run("troupe call Counter/apples add 3")
    page.execute(incremental, 0)
    page.execute(restore, 0)
    page.stop_server()
    page.run("troupe node --data monday")
    assert page.run("troupe call Counter/apples add 4").strip() == "7"
    page.stop_server()

    page.run_block("restore --list", {"/var/lib/troupe": "restored"})
    page.run("troupe node --data restored")
    assert "paused" in page.run("troupe cluster status")
    shown = page.run_block("cluster requests")
    assert "Order/17" in shown and "Bank" in shown, shown
    await_status(page, "Order/17", "cancelled")


@covers("docs/operate/erasure.md")
def erasure(page: Page) -> None:
    page.run("troupe node")
    deploy(page, SHOP)
    for key in (7, 8):
        page.run(f"troupe start Order --key {key} --input 0")
        await_status(page, f"Order/{key}", "completed")
    page.run("""troupe call Customer/42 rename '"Ann"'""")
    page.run("troupe erase Customer/42", status=1)

    page.run_block("troupe erase")
    for instance in ("Order/7", "Customer/42"):
        page.run(f"troupe history {instance}", status=1)
    await_status(page, "Order/8", "completed")


@covers("docs/operate/isolation.md")
def isolation(page: Page) -> None:
    page.run("troupe node")
    page.run_block("troupe quota set")
    numbers = re.findall(r"\d+", page.run("troupe quota show --namespace shop --output json"))
    assert {100_000, 5000, 20 << 30} <= set(map(int, numbers))


@covers("docs/operate/monitoring.md")
def monitoring(page: Page) -> None:
    page.run(f"ln -s {ROOT / 'deploy'} deploy; troupe secrets new secrets --admin ann >ann.token")
    authority = "-subj /CN=authority -keyout ca.key -out secrets/ca.crt"
    page.run(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes {authority}")
    page.run_block("cp -r deploy/monitoring")
    copy = Path(page.directory, "monitoring")
    named_files = re.findall(r"_file: (\S+)", (copy / "prometheus.yaml").read_text())
    assert named_files and all((copy / name).is_file() for name in named_files)

    page.run("troupe node --secrets secrets")
    headers = {"Authorization": f"Bearer {(copy / 'prometheus.token').read_text().strip()}"}
    assert re.search(r"(?m)^troupe_ready\S* 1$", plain_request(page.port, "GET", "/metrics", headers)[1])
    assert plain_request(page.port, "GET", "/v1/workers/Customer/instances", headers)[0] == 403

    page.run("export TROUPE_TOKEN_FILE=ann.token")
    deploy(page, SHOP)
    page.run("troupe call Customer/42 complain", status=1)
    problem = until("the problem", lambda: re.search(r"\b[0-9a-f]{12}\b", page.run("troupe problems")))[0]
    assert "Customer/42" in page.run_block("batch dismiss", {"3fa1c09b77e2": problem})
    assert problem not in page.run("troupe problems")


@covers("docs/operate/tracing.md")
def tracing(page: Page) -> None:
    collector = SpanCollector(0)
    page.run("export OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf")
    page.run_block("--otlp", {"http://jaeger:4317": collector.variables["OTEL_EXPORTER_OTLP_ENDPOINT"]})
    page.run(f"cp -r {tool('packages.sh').resolve().parent}/node_modules/@opentelemetry .")
    page.run("mkdir node_modules && mv @opentelemetry node_modules")
    deploy(page, page.take("startActiveSpan"), "order.ts")
    page.run("troupe start Order --key 7")
    page.wait_for("troupe calls list Order/7", "Fraud")
    page.run("troupe calls answer Order/7 12")
    await_status(page, "Order/7", "completed")
    assert output_of(page, "troupe result Order/7") == 12
    until("the spans", lambda: {"start Order", "Order", "fraud check", "Fraud.score"} <= set(collector.names))
    collector.shutdown()
