#!/usr/bin/env python3
"""Finds operations whose CPU time outgrows their metered cost.

Each probe runs until it ends or reaches a limit. Its CPU time on the apply threads is compared with that of an empty
loop under the same limits. A probe that awaits is divided into turns, and may be charged several times the limit; its
time is then divided by that multiple. The probes are generated: every built-in that a script can reach, on large
values; every combination of a scope, an operation of the scheduler and a shape of program; and every use that the
scheduler makes of a script's value, on large ones.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import re
import select
import statistics
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from testbed import HOST, Failure, Testbed, main, plain_request, run

DEFAULT_LIMITS = {"turn_instructions": 10_000_000, "turn_allocated_bytes": 64 << 20, "turn_regex_steps": 10_000_000}
# Built-ins cost the same in each call, so a fraction of the default limits is enough to measure them.
SMALL_LIMITS = {"turn_instructions": 100_000, "turn_allocated_bytes": (64 << 20) // 100, "turn_regex_steps": 100_000}
# With this `budget`, a job gets no more than a turn. The node's settings are lower by these factors.
BUDGET = 32
FACTORS = {"turn_instructions": BUDGET, "turn_regex_steps": BUDGET, "turn_allocated_bytes": 8}

IMPORTS = 'import { call, FinalError, race, saga, send, sleep, state, step, until, workflow } from "troupe";'
SCOPES = {
    "none": "f()",
    "rerun": "step('s' + n, f, { rerun: true, retry: { attempts: 3 } })",
    "saga": "saga(async () => { await step('u' + n, () => {}, { undo: () => {} }); await f(); })",
    "step": "step('s' + n, f)",
    "race": "race([f, () => sleep(1e6)])",
}
OPERATIONS = {
    "return": "await n",
    "throw": "await n; throw new FinalError('no')",
    "call": "await call('Ledger', { n })",
    "send": "send('Ledger', { n })",
    "sleep": "await sleep(1e6)",
    "until": "await until(() => turn >= n); turn++",
    "timer": "timers.push(setTimeout(() => {}, 1e6)); if (n % 2) clearTimeout(timers[n >> 1])",
    "uuid": "crypto.randomUUID(); Date.now()",
}
SHAPES = {
    "deep": "const down = n => scope(n, async () => { await n; await (n < 4000 ? down(n + 1) : work(n)); }); "
    "await down(0);",
    "deep, busy": "const down = n => scope(n, async () => { await n; work(n).catch(() => {}); await down(n + 1); }); "
    "await down(0);",
    "wide": "await Promise.allSettled(Array.from({ length: 4000 }, (_, n) => scope(n, () => work(n))));",
    "wide, cancelled": "await race([() => Promise.all(Array.from({ length: 4000 }, "
    "(_, n) => scope(n, () => work(n)))), async () => {}]);",
    "long": "for (let n = 0; ; n++) { scope(n, () => work(n)).catch(() => {}); await n; }",
}

# The large values that each of `USES` gets as `v`, and a statement that changes one.
VALUES = {
    "array": ("Array.from({ length: 80000 }, (_, id) => ({ id }))", "v.pop()"),
    "queue": ("Array(200000).fill(0)", "v.unshift(0)"),
    "object": ("Object.fromEntries(Array.from({ length: 32768 }, (_, n) => ['k' + n, n]))", "v.more = 1"),
    "map": ("new Map(Array.from({ length: 32768 }, (_, n) => [n, n]))", "v.set(-1, 0)"),
    "emptied map": (
        "(m => { for (let n = 0; n < 30000; n++) m.delete(n); return m; })"
        "(new Map(Array.from({ length: 60000 }, (_, n) => [n, n])))",
        "v.delete(59999)",
    ),
    "bytes": ("new Uint8Array(4e6)", "v[0]++"),
    "texts": ("Array.from({ length: 120 }, (_, n) => '\u2603'.repeat(20000) + n)", "v[0] += 'x'"),
    "error": ("new Error('\u2603'.repeat(1e6))", "v.message += 'x'"),
    "bigints": ("Array(1000).fill(7n ** 20000n)", "v[0]++"),
}
FOREVER = "for (let n = 0; ; n++)"
IN_RERUN = "await step('outer', async () => { %s }, { rerun: true });"
USES = {
    "until": f"{FOREVER} await until(() => {{ CHANGE; return true; }});",
    "many conditions": "for (let n = 0; n < 9000; n++) until(() => { CHANGE; return false; }).then(); "
    f"{FOREVER} await until(() => true);",
    "key": f"{FOREVER} try {{ await step('s', () => {{}}, {{ key: v }}); }} catch {{}}",
    "option": f"{FOREVER} try {{ await until(() => true, v); }} catch {{}}",
    "duration": f"{FOREVER} try {{ sleep(v); }} catch {{}}",
    "message": f"{FOREVER} try {{ send('Ledger', [v, new Map()]); }} catch {{}}",
    "state": f"{FOREVER} try {{ state(v, {{ as: v }}); }} catch {{}}",
    "failed undo": f"{FOREVER} await saga(async () => {{ "
    "await step('s', () => {}, { repeat: true, undo: () => { throw new FinalError('no', { cause: v }); } }); "
    "throw new FinalError('no'); }).catch(() => {});",
    "rejection": "for (let n = 0; n < 100; n++) Promise.reject(v); await sleep('1d');",
    "step input": IN_RERUN % f"{FOREVER} await step('s', () => {{ v; }}, {{ repeat: true }});",
    "step result": IN_RERUN % f"{FOREVER} await step('s', () => v, {{ repeat: true }});",
}


@dataclass(frozen=True)
class Probe:
    name: str
    worker: str
    input: object = None


class Node:
    """A single node with a script. It is replaced if a probe does not end."""

    def __init__(self, testbed: Testbed, troupe: Path, script: Path, limits: dict[str, int]) -> None:
        self.testbed, self.troupe, self.script, self.limits = testbed, troupe, script, limits
        self.keys = itertools.count()
        self.start()

    def start(self) -> None:
        name = f"node-{len(self.testbed.servers)}"
        limits: dict[str, Any] = {f"limits.{name}": value // FACTORS[name] for name, value in self.limits.items()}
        self.server = self.testbed.start_node(name, [self.troupe], shards=1, **limits).await_ready()
        run(self.troupe, "deploy", self.script, "--url", self.server.url)
        self.connection = http.client.HTTPConnection(HOST, self.server.port, timeout=120)

    def cpu_ms(self) -> float:
        nanos = 0
        for task in Path(f"/proc/{self.server.pid}/task").iterdir():
            with contextlib.suppress(OSError):
                if (task / "comm").read_text().startswith("apply"):
                    nanos += int((task / "schedstat").read_text().split()[0])
        return nanos / 1e6

    def charged_limits(self) -> float:
        """Returns the cost of all finished turns, as a multiple of the limit."""
        _, metrics = plain_request(self.server.port, "GET", "/metrics")
        counts = re.findall(r"^troupe_worker_instructions_total\S* (\S+)$", metrics, re.MULTILINE)
        return sum(map(float, counts)) / self.limits["turn_instructions"]

    def measure(self, probe: Probe, limit_ms: float = 60_000) -> float:
        """Returns the CPU time of a probe for each limit that it was charged. It is cut off at about `limit_ms`."""
        is_divisible = probe.worker != "Probe"
        earlier_limits = self.charged_limits() if is_divisible else 0
        start, before = {"key": str(next(self.keys)), "input": probe.input}, self.cpu_ms()

        def time_per_limit() -> float:
            limits = self.charged_limits() - earlier_limits if is_divisible else 0
            return (self.cpu_ms() - before) / max(limits, 1)

        self.connection.request("POST", f"/v1/workers/{probe.worker}/instances?wait=turn", json.dumps(start))
        while not select.select([self.connection.sock], [], [], 0.1)[0]:
            if self.cpu_ms() - before > limit_ms:
                used = time_per_limit()
                self.server.kill()
                self.start()
                return used
        response = self.connection.getresponse()
        text = response.read()
        if response.status in (400, 404):
            raise Failure(f"{probe.name} did not run: {text!r}")
        if is_divisible:
            # This also waits for the turn that is running, whose cost is not counted before it ends.
            run(self.troupe, "kill", "--yes", "--all", probe.worker, "--url", self.server.url)
        return time_per_limit()


def built_ins(node: Node) -> Iterator[Probe]:
    listed = run(node.troupe, "call", "Probes/all", "list", "--url", node.server.url)
    for kind, owner, name, lists in json.loads(json.loads(listed)):
        for values in lists:
            title = f"{kind} {owner}{'.' * bool(name)}{name}({', '.join(values)})"
            yield Probe(title, "Probe", [kind, owner, name, values])


def scheduler_script() -> tuple[str, list[Probe]]:
    """Returns a script with a worker for each probe of the scheduler, and those probes."""
    lines = [IMPORTS, f"const options = {{ budget: {BUDGET} }};"]
    lines.append("export const Loop = workflow(async () => { for (;;); }, options);")
    probes = []
    for number, names in enumerate(itertools.product(SCOPES, OPERATIONS, SHAPES)):
        scope, operation, shape = names
        lines.append(
            f"export const W{number} = workflow(async () => {{ let turn = 0; const timers = []; "
            f"const scope = (n, f) => {SCOPES[scope]}; const work = async n => {{ {OPERATIONS[operation]}; }}; "
            f"{SHAPES[shape]} }}, options);"
        )
        probes.append(Probe(f"scheduler {operation} in {scope} ({shape})", f"W{number}"))
    for (value, (create, change)), (use, body) in itertools.product(VALUES.items(), USES.items()):
        worker = f"W{len(probes)}"
        lines.append(
            f"export const {worker} = workflow(async () => {{ const v = {create}; "
            f"{body.replace('CHANGE', change)} }}, options);"
        )
        probes.append(Probe(f"scheduler {use} with {value}", worker))
    return "\n".join(lines), probes


def survey(node: Node, baseline: Probe, probes: list[Probe], options: argparse.Namespace) -> list[str]:
    """Prints the slowest probes, and returns those that exceed the factor twice."""
    probes = [probe for probe in probes if re.search(options.only, probe.name)]
    if not probes:
        return []
    unit_ms = statistics.median(node.measure(baseline) for _ in range(5))
    limit_ms = max(unit_ms * options.factor * 1.2, 500)
    factors = {}
    for probe in probes:
        factor = node.measure(probe, limit_ms) / unit_ms
        if options.factor < factor < limit_ms / unit_ms:
            factor = min(factor, node.measure(probe, limit_ms) / unit_ms)
        factors[probe.name] = factor
        if factor > options.factor:
            print(f"too slow: {probe.name}: {factor:.0f}", flush=True)
    print(f"{len(probes)} probes; an empty loop takes {unit_ms:.1f} ms; the slowest, as multiples of that:")
    for name in sorted(factors, key=factors.__getitem__, reverse=True)[:10]:
        print(f"{factors[name]:8.1f}  {name}", flush=True)
    return [name for name, factor in factors.items() if factor > options.factor]


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    parser.add_argument("--only", default="", help="a regular expression for the names of the probes to run")
    parser.add_argument("--factor", type=float, default=50, help="the allowed multiple of the time of an empty loop")
    options = parser.parse_args()
    troupe = options.troupe.resolve()

    node = Node(testbed, troupe, Path(__file__).with_name("metering_builtins.js"), SMALL_LIMITS)
    probes = list(built_ins(node))
    slow = survey(node, probes[0], probes, options)
    node.server.kill()

    source, probes = scheduler_script()
    script = testbed.directory / "scheduler.js"
    script.write_text(source)
    node = Node(testbed, troupe, script, DEFAULT_LIMITS)
    slow += survey(node, Probe("loop", "Loop"), probes, options)
    if slow:
        raise Failure(f"{len(slow)} probes took more than {options.factor:g} times as long as an empty loop")


if __name__ == "__main__":
    main(test)
