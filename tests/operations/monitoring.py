#!/usr/bin/env python3
"""Tests the alert rules, the dashboard and the scrape configuration in deploy/monitoring.

Without --long, runs promtool and compares the files with the manual. With --long, also lets Prometheus scrape a
cluster, causes faults, and runs the dashboard's queries; that needs Linux with user and mount namespaces.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import re
import shutil
from pathlib import Path

import fire_drill
import shipped
from testbed import ROOT, Failure, Testbed, main, run, tool

CASES = Path(__file__).with_name("alerts.test.yaml")
# Series that Prometheus itself creates.
PROMETHEUS_METRICS = {"up", "ALERTS"}


def run_promtool(testbed: Testbed) -> None:
    promtool = tool("prometheus.sh").with_name("promtool")
    directory = shutil.copytree(shipped.DIRECTORY, testbed.directory / "check")
    for name in ("ca.crt", "prometheus.token"):
        (directory / name).touch()
    run(promtool, "check", "config", "--lint-fatal", directory / "prometheus.yaml")
    run(promtool, "test", "rules", CASES)

    # As recording rules, the dashboard's queries get a syntax check.
    variables = {"cluster": "a", "node": ".*", "namespace": ".*", "__rate_interval": "1m"}
    rules = "".join(
        f"      - record: query_{number}\n        expr: '{shipped.expand(query.expression, variables)}'\n"
        for number, query in enumerate(shipped.queries())
    )
    (directory / "queries.yaml").write_text(f"groups:\n  - name: dashboard\n    rules:\n{rules}")
    run(promtool, "check", "rules", directory / "queries.yaml")


def alert_problems() -> list[str]:
    found = []
    sections = re.findall(r"^### (Troupe\w+)$", (ROOT / "docs/operate/troubleshooting.md").read_text(), re.MULTILINE)
    overview = (ROOT / "docs/operate/monitoring.md").read_text()
    cases = re.split(r"^  - name: ", CASES.read_text(), flags=re.MULTILINE)
    alerts = shipped.alerts()
    for name, rule in alerts.items():
        link = f"troubleshooting.md#{name.lower()}"
        severity = "".join(re.findall(r"severity: (critical|warning|info)\n", rule))
        own_cases = "".join(case for case in cases if case.startswith(f"{name}\n") and f'alertname="{name}"' in case)
        # The cases show which labels the alert has.
        firing = re.findall(r"labels: '\{(.*)\}'", own_cases)
        used = re.findall(r"\$labels\.(\w+)", rule)
        requirements = {
            "a severity, a summary and a description": severity and "summary: " in rule and "description: " in rule,
            "a link to its own section": f"runbook_url: docs/operate/{link}\n" in rule,
            "one section in docs/operate/troubleshooting.md": sections.count(name) == 1,
            "a row with its severity in docs/operate/monitoring.md": f"{link}) | {severity} |" in overview,
            "a case in which it fires, with the label troupe_cluster": firing and "troupe_cluster=" in firing[0],
            "a case in which it does not fire": "exp_samples: []" in own_cases,
            "every label that its description uses": all(f"{label}=" in each for label in used for each in firing),
        }
        found += [f"{name} needs {what}" for what, is_met in requirements.items() if not is_met]
    unknown = [name for name in sections if name not in alerts]
    return found + [f"docs/operate/troubleshooting.md: there is no alert {name}" for name in unknown]


def metric_problems() -> list[str]:
    documented = set(re.findall(r"`(\w+)`", (ROOT / "docs/reference/metrics.md").read_text())) | PROMETHEUS_METRICS
    expressions = [*map(shipped.expression, shipped.alerts().values()), *shipped.variable_queries().values()]
    expressions += [query.expression for query in shipped.queries()]
    used = {name for expression in expressions for name in shipped.metric_names(expression)}
    return [f"{name} is not in docs/reference/metrics.md" for name in sorted(used - documented)]


def dashboard_problems() -> list[str]:
    found = []
    for panel in shipped.panels():
        if not panel.get("description") or not panel["fieldConfig"]["defaults"].get("unit"):
            found.append(f"the panel {panel['title']} needs a description and a unit")
        if panel["datasource"]["uid"] != "${datasource}":
            found.append(f"the panel {panel['title']} ignores the selected data source")
    for query in shipped.queries():
        if query.expression.count('troupe_cluster="$cluster"') != len(shipped.metric_names(query.expression)):
            found.append(f"the panel {query.panel} mixes clusters")
    return found


def test(testbed: Testbed, options: argparse.Namespace) -> None:
    if options.long:
        fire_drill.run_drill(testbed, options.troupe)
    run_promtool(testbed)
    if problems := alert_problems() + metric_problems() + dashboard_problems():
        raise Failure("\n  ".join(["deploy/monitoring", *problems]))
    print(f"checked {len(shipped.alerts())} alerts and {len(shipped.queries())} dashboard queries")


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, help="the binary; only --long runs it")
    parser.add_argument("--long", action="store_true", help="also test with a running cluster")
    options = parser.parse_args()
    if options.long and not (options.troupe and options.troupe.is_file()):
        parser.error("--long needs --troupe with the path of the binary")
    return options


if __name__ == "__main__":
    arguments = read_options()
    if arguments.long:
        fire_drill.enter_mount_namespace()
    main(lambda testbed: test(testbed, arguments))
