#!/usr/bin/env python3
"""Measures whether the CPU time of a node is proportional to the work, and prints Markdown tables.

fan-out   A parent that awaits 4,000 children and sums their results, against one with 1,000. Ideally the ratio is 4.
state     A small change to a state of 4 MB, against the same change to a state of 1 kB. Ideally the ratio is 1.

Each shape gets a new node with default settings. One client sends one request at a time, so that no two changes share
a log entry. The CPU time is that of all the node's threads, and includes writing the state to disk. Sizes alternate
within each round, and the tables show medians. Every result is verified.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage. It requires Linux.
"""

import argparse
import contextlib
import ctypes
import http.client
import json
import shutil
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

import manifest
from testbed import HOST, Failure, Testbed, main

CHILDREN = (1000, 4000)
# Each item takes about 100 bytes.
ITEMS = (10, 40_000)

TREE_CHILD = "const Child = act((self, { config, complete }) => complete(readState(config, n => 2 * n)));"
TREE_PARENT = """export const Subject = act((self, { config, complete }) =>
  forEach(readState(config, n => Array.from({ length: n }, (_, i) => i)),
    (item, { done }) => spawn(Child, item, { result: done }),
    { concurrency: WIDTH, results: all => complete(readState(all, all => all.reduce((a, b) => a + b, 0))) }));"""
WORKFLOW_PARENT = """import { forEach, spawn, workflow } from "troupe";
export const Child = workflow(async item => 2 * item);
export const Subject = workflow(async length => {
  const items = Array.from({ length }, (_, i) => i);
  const child = item => spawn(Child, item);
  return (await ALL).reduce((a, b) => a + b, 0);
});"""
FAN_OUTS = {
    "workflow, Promise.all": WORKFLOW_PARENT.replace("ALL", "Promise.all(items.map(child))"),
    "workflow, Promise.all of async functions": WORKFLOW_PARENT.replace(
        "ALL", "Promise.all(items.map(async item => await child(item)))"
    ),
    "workflow, forEach, 100 at a time": WORKFLOW_PARENT.replace("ALL", "forEach(items, child, { concurrency: 100 })"),
    "tree, forEach, 100 at a time": TREE_CHILD + TREE_PARENT.replace("WIDTH", "100"),
    "tree, forEach, 1,000 at a time": TREE_CHILD + TREE_PARENT.replace("WIDTH", "1000"),
}

HELPERS = """const text = i => String(i).padEnd(90, "x");
const list = (n, item) => Array.from({ length: n }, (_, i) => item(i));
"""
TREE_STATE = """export const Subject = act(() => withState(() => ({ count: 0 }), state => whileLoop(() =>
  waitFor(m => true, m => sequence([
    modifyState(state, computeState([m], m => s => {
      const n = m.args[0];
      return m.type === "fill" ? { count: 0, data: FILL } : { ...s, count: s.count + 1 };
    })),
    reply(m, readState(state, s => s.count))])))), { daemon: true, key: m => m.key });"""
ACTOR_STATE = """import { actor } from "troupe";
export const Subject = actor(class {
  count = 0;
  fill(n) { this.data = FILL; return this.count; }
  change(i) { CHANGE; return ++this.count; }
});"""
RECORDS = "list(n, i => ({ id: i, note: text(i).slice(0, 80) }))"
OBJECT = "Object.fromEntries(list(n, i => ['k' + i, text(i)]))"
STRING = "'x'.repeat(100 * n)"
MAP = "new Map(list(n, i => [i, text(i)]))"


def actor_state(fill: str, change: str) -> str:
    return ACTOR_STATE.replace("FILL", fill).replace("CHANGE", change)


STATES = {
    "actor, item of an array": actor_state(RECORDS, "this.data[i].id++"),
    "actor, property of an object": actor_state(OBJECT, "this.data['k' + i] = i"),
    "actor, entry of a Map": actor_state(MAP, "this.data.set(i, text(this.count))"),
    "actor, beside a string": actor_state(STRING, ""),
    "tree, beside an array": TREE_STATE.replace("FILL", RECORDS),
    "tree, beside an object": TREE_STATE.replace("FILL", OBJECT),
    "tree, beside a string": TREE_STATE.replace("FILL", STRING),
}


class Node:
    """A node on which one script is deployed."""

    def __init__(self, troupe: Path, port: int, pid: int, script: str) -> None:
        self.connection = http.client.HTTPConnection(HOST, port, timeout=120)
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
            raise Failure("cannot read the CPU time of the node")
        self.clock = clock.value
        self.post("/v1/programs", manifest.deploy_request(troupe, "subject.js", script))

    def cpu_seconds(self) -> float:
        return time.clock_gettime(self.clock)

    def post(self, path: str, body: object) -> object:
        """Sends a request, and repeats it while the node rejects it because its disk is behind."""
        for _ in range(600):
            self.connection.request("POST", path, json.dumps(body), {"content-type": "application/json"})
            response = self.connection.getresponse()
            text = response.read().decode()
            if response.status == 200:
                return json.loads(text)
            if response.status != 429:
                raise Failure(f"POST {path}: {response.status} {text[:500]}")
            time.sleep(0.1)
        raise Failure(f"TIMEOUT: the node kept rejecting POST {path}")


@contextlib.contextmanager
def running(testbed: Testbed, troupe: Path, script: str) -> Iterator[Node]:
    server = testbed.start_node("node", [troupe]).await_ready()
    yield Node(troupe, server.port, server.pid, script)
    server.kill()
    testbed.servers.remove(server)
    shutil.rmtree(server.data)


def fan_out(node: Node, key: str, children: int) -> float:
    """Returns the CPU milliseconds of one fan-out."""
    before = node.cpu_seconds()
    answer = node.post("/v1/workers/Subject/instances?wait=outcome", {"key": key, "config": children})
    used = node.cpu_seconds() - before
    outcome = answer.get("outcome") if isinstance(answer, dict) else None
    if not isinstance(outcome, dict) or outcome.get("result") != children * (children - 1):
        raise Failure(f"wrong result of {children} children: {answer}")
    return 1000 * used


def change(changes: int, node: Node, key: str, items: int) -> float:
    """Returns the CPU milliseconds of one change."""
    path = f"/v1/workers/Subject/instances/{key}/messages?wait=reply"
    node.post(path, {"type": "fill", "args": [items]})
    before = node.cpu_seconds()
    for count in range(1, changes + 1):
        if (answer := node.post(path, {"type": "change", "args": [count * 7919 % items]})) != count:
            raise Failure(f"change {count} of {items} items returned {answer}")
    return 1000 * (node.cpu_seconds() - before) / changes


def compare(options: argparse.Namespace, testbed: Testbed) -> None:
    states = {name: HELPERS + script for name, script in STATES.items()}
    tables: list[tuple[str, str, dict[str, str], tuple[int, int], Callable[[Node, str, int], float]]] = [
        ("fan-out", "1,000 children | 4,000 children", FAN_OUTS, CHILDREN, fan_out),
        ("state", "1 kB | 4 MB", states, ITEMS, partial(change, options.changes)),
    ]
    for title, columns, scripts, sizes, measure in tables:
        chosen = {name: script for name, script in scripts.items() if options.only in f"{title}, {name}"}
        if chosen:
            print(f"\n| {title}, CPU ms | {columns} | ratio |\n| --- | ---: | ---: | ---: |")
        for name, script in chosen.items():
            with running(testbed, options.troupe.resolve(), script) as node:
                rounds = [[measure(node, f"{size}-{at}", size) for size in sizes] for at in range(options.rounds)]
            small, large = (statistics.median(column) for column in zip(*rounds, strict=True))
            print(f"| {name} | {small:.2f} | {large:.2f} | {large / small:.1f} |", flush=True)


def positive(text: str) -> int:
    if (number := int(text)) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return number


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="a release binary")
    parser.add_argument("--rounds", type=positive, default=5, help="repetitions (default: 5)")
    parser.add_argument("--changes", type=positive, default=1000, help="changes per measurement (default: 1000)")
    parser.add_argument("--only", default="", metavar="TEXT", help="measure only shapes whose name contains TEXT")
    main(partial(compare, parser.parse_args()))
