"""Reads the alert rules and the dashboard in deploy/monitoring."""

import json
import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from testbed import ROOT, Failure

DIRECTORY = ROOT / "deploy/monitoring"


class Query(NamedTuple):
    panel: str
    expression: str
    legend: str
    is_instant: bool


def alerts() -> dict[str, str]:
    """Returns the text of each rule by name. The standard library has no YAML parser; promtool checks the syntax."""
    text = (DIRECTORY / "alerts.yaml").read_text()
    rules = {rule.split()[0]: rule for rule in text.split("- alert: ")[1:]}
    if not rules or len(rules) != text.count("expr:"):
        raise Failure("each rule in alerts.yaml must start with `- alert:` and have its own name")
    return rules


def expression(rule: str) -> str:
    return rule.partition("expr:")[2].partition("for:")[0]


def dashboard() -> Any:
    return json.loads((DIRECTORY / "dashboard.json").read_text())


def panels() -> list[Any]:
    # A collapsed row contains its panels.
    everything = [panel for outer in dashboard()["panels"] for panel in (outer, *outer.get("panels", []))]
    return [panel for panel in everything if panel["type"] != "row"]


def queries() -> list[Query]:
    return [
        Query(panel["title"], target["expr"], target.get("legendFormat", ""), target.get("instant", False))
        for panel in panels()
        for target in panel["targets"]
    ]


def variable_queries() -> dict[str, str]:
    return {each["name"]: each["query"] for each in dashboard()["templating"]["list"] if each["type"] == "query"}


def expand(text: str, variables: Mapping[str, str]) -> str:
    """Replaces variables as Grafana does."""
    return re.sub(r"\$(\w+)", lambda match: variables.get(match[1], match[0]), text)


def legend(query: Query, labels: Mapping[str, str]) -> str:
    """Returns the name of a series in its panel. The placeholder of a missing label remains."""
    return re.sub(r"\{\{(\w+)\}\}", lambda match: labels.get(match[1], match[0]), query.legend)


def metric_names(text: str) -> list[str]:
    """Returns the metric of each selector in a PromQL expression. A histogram has the name without `_bucket`."""
    text = re.sub(r"label_values\((.*), \w+\)", r"\1", text)
    text = re.sub(r"\{.*?\}|\[.*?\]|\b(by|without|on|ignoring) \(.*?\)|\b(and|or|unless)\b", " ", text)
    return [name.removesuffix("_bucket") for name in re.findall(r"\b[A-Za-z_]\w*\b(?!\s*\()", text)]
