#!/usr/bin/env python3
"""Counts the instructions that a node executes per operation, and prints a Markdown table.

Each binary runs each workload on a new node under callgrind, with default settings. Unlike a rate, the count hardly
depends on the machine's load, so it can settle a difference of a few percent. It excludes the kernel, and includes the
node's periodic work. The responses to adds and workflows are verified.

With --check, three workloads must be within 10% of instructions.json, the baseline. A count that is much
lower also fails, because an outdated baseline would hide the next regression. --record rewrites the baseline.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage, 3 if valgrind is not installed.
"""

import argparse
import http.client
import json
import platform
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any, Protocol

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

import manifest
from testbed import HOST, Failure, Testbed, Unavailable, main, plain_request, until

SCRIPTS = Path(__file__).resolve().parents[2] / "node/bench/src/workers"
INSTANCES = 200
# Under callgrind, more clients make the node reject requests as overloaded.
CLIENTS = 8
BASELINE = Path(__file__).with_suffix(".json")
# The periodic work of a node and the size of its batches change a count by a few percent.
TOLERANCE = 0.1


class Client:
    """Sends requests, over one connection per thread."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.local = threading.local()

    def request(self, method: str, path: str, body: object = None) -> Any:
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection(HOST, self.port, timeout=300)
        text = None if body is None else json.dumps(body).encode()
        self.local.connection.request(method, f"/v1{path}", text, {"content-type": "application/json"})
        response = self.local.connection.getresponse()
        answer = response.read().decode()
        if response.status >= 300:
            raise Failure(f"{method} {path}: {response.status} {answer[:500]}")
        return json.loads(answer)


class Workload(Protocol):
    """The requests of one workload."""

    script: str
    # The number of operations per request.
    operations: int

    def prepare(self, client: Client, instance: int) -> None: ...
    def request(self, client: Client, number: int) -> None: ...


class Adds:
    script, operations = "trees/counter.js", 1

    def prepare(self, client: Client, instance: int) -> None:
        self.request(client, instance)

    def request(self, client: Client, number: int) -> None:
        path = f"/workers/Counter/instances/{number % INSTANCES}/messages"
        if "run" not in (answer := client.request("POST", path, {"type": "ADD", "amount": 1})):
            raise Failure(f"an add was not applied: {answer}")


class ActorAdds(Adds):
    script = "workflows/counter.js"

    def request(self, client: Client, number: int) -> None:
        path = f"/workers/Counter/instances/{number % INSTANCES}/messages"
        if "run" not in (answer := client.request("POST", path, {"type": "add", "args": [1]})):
            raise Failure(f"an add was not applied: {answer}")


class Workflows:
    script, operations = "trees/workflow.js", 1

    def prepare(self, client: Client, instance: int) -> None:
        self.request(client, instance)

    def request(self, client: Client, number: int) -> None:
        step = number % INSTANCES
        steps = [{"$address": f"WorkflowStep/{step}"}] * 5
        start = {"key": f"{{{step}}}/{number}", "message": {"steps": steps}}
        answer = client.request("POST", "/workers/Workflow/instances?wait=outcome", start)
        if answer.get("outcome", {}).get("result") != 15:
            raise Failure(f"wrong result of a workflow: {answer}")


class Steps:
    """Five steps, each of which calls an actor."""

    script = str(Path(__file__).with_name("programs") / "steps.js")
    operations = 5

    def prepare(self, client: Client, instance: int) -> None:
        self.request(client, instance)

    def request(self, client: Client, number: int) -> None:
        start = {"key": str(number), "config": str(number % INSTANCES)}
        answer = client.request("POST", "/workers/Steps/instances?wait=outcome", start)
        if answer.get("outcome", {}).get("result") != 15:
            raise Failure(f"wrong result of a workflow: {answer}")


class Hops:
    script, operations = "trees/ring.js", 10

    def prepare(self, client: Client, instance: int) -> None:
        config = {"next": {"$address": f"Ring/{(instance + 1) % INSTANCES}"}}
        client.request("POST", "/workers/Ring/instances", {"key": str(instance), "config": config})

    def request(self, client: Client, number: int) -> None:
        client.request("POST", f"/workers/Ring/instances/{number % INSTANCES}/messages", {"type": "TOKEN", "left": 10})


class ActorHops:
    script = "workflows/ring.js"
    operations = 10

    def prepare(self, client: Client, instance: int) -> None:
        link = {"type": "link", "args": [str((instance + 1) % INSTANCES)]}
        client.request("POST", f"/workers/Ring/instances/{instance}/messages", link)

    def request(self, client: Client, number: int) -> None:
        client.request("POST", f"/workers/Ring/instances/{number % INSTANCES}/messages", {"type": "pass", "args": [10]})


def count(options: argparse.Namespace, testbed: Testbed, troupe: Path, workload: Workload, clients: int) -> int:
    """Returns the instructions per operation."""
    profile = testbed.directory / "callgrind.out"
    callgrind = ["valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={profile}"]
    server = testbed.start_node("node", [*callgrind, troupe])
    # Under valgrind, a node needs longer than the launcher would wait.
    until("the node", lambda: plain_request(server.port, "GET", "/readyz")[0] == 200)
    control = partial(subprocess.run, check=True, capture_output=True)
    client = Client(server.port)
    source = (SCRIPTS / workload.script).read_text()
    client.request("POST", "/programs", manifest.deploy_request(troupe, Path(workload.script).name, source))
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(partial(workload.prepare, client), range(INSTANCES)))
        control(["callgrind_control", "--instr=on", str(server.pid)])
        list(pool.map(partial(workload.request, client), range(INSTANCES, INSTANCES + options.requests)))
    control(["callgrind_control", "--dump", str(server.pid)])
    server.kill()
    testbed.servers.remove(server)
    shutil.rmtree(server.data)
    dump = profile.with_name(f"{profile.name}.1")
    if options.profiles:
        script = SCRIPTS / workload.script
        shutil.copy(dump, options.profiles / f"{troupe.name}-{script.parent.name}-{script.stem}-{clients}.out")
    total = next(line for line in dump.read_text().splitlines() if line.startswith("totals:"))
    operations: int = options.requests * workload.operations
    return int(total.split()[1]) // operations


# Each row has a name, a workload and a number of clients.
BASELINE_ROWS: list[tuple[str, Workload, int]] = [
    ("actor add", ActorAdds(), 1),
    ("actor hop", ActorHops(), CLIENTS),
    ("step", Steps(), CLIENTS),
]
OTHER_ROWS: list[tuple[str, Workload, int]] = [
    # The sizes of its batches change this count by up to 30%, which is too much for a baseline.
    ("actor add", ActorAdds(), CLIENTS),
    ("tree add", Adds(), 1),
    ("tree add", Adds(), CLIENTS),
    ("tree workflow", Workflows(), CLIENTS),
    ("tree hop", Hops(), CLIENTS),
]


def compare(options: argparse.Namespace, testbed: Testbed) -> None:
    print(f"| Workload | Clients | {' | '.join(troupe.name for troupe in options.troupe)} |")
    print("| --- | ---: |" + " ---: |" * len(options.troupe))
    for name, workload, clients in BASELINE_ROWS + OTHER_ROWS:
        if options.only in f"{name}, {clients}":
            counts = [count(options, testbed, troupe.resolve(), workload, clients) for troupe in options.troupe]
            print(f"| {name} | {clients} | {' | '.join(f'{one:,}' for one in counts)} |", flush=True)


def count_baseline_rows(options: argparse.Namespace, testbed: Testbed) -> dict[str, int]:
    troupe = options.troupe[0].resolve()
    return {
        f"{name}, {clients}": count(options, testbed, troupe, workload, clients)
        for name, workload, clients in BASELINE_ROWS
    }


def record(options: argparse.Namespace, testbed: Testbed) -> None:
    baselines = json.loads(BASELINE.read_text())
    counts = count_baseline_rows(options, testbed)
    baselines[platform.machine()] = {"requests": options.requests, "instructions": counts}
    BASELINE.write_text(json.dumps(baselines, indent=2) + "\n")


def check(options: argparse.Namespace, testbed: Testbed) -> None:
    baseline = json.loads(BASELINE.read_text()).get(platform.machine())
    if baseline is None:
        raise Unavailable(f"{BASELINE.name} has no counts for {platform.machine()}; add them with --record")
    options.requests = baseline["requests"]
    print("| Workload, clients | Baseline | Now | Ratio |")
    print("| --- | ---: | ---: | ---: |")
    changed = []
    for row, actual in count_baseline_rows(options, testbed).items():
        expected = baseline["instructions"][row]
        print(f"| {row} | {expected:,} | {actual:,} | {actual / expected:.2f} |")
        if abs(actual / expected - 1) > TOLERANCE:
            changed.append(row)
    if changed:
        raise Failure(f"the counts of {changed} differ from the baseline; if that is intended, use --record")


def run(options: argparse.Namespace, testbed: Testbed) -> None:
    if not shutil.which("valgrind"):
        raise Unavailable("valgrind is not installed")
    options.action(options, testbed)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, nargs="+", help="release binaries")
    parser.add_argument("--requests", type=int, default=300, help="requests per measurement (default: 300)")
    parser.add_argument("--only", default="", metavar="TEXT", help="measure only rows that contain TEXT: 'add, 8'")
    parser.add_argument("--profiles", type=Path, metavar="DIR", help="keep callgrind's profiles in this directory")
    actions = parser.add_mutually_exclusive_group()
    actions.add_argument("--check", dest="action", action="store_const", const=check, help="compare with the baseline")
    actions.add_argument("--record", dest="action", action="store_const", const=record, help="rewrite the baseline")
    parser.set_defaults(action=compare)
    arguments = parser.parse_args()
    if arguments.action is not compare and (len(arguments.troupe) > 1 or arguments.only):
        parser.error("--check and --record take one binary, and do not accept --only")
    main(partial(run, arguments))
