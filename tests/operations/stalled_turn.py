#!/usr/bin/env python3
"""Follows "Quarantine a turn" of docs/operate/isolation.md on three nodes, under a load of transfers with a ledger.

The turn limit is raised a hundredfold, so that one turn stalls every replica. Afterwards every transfer must have been
applied exactly once and the replicas must agree, including one that replays the log without the option.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import json
import re
import shlex
import subprocess
import time
from pathlib import Path
from typing import Any

from memory import MemoryGuard
from steps import await_redundancy, check_logs, groups
from testbed import Cluster, Failure, Server, Testbed, environment, main, until
from transfers import Transfers

SETTINGS = {"limits.turn_instructions": 1_000_000_000}
SCRIPT = """
import { actor } from "troupe";

export const Report = actor(class {
  total = 0;
  add(n) { return this.total += n; }
  build() { for (let n = 1; ; n++) this.total = Math.sin(n) ** Math.tan(n); }
});
"""


def doctor(cluster: Cluster) -> str:
    """Returns the output of `troupe doctor`, whatever its verdict."""
    url = f"https://127.0.0.1:{cluster.nodes[0].port}"
    env = {"TROUPE_AUTHORITY": str(cluster.secrets / "ca.crt"), "TROUPE_TOKEN_FILE": str(cluster.token_file)}
    command: list[str | Path] = [cluster.troupe, "doctor", "--url", url, "--output", "json"]
    try:
        result = subprocess.run(command, capture_output=True, text=True, env=environment(env), timeout=30)
    except subprocess.TimeoutExpired:
        raise Failure("`troupe doctor` did not respond") from None
    return "\n".join(check["found"] for check in json.loads(result.stdout))


def restart(node: Server, order: str | None) -> None:
    node.kill()
    node.options = {**node.options, "env": {"TROUPE_QUARANTINE": order} if order else {}}
    node.start()


def await_agreement(cluster: Cluster) -> None:
    def agree() -> bool:
        statuses: list[Any] = [json.loads(cluster.request(node, "GET", "/v1/cluster")[1]) for node in cluster.nodes]
        hashes = {status["shards"][0]["state_hash"] for status in statuses}
        return len(hashes) == 1 and all(hashes)

    until("the replicas to have the same state", agree)
    groups(cluster)


def stall(cluster: Cluster) -> str:
    """Starts the turn, and returns the value of `--quarantine` that `troupe doctor` suggests."""
    connection = cluster.connect(cluster.nodes[0])
    path = "/v1/workers/Report/instances/may/messages"
    connection.request("POST", path, json.dumps({"type": "build", "args": []}), cluster.authorization)
    began = time.monotonic()
    pattern = r"E-turn-stalled: a turn of Report/may .* --quarantine (.*)"
    found = until("`troupe doctor` to name the instance", lambda: re.search(pattern, doctor(cluster)))
    print(f"named after {time.monotonic() - began:.0f} s: {found[0]}", flush=True)
    if "Report/may" not in cluster.command("cluster", "status"):
        raise Failure("`troupe cluster status` does not name the instance")
    connection.close()
    return shlex.split(found[1])[0]


def drill(cluster: Cluster) -> None:
    script = cluster.testbed.directory / "report.js"
    script.write_text(SCRIPT)
    cluster.command("deploy", script)
    cluster.command("call", "Report/may", "add", "7")
    transfers = Transfers(cluster, 30)
    transfers.start()
    transfers.proceed()

    order = stall(cluster)
    first, second, third = cluster.nodes
    restart(first, order)
    restart(second, order)
    until("the quarantine to wait for the third node", lambda: f"waits for {third.name} to" in doctor(cluster))
    restart(third, order)
    until("the nodes to be ready", cluster.is_ready)
    transfers.proceed()

    shown = cluster.command("get", "Report/may")
    if "suspended" not in shown or "E-quarantined" not in shown:
        raise Failure(f"the instance is not quarantined:\n{shown}")
    # A replay of the history must not run the turn either.
    cluster.command("history", "Report/may")

    for node in (first, second):
        restart(node, None)
        await_redundancy(cluster, node)
    third.kill()
    (third.data / "state").rename(third.directory / "lost-state")
    restart(third, None)
    await_redundancy(cluster, third)
    transfers.proceed()

    script.write_text(SCRIPT.replace("n = 1; ; n++", "n = 0; n < 0; n++"))
    cluster.command("deploy", script, "--migrate")
    if "suspended" in cluster.command("get", "Report/may"):
        cluster.command("resume", "Report/may")
    if (total := cluster.command("call", "Report/may", "add", "1").strip()) != "8":
        raise Failure(f"the instance has the total {total} instead of 8")
    transfers.stop()
    print(f"{transfers.verify()} transfers were applied exactly once", flush=True)
    await_agreement(cluster)

    restart(first, order.replace("Report/may", "Account"))
    until("a late quarantine to be refused", lambda: cluster.is_ready() and "is ignored" in doctor(cluster))
    await_agreement(cluster)
    check_logs(cluster)


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    with MemoryGuard(testbed):
        drill(Cluster(testbed, parser.parse_args().troupe, SETTINGS, {}))


if __name__ == "__main__":
    main(test)
