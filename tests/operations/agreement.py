#!/usr/bin/env python3
"""Runs workflows and actors, and the command trees beside them, with every tool, and compares the results.

The cases are those of tests/model/agreement.md and tests/lang. The reference is `troupe run`, which must give a case's
`outcome` if it has one. A node, `troupe test` and a fork without changes must give the same status, result, error code
and outbox messages.
"""

import argparse
import json
import re
import subprocess
import urllib.request
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from testbed import ROOT, Failure, Testbed, environment, main, run, until

PAGES = [ROOT / "tests/model/agreement.md", *sorted((ROOT / "tests/lang").glob("*.md"))]
HEADING_OR_BLOCK = re.compile(r"^#+ (.*?)$|^```(\w+) ?(\S*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SIMULATED_START_MS = 946_684_800_000
FORKS_MAX = 4
HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
TEST = """
import { %(worker)s as Worker } from "./%(entry)s";
test("case", async () => {
  %(start)s
  for (const [wait, message] of %(inputs)s) { await run.advance(wait); await run.processMessage(message); }
  await run.advance(%(rest)d);
  void scope.failures, scope.deadLetters;
  const outbox = run.emitted.filter(it => it.to === "outbox").map(it => it.message);
  console.log("RESULT " + JSON.stringify({ status: run.status, result: run.result, error: run.error, outbox }));
});
"""
# How a test obtains the `run` of each kind of worker, and the `scope` whose errors it acknowledges.
STARTS = {
    "act": 'const run = new Worker({ key: "default" }), scope = run;',
    "actor": 'const scope = deployProject(), run = scope.get(Worker, "default");',
    "workflow": 'const scope = deployProject(), run = scope.start(Worker, "default");',
}


@dataclass
class Case:
    title: str
    entry: str = ""
    files: dict[str, str] = field(default_factory=dict)
    blocks: dict[str, str] = field(default_factory=dict)

    @property
    def flags(self) -> dict[str, str]:
        return dict(line.split(" ", 1) for line in self.blocks.get("run", "").splitlines())

    @property
    def has_async_workers(self) -> bool:
        return bool(re.search(r"= (workflow|actor)\(", self.files[self.entry]))

    @property
    def kinds(self) -> dict[str, str]:
        """Returns the function that defines each exported worker."""
        return dict(re.findall(r"export const (\w+) = (act|actor|workflow)\b", self.files[self.entry]))

    @property
    def worker(self) -> str:
        return "Main" if "outcome" in self.blocks else self.flags.get("--worker") or next(iter(self.kinds))

    def timeline(self) -> tuple[list[tuple[int, Any]], int]:
        """Returns each message with the time before it, and the time after the last."""
        inputs, now = [], 0
        for line in self.blocks.get("messages", "").splitlines():
            message = json.loads(line)
            at, message = (message["$at"], message["$message"]) if '"$at"' in line else (now, message)
            inputs.append((at - now, message))
            now = at
        return inputs, int(self.flags.get("--until", now + HOUR_MS)) - now


def cases(pages: Iterable[Path]) -> Iterator[Case]:
    for page in pages:
        case = Case("")
        for title, language, path, body in HEADING_OR_BLOCK.findall(page.read_text()):
            if title:
                case = Case(title)
            elif path:
                case.files[path] = body
            elif language in ("js", "ts"):
                case.entry = f"case.{language}"
                case.files[case.entry] = body
            else:
                case.blocks[language] = body
                is_async = language in ("output", "outcome") and case.has_async_workers
                # Only a node can lower a limit, so the tools cannot be compared on the cases that do.
                if is_async and "--limits" not in case.blocks.get("run", ""):
                    yield case


def outcome(view: dict[str, Any], outbox: list[Any]) -> str:
    """Returns what all tools must agree on, with times relative to the start."""
    code = (view.get("error") or {}).get("code") if view["status"] in ("failed", "suspended") else None
    text = json.dumps([view["status"], view.get("result"), code, outbox], sort_keys=True)
    text = re.sub(r"\b\d{12,13}\b", lambda time: str(int(time[0]) - view.get("started_ms", SIMULATED_START_MS)), text)
    # Each cluster generates its own keys for children.
    return re.sub(r"~[0-9a-z]+", "~", text)


def differs_from_history(forked: dict[str, Any]) -> bool:
    fields = {"status": "status_then", "result": "result_then", "now": "then"}
    return any(forked.get(in_fork) != forked.get(in_history) for in_fork, in_history in fields.items())


class Tools:
    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.testbed, self.troupe = testbed, troupe
        self.address = f"127.0.0.1:{next(testbed.ports)}"

    def write(self, case: Case, name: str) -> Path:
        directory = self.testbed.directory / name
        for path, text in {**case.files, "messages": case.blocks.get("messages", "")}.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_text(text)
        return directory

    def request(self, path: str, body: object = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.address}{path}", data, 60) as response:
            return json.load(response)

    def advance(self, time_ms: int) -> None:
        self.request("/v1/dev/clock", {"advance": f"{time_ms}ms"})

    def in_run(self, case: Case, directory: Path, root: str) -> tuple[str, list[Any]] | None:
        """Returns the outcome and all messages, or None if the script does not compile."""
        flags = [part for flag in {**case.flags, "--worker": case.worker}.items() for part in flag]
        command: list[str | Path] = [self.troupe, "run", case.entry, "--messages", "messages", *flags]
        done = subprocess.run(command, cwd=directory, env=environment(), capture_output=True, text=True, timeout=120)
        if not done.stdout:
            return None
        *sent, end = map(json.loads, done.stdout.splitlines())
        own = [it for it in sent if it["from"] == root or "/~" in it["from"]]
        return outcome(end, [it["message"] for it in own if it["to"] == "outbox"]), sent

    def in_test(self, case: Case, directory: Path, worker: str) -> str:
        inputs, rest = case.timeline()
        start = STARTS[case.kinds[worker]]
        text = TEST % dict(worker=worker, entry=case.entry, start=start, inputs=json.dumps(inputs), rest=rest)
        (directory / "case.test.js").write_text(text)
        command: list[str | Path] = [self.troupe, "test", "case.test.js", "--timeout", "100000"]
        done = subprocess.run(command, cwd=directory, env=environment(), capture_output=True, text=True, timeout=120)
        if not (line := re.search(r"RESULT (.*)", done.stdout + done.stderr)):
            return done.stdout + done.stderr
        view = json.loads(line[1])
        return outcome(view, view["outbox"])

    def on_node(self, case: Case, directory: Path, worker: str, expected: str, active_ms: int) -> dict[str, object]:
        """Returns the outcome on a new node, and those of forks from its first steps."""
        options: list[str | Path] = ["--clock", "manual", "--http", self.address, "--data", directory / "data"]
        node = self.testbed.start(f"{directory.name}-node", [self.troupe, "dev", directory / case.entry, *options])
        instances = f"/v1/workers/{worker}/instances"
        until("the start", lambda: self.request(f"{instances}?if_exists=attach&wait=turn", {"key": "default"}))
        inputs, rest = case.timeline()
        for wait, message in inputs:
            self.advance(wait)
            self.request(f"{instances}/default/messages", message)
        # A node commits each timer, so an hour of retries would be slow, and it deletes a run days after its end.
        passed, actual = 0, ""
        while passed < rest and (passed < active_ms or actual != expected):
            step = min(rest - passed, DAY_MS, 3 * passed + 5000)
            self.advance(step)
            passed, view = passed + step, self.request(f"{instances}/default")
            actual = outcome(view, [it["message"] for it in self.request(f"{instances}/default/outbox")["messages"]])
        results: dict[str, object] = {"node": actual}
        for step in range(1, min(view["step"], FORKS_MAX + 1)):
            fork = ["fork", f"{worker}/default", "--at", str(step), "--live", "--for", f"{passed + HOUR_MS}ms"]
            forked = json.loads(run(self.troupe, *fork, "--url", f"http://{self.address}", "--output", "json"))
            changed = [it for it in forked["instances"] if differs_from_history(it)]
            results[f"fork at {step}"] = forked["then"] + forked["now"] + changed or expected
        node.kill()
        self.testbed.servers.remove(node)
        return results


def compare(tools: Tools, case: Case, directory: Path, counts: Counter[str]) -> tuple[str | None, dict[str, object]]:
    """Returns the outcome of `troupe run`, and the results of the tools that disagree with it."""
    worker = case.worker
    if not (reference := tools.in_run(case, directory, f"{worker}/default")):
        return None, {}
    expected, sent = reference
    results = tools.on_node(case, directory, worker, expected, max((it["at"] for it in sent), default=0))
    # A test of a tree has only one worker and its children, and records the messages to others.
    calls_by_name = any(f"call({it['from'].split('/')[0]}," in case.files[case.entry] for it in sent)
    is_alone = not calls_by_name and all(it["from"] == f"{worker}/default" or "/~" in it["from"] for it in sent)
    if is_alone or case.kinds[worker] != "act":
        results["test"] = tools.in_test(case, directory, worker)
    if "outcome" in case.blocks:
        results["outcome"] = json.dumps(json.loads(case.blocks["outcome"]), sort_keys=True)
    counts.update(tool.split()[0] for tool in results)
    return expected, {tool: result for tool, result in results.items() if result != expected}


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    parser.add_argument("--only", default="", help="a part of the titles of the cases to run")
    parser.add_argument("pages", type=Path, nargs="*", default=PAGES, help="the files of the cases (default: all)")
    options = parser.parse_args()
    tools, problems = Tools(testbed, options.troupe.resolve()), []
    counts: Counter[str] = Counter()
    for number, case in enumerate(cases(options.pages)):
        if options.only not in case.title:
            continue
        expected, different = compare(tools, case, tools.write(case, f"c{number}"), counts)
        if expected is None:
            problems.append(f"{case.title}: `troupe run` printed nothing")
        if different:
            problems.append(f"{case.title}\n  run: {expected}\n  different: {different}")
    print(f"compared with `troupe run`: {dict(counts)}")
    if problems or not counts:
        raise Failure("\n".join(problems) or "no case has run")


if __name__ == "__main__":
    main(test)
