"""The introductions of the generated pages, and the table of metrics, which is generated from a running node."""

import os
import re

from page import covers
from testbed import ROOT, Bucket, Cluster, until

START = "<!-- Generated. Do not edit from here to the end of the page. -->\n"

ORDER = """
import { service, step, workflow } from "troupe";

export const Order = workflow(async () => {
  return await step("charge", () => service("Bank").charge(5), { retry: { attempts: 1 }, timeout: 50 });
});
"""


@covers("docs/reference/commands.md")
def commands(page):
    page.write("order.ts", ORDER)
    page.run("troupe dev order.ts")
    page.run("troupe start Order --key 1")
    page.wait_for("troupe get Order/1", "suspended")
    preview, confirm = page.take("--confirm ID", {"order.ts:9": "order.ts:5"}).splitlines()
    listed = page.run(f"{{ {preview}\n}} 2>&1")
    assert "Order/1" in listed, listed
    assert "succeeded" in page.run(confirm.replace("ID", re.search(r"--confirm (\S+)", listed)[1]))


@covers("docs/reference/settings.md")
def settings(page):
    page.write("troupe.toml", page.take("# troupe.toml") + page.take("[limits]"))
    printed = page.run("troupe node --config troupe.toml --print-config")
    for line in ('cluster = "shop"', "expect = 3", 'http_allow = ["api.example.com"]', "turn_sends = 20000"):
        assert line in printed, printed


def table_of(scrape):
    descriptions = dict(re.findall(r"(?m)^# HELP (\S+) (.*)$", scrape))
    rows = ["", "| Metric | Type | Description |", "| --- | --- | --- |"]
    for name, kind in sorted(re.findall(r"(?m)^# TYPE (\S+) (\S+)$", scrape)):
        rows.append(f"| `{name}` | {kind} | {descriptions[name]} |")
    return "\n".join([*rows, ""])


@covers("docs/reference/metrics.md")
def metrics(page):
    """Only a secured node with scheduled backups has all metrics."""
    bucket = Bucket(page.testbed)
    bucket.create()
    settings = {"expect": 1, "backup_to": "s3://backups/shop", "backup_recipients": ["none"]}
    cluster = Cluster(page.testbed, page.troupe, settings, bucket.variables)
    scrape = until("the metrics", lambda: cluster.request(cluster.nodes[0], "GET", "/metrics")[1])
    expected = page.text.partition(START)[0] + START + table_of(scrape)
    if os.environ.get("TROUPE_UPDATE_CASES"):
        (ROOT / page.path).write_text(expected)
    else:
        assert page.text == expected, "the page is out of date; run this test with TROUPE_UPDATE_CASES=1"
