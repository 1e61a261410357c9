#!/usr/bin/env python3
"""Measures workflows whose steps run in an external service process, and prints Markdown tables.

socket    Calls per second of one service on the SDK's socket and as a bare NATS responder, in both languages.
restate   A workflow of five steps on Troupe and on Restate, with the steps in Node.js. Requires root,
          because all processes then run in a network namespace that has only loopback. With --nodes, the
          clients and Troupe's service connect to the first node.

Each measurement starts new servers with empty data in TMPDIR, and the systems alternate within each round. wrk runs
the clients in a closed loop. Each request starts a workflow under a new key and waits for its result, which is checked,
as is the number of steps that the service executed. Both systems make the start, each step and the result durable
before they proceed, and keep their default settings. The socket's concurrency is raised so that, like the others, it
does not limit the clients.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import ctypes
import json
import os
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in ("", "operations")]

import service_systems as systems
from testbed import HOST, ROOT, Failure, Server, Testbed, Unavailable, main, run, tool, until

from sdk import packages

PROGRAMS = Path(__file__).resolve().parent / "programs"
NATS_NPM, NATS_PIP = ["@nats-io/transport-node@3.4.0"], ["nats-py==2.16.0"]
RESTATE_NPM = ["@restatedev/restate-server@1.7.12", "@restatedev/restate-sdk@1.17.2"]
ROLES = ("server", "nats", "service", "wrk")
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")
CLONE_NEWNET = 0x40000000

Figures = dict[str, float]
Start = Callable[[Testbed], systems.System]


def sample(system: systems.System, wrk: Server) -> Figures:
    """Returns the clock, the steps executed so far, and the CPU seconds of each process and of the whole machine."""
    counters = {"clock": time.monotonic()}
    for name, server in {**system.processes, "wrk": wrk}.items():
        fields = Path(f"/proc/{server.pid}/stat").read_text().rpartition(")")[2].split()
        role = name.split()[0]
        counters[role] = counters.get(role, 0) + (int(fields[11]) + int(fields[12])) / TICKS_PER_SECOND
    user, nice, kernel, _idle, _io, *interrupts_and_steal = map(int, Path("/proc/stat").read_text().split()[1:9])
    counters["machine"] = (user + nice + kernel + sum(interrupts_and_steal)) / TICKS_PER_SECOND
    return {**counters, "steps": system.executions()}


def settled_executions(system: systems.System, steps: int) -> int:
    """Waits for the workflows that were in progress when wrk stopped, and returns the service's count."""
    counts = [system.executions()]

    def is_settled() -> bool:
        # Workflows advance in batches, so two counts in quick succession can be equal while some are in progress.
        time.sleep(0.5)
        counts.append(system.executions())
        return counts[-1] == counts[-2] and counts[-1] % steps == 0

    until(f"the service's count to stop at a multiple of {steps}", is_settled, 60)
    return counts[-1]


def request(system: systems.System, key: str, start: str, steps: int) -> list[str]:
    """Returns the path and body of a request."""
    body = system.body.replace("KEY", key).replace("INPUT", f'{{"start":{start},"steps":{steps}}}')
    return [system.path.replace("KEY", key), body]


def load(testbed: Testbed, system: systems.System, name: str, seconds: int, clients: int, steps: int) -> Figures:
    """Runs wrk once, verifies its work, and returns the figures per workflow.

    wrk's own rate omits the workflows in progress at its end, which penalizes the system with the longer latency. The
    rate is therefore taken from the service's count of steps, over a window that excludes the start and the end.
    """
    options = ["-t1", f"-c{clients}", f"-d{seconds + 2}s", "--timeout", "60s", "-s", str(PROGRAMS / "load.lua")]
    script_arguments = [*request(system, f"{name}-@", "@", steps), str(steps)]
    executed = settled_executions(system, steps)
    wrk = testbed.start(name, ["wrk", *options, f"http://{HOST}:{system.port}", "--", *script_arguments])
    time.sleep(1)
    before = sample(system, wrk)
    time.sleep(max(before["clock"] + seconds - time.monotonic(), 0))
    spent = {field: total - before[field] for field, total in sample(system, wrk).items()}
    if wrk.wait() != 0:
        raise Failure("wrk failed")

    correct, failed, p50_us, p99_us = map(int, wrk.log.read_text().splitlines()[-1].split())
    if failed or not correct or not spent["steps"]:
        raise Failure(f"{failed} requests failed and {correct} succeeded")
    executed = settled_executions(system, steps) - executed
    if not correct * steps <= executed <= (correct + clients) * steps:
        raise Failure(f"the service executed {executed} steps for {correct} workflows of {steps}")
    workflows, cpu = spent["steps"] / steps, {role: spent[role] for role in ROLES if role in spent}
    return {
        "rate": workflows / spent["clock"],
        "p50": p50_us / 1000,
        "p99": p99_us / 1000,
        "other": max(spent["machine"] - sum(cpu.values()), 0) / spent["clock"],
        **{role: total / workflows * 1e6 for role, total in cpu.items()},
    }


def measure(parent: Testbed, start: Start, options: argparse.Namespace, steps: int) -> Figures:
    with tempfile.TemporaryDirectory(dir=parent.directory) as directory:
        testbed = Testbed(Path(directory))
        testbed.ports = parent.ports
        try:
            system = start(testbed)
            until("a first workflow", lambda: systems.post(system.port, *request(system, "first", "0", steps)))
            load(testbed, system, "warm-up", options.warm_up, options.clients, steps)
            return load(testbed, system, "load", options.seconds, options.clients, steps)
        except Failure:
            testbed.print_logs()
            raise
        finally:
            testbed.close()


def alternate(
    testbed: Testbed, candidates: dict[str, Start], options: argparse.Namespace, steps: int
) -> dict[str, list[Figures]]:
    """Measures each candidate once per round. Every other round runs backwards, to cancel a drift in speed."""
    results: dict[str, list[Figures]] = {name: [] for name in candidates}
    for number in range(options.rounds):
        for name in reversed(candidates) if number % 2 else candidates:
            results[name].append(measure(testbed, candidates[name], options, steps))
            rounded = {field: round(value, 2) for field, value in results[name][-1].items()}
            print(f"round {number + 1}, {name}: {json.dumps(rounded)}", file=sys.stderr)
    return results


def median(rounds: list[Figures], field: str) -> float:
    return statistics.median(figures.get(field, 0) for figures in rounds)


def print_table(results: dict[str, list[Figures]], unit: str, per_workflow: int) -> None:
    """Prints the medians. The rate and CPU times are per `unit`; latencies are those of a whole workflow."""
    cpu_titles = [f"{title} CPU µs" for title in ("Server", "NATS", "Service", "wrk")]
    titles = ["System", f"{unit}/s", "Range", "Workflow p50 ms", "p99 ms", *cpu_titles, "Other cores"]
    print(f"\n| {' | '.join(titles)} |\n|{' --- |' * len(titles)}")
    for name, rounds in results.items():
        rates = [figures["rate"] * per_workflow for figures in rounds]
        cells = [name, f"{statistics.median(rates):,.0f}", f"{min(rates):,.0f} to {max(rates):,.0f}"]
        cells += [f"{median(rounds, field):,.1f}" for field in ("p50", "p99")]
        cells += [f"{median(rounds, role) / per_workflow:,.0f}" if role in rounds[0] else "" for role in ROLES]
        print(f"| {' | '.join(cells)} | {median(rounds, 'other'):.2f} |")
    print(f"\n| {unit}/s of | Divided by | Ratio of medians | Range of rounds | Goal |\n|{' --- |' * 5}")


def print_ratio(results: dict[str, list[Figures]], ours: str, theirs: str, goal: float) -> None:
    ratio = median(results[ours], "rate") / median(results[theirs], "rate")
    pairs = [one["rate"] / other["rate"] for one, other in zip(results[ours], results[theirs], strict=False)]
    verdict = f"{goal:g}: {'met' if ratio >= goal else 'missed'}"
    print(f"| {ours} | {theirs} | {ratio:.2f} | {min(pairs):.2f} to {max(pairs):.2f} | {verdict} |")


def compare_with_nats(testbed: Testbed, options: argparse.Namespace) -> None:
    # With this many calls in a workflow, its start and end are a small part of the work.
    steps = 20
    tool("nats.sh")
    languages = packages.install(testbed.directory, PROGRAMS, NATS_NPM, NATS_PIP)
    candidates: dict[str, Start] = {}
    for language in languages:
        start = partial(systems.troupe, binary=options.troupe, language=language, concurrency=options.concurrency)
        candidates[f"{language.name}, NATS responder"] = partial(start, bus="nats", concurrency=None)
        candidates[f"{language.name}, socket"] = partial(start, bus="nats")
        candidates[f"{language.name}, socket, embedded bus"] = partial(start, bus="embedded")
    results = alternate(testbed, candidates, options, steps)
    print(f"\n{options.clients} clients run workflows of {steps} calls. CPU times are per call.")
    print_table(results, "Calls", steps)
    for language in languages:
        print_ratio(results, f"{language.name}, socket", f"{language.name}, NATS responder", 0.8)


def isolate_network() -> None:
    """Moves this process, and so the processes that it starts, to a network namespace that has only loopback."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        reason = os.strerror(ctypes.get_errno())
        raise Unavailable(f"restate: not available: cannot create a network namespace: {reason}")
    run("ip", "link", "set", "lo", "up")


def compare_with_restate(testbed: Testbed, options: argparse.Namespace) -> None:
    steps = 5
    packages.require("node", "npm", "ip")
    language = packages.typescript(testbed.directory, PROGRAMS, RESTATE_NPM)
    tool("nats.sh")
    isolate_network()
    ours = partial(systems.troupe, binary=options.troupe, language=language, concurrency=options.concurrency)
    ours = partial(ours, bus="nats" if options.nodes > 1 else "embedded", nodes=options.nodes)
    restate = partial(systems.restate, language=language, nodes=options.nodes)
    theirs: dict[str, Start] = {
        "Restate, `ctx.run` steps": partial(restate, workflow="Runs"),
        "Restate, service calls": partial(restate, workflow="Calls"),
    }
    results = alternate(testbed, {"Troupe": ours, **theirs}, options, steps)
    print(f"\n{options.clients} clients run workflows of {steps} steps. CPU times are per workflow.")
    print_table(results, "Workflows", 1)
    for name in theirs:
        print_ratio(results, "Troupe", name, 5)


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def benchmark(testbed: Testbed) -> None:
    comparisons = {"socket": compare_with_nats, "restate": compare_with_restate}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("comparison", choices=comparisons)
    parser.add_argument("--troupe", type=Path, default=ROOT / "target/release/troupe", help="default: %(default)s")
    defaults = {"nodes": 1, "rounds": 3, "seconds": 5, "warm-up": 5, "clients": 64, "concurrency": 256}
    for name, default in defaults.items():
        parser.add_argument(f"--{name}", type=positive, default=default, metavar="N", help="default: %(default)s")
    options = parser.parse_args()
    options.troupe = options.troupe.resolve()
    if not options.troupe.is_file():
        parser.error(f"{options.troupe} does not exist; run cargo build --release, or pass --troupe")
    if options.nodes > 1 and options.comparison != "restate":
        parser.error("--nodes applies only to restate")
    if not shutil.which("wrk"):
        raise Unavailable("wrk: not available: install the load generator wrk, for example with apt")
    comparisons[options.comparison](testbed, options)


if __name__ == "__main__":
    main(benchmark)
