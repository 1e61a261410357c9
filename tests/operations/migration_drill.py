#!/usr/bin/env python3
"""Migrates workflows on three nodes, in three scenarios.

orders        A job migrates waiting orders by replay, and a node is killed midway. Every order must move, and perform
              each step exactly once.
subscription  A loop whose history is pruned takes a new price with `--accept history` and not without, both while it
              waits and while it runs at full speed. It must keep its total, and replay while it is pruned.
pollers       Hundreds of runs wake four times a second, also while the others are checked. All must move.

Exit code: 0 if the drill passed, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import json
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from migration_orders import ORDERS, SERVICES, Client, check_ledgers, complete, edited, expect, place
from steps import await_redundancy
from testbed import HOST, Cluster, Failure, Server, Testbed, environment, main, tool, until

PLANS = Path(__file__).with_name("migration_plans.ts")
POLLERS = Path(__file__).with_name("migration_pollers.js")
POLLER_COUNT = 400
ACCOUNT = "monthly"
PRUNINGS = 20
COMMAND_SECONDS = 900


def client_of(cluster: Cluster, node: Server) -> Client:
    return Client(partial(cluster.connect, node), cluster.authorization)


def troupe(cluster: Cluster, node: Server, *arguments: str, status: int = 0) -> str:
    """Runs a command against a node, and returns its standard output. It must exit with `status`."""
    options = ["--url", f"https://{HOST}:{node.port}", "--authority", str(cluster.secrets / "ca.crt")]
    command = [str(cluster.troupe), *arguments, *options]
    env = environment({"TROUPE_TOKEN_FILE": str(cluster.token_file)})
    result = subprocess.run(command, capture_output=True, text=True, env=env, timeout=COMMAND_SECONDS)
    if result.returncode != status:
        raise Failure(f"troupe {' '.join(arguments)} exited with {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout


def with_helper(source: str, action: str) -> str:
    """Extracts a completed step into a function."""
    step = f'await step("{action}", () => backend.perform("{action}", id, 0));'
    helper = f"async function {action}(backend: any, id: number): Promise<void> {{\n  {step}\n}}\n"
    return edited(source, step, f"await {action}(backend, id);") + helper


def count_orders(client: Client) -> tuple[int, int]:
    """Returns the numbers of running orders on the deployed program and on earlier ones."""
    versions = client.request("GET", "/programs/Order/versions")["versions"]
    moved = sum(version["running"] for version in versions if version["current"])
    return moved, sum(version["running"] for version in versions) - moved


def migrate_and_kill(cluster: Cluster, victim: Server, source: str) -> None:
    survivor = next(node for node in cluster.nodes if node is not victim)
    client = client_of(cluster, survivor)
    client.deploy(ORDERS.name, source)
    with ThreadPoolExecutor(1) as pool:
        command = pool.submit(troupe, cluster, survivor, "migrate", "Order")
        # `until` polls too slowly to catch a release build midway.
        while not (counts := count_orders(client))[0] and not command.done():
            time.sleep(0.01)
        victim.kill()
        command.result()
    if not all(counts):
        raise Failure("the job had ended before the kill; increase --runs")
    expect("orders on an earlier program", count_orders(client)[1], 0)
    print(f"killed {victim.name} with {counts[0]} orders moved and {counts[1]} left; the job completed", flush=True)
    victim.start()
    await_redundancy(cluster, victim)


def orders(cluster: Cluster, options: argparse.Namespace) -> None:
    client = client_of(cluster, cluster.nodes[0])
    for script in (SERVICES, ORDERS):
        client.deploy(script.name, script.read_text())
    place(client, options.runs)
    source = edited(ORDERS.read_text(), '"shipped"', '"sent"')
    # The leader of the system group runs the job. The API does not name it, so each node is killed in one migration.
    for victim, action in zip(cluster.nodes, ("validate", "label", "pick"), strict=False):
        source = with_helper(source, action)
        migrate_and_kill(cluster, victim, source)
    complete(client, range(options.runs), "sent")
    check_ledgers(client, options.runs)
    print(troupe(cluster, cluster.nodes[0], "verify", "Order", "--complete"), end="")
    print(f"each of {options.runs} orders performed each step exactly once", flush=True)


class Subscription:
    """One run of `Plan`, and the `Billing` instance that records its charges."""

    def __init__(self, cluster: Cluster, rounds: int) -> None:
        self.client = client_of(cluster, cluster.nodes[0])
        self.troupe = partial(troupe, cluster, cluster.nodes[0])
        for script in (SERVICES, PLANS):
            self.client.deploy(script.name, script.read_text())
        self.allow(rounds)
        start = {"key": ACCOUNT, "input": {"account": ACCOUNT}}
        self.client.request("POST", "/workers/Plan/instances?wait=turn", start)

    def state(self, worker: str) -> Any:
        return self.client.instance(worker, ACCOUNT)["state"][0]

    def allow(self, rounds: int) -> None:
        self.client.call("Billing", ACCOUNT, "allow", rounds)

    def await_round(self, goal: int) -> None:
        """Waits for as long as the loop makes progress."""
        while (done := self.state("Plan")["rounds"]) < goal:
            time.sleep(0.25)
            until(f"a round after {done}", lambda: self.state("Plan")["rounds"] > done)

    def reprice(self, cents: int) -> None:
        self.client.deploy(PLANS.name, edited(PLANS.read_text(), "PRICE = 900", f"PRICE = {cents}"))
        (refused,) = json.loads(self.troupe("migrate", "Plan", "--output", "json", status=1))["migrated"]
        expect(f"the risks in {refused}", [wait.get("accept") for wait in refused["waits"]], ["history"])
        (accepted,) = json.loads(self.troupe("migrate", "Plan", "--accept", "history", "--output", "json"))["migrated"]
        expect(f"moved runs in {accepted}", accepted["moved"], 1)

    def verify_during_pruning(self) -> None:
        """Replays the history again and again, until it has lost its oldest steps several times."""
        oldest_steps: set[int] = set()

        def try_verification() -> bool:
            view = self.client.request("GET", f"/workers/Plan/instances/{ACCOUNT}/verification")
            expect(f"the difference in {view}", view.get("first_difference"), None)
            # A replay starts at a snapshot, and this short a history sometimes has none.
            if "from" in view:
                oldest_steps.add(view["from"])
            return len(oldest_steps) > PRUNINGS

        deadline = time.monotonic() + COMMAND_SECONDS
        while not try_verification():
            if time.monotonic() > deadline:
                raise Failure("the history of the running loop is not being pruned")

    def stop(self) -> dict[str, int]:
        """Makes the loop wait, compares its total with the charges, and returns their number by price."""

        def is_waiting() -> bool:
            return not self.client.instance("Plan", ACCOUNT).get("calls")

        self.allow(0)
        until("the loop to wait", is_waiting)
        billing = self.state("Billing")
        charges: dict[str, int] = billing["roundsByPrice"]
        total = sum(int(cents) * count for cents, count in charges.items())
        expect("repeated or skipped rounds", billing["outOfOrder"], 0)
        expect("the plan's state", self.state("Plan"), {"rounds": billing["rounds"], "total": total, "isDue": False})
        return charges


def subscription(cluster: Cluster, options: argparse.Namespace) -> None:
    plan = Subscription(cluster, options.rounds)
    plan.await_round(options.rounds)
    until("the history to be pruned", lambda: plan.client.instance("Plan", ACCOUNT)["history_first"] > 1)
    plan.reprice(1200)
    expect("the charges", plan.stop(), {"900": options.rounds})
    print(f"a waiting loop took a new price after {options.rounds} rounds", flush=True)

    plan.allow(2**53)
    plan.client.call("Plan", ACCOUNT, "renew")
    plan.await_round(options.rounds + 100)
    plan.verify_during_pruning()
    plan.reprice(1500)
    plan.await_round(plan.state("Plan")["rounds"] + 100)
    charges = plan.stop()
    expect("the prices", set(charges), {"900", "1200", "1500"})
    expect("charges at the first price", charges["900"], options.rounds)
    print(plan.troupe("verify", "Plan"), end="")
    print(f"a running loop took a new price and kept its total; rounds by price: {charges}", flush=True)


def pollers(cluster: Cluster, _: argparse.Namespace) -> None:
    node, script = cluster.nodes[0], cluster.testbed.directory / POLLERS.name
    script.with_name("node_modules").symlink_to(tool("packages.sh").resolve().with_name("node_modules"))
    script.write_text(POLLERS.read_text())
    troupe(cluster, node, "deploy", str(script))
    client = client_of(cluster, node)
    for key in range(POLLER_COUNT):
        client.request("POST", "/workers/Poller/instances?wait=turn", {"key": str(key), "input": {"polls": 10_000}})
    helper = "async function pause() {\n  await sleep(250);\n}\n"
    script.write_text(edited(POLLERS.read_text(), "sleep(250)", "pause()") + helper)
    troupe(cluster, node, "deploy", str(script))
    (report,) = json.loads(troupe(cluster, node, "migrate", "Poller", "--output", "json"))["migrated"]
    expect(f"moved runs in {report}", report["moved"], POLLER_COUNT)
    print(f"each of {POLLER_COUNT} busy runs moved", flush=True)


def drill(options: argparse.Namespace, testbed: Testbed) -> None:
    # Orders need their whole history, and the subscription must lose its own.
    scenarios: list[tuple[Callable[[Cluster, argparse.Namespace], None], dict[str, int]]] = [
        (orders, {}),
        (subscription, {"history_mib": 1}),
        (pollers, {"shards": 1}),
    ]
    for scenario, settings in scenarios:
        if options.only in (None, scenario.__name__):
            own = Testbed(testbed.directory / scenario.__name__)
            own.directory.mkdir()
            own.servers = testbed.servers
            scenario(Cluster(own, options.troupe, settings, {}), options)
            own.close()
            testbed.servers.clear()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary")
    parser.add_argument("--runs", type=int, default=2000, help="waiting orders (default: 2000)")
    parser.add_argument("--rounds", type=int, default=20_000, help="rounds before the new price (default: 20000)")
    parser.add_argument("--only", choices=("orders", "subscription", "pollers"), help="run only this scenario")
    main(partial(drill, parser.parse_args()))
