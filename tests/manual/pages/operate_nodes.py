"""The nodes, workers and terminal commands that the tests of docs/operate and docs/start share."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from markdown import Command, commands_of
from page import Page
from testbed import Server, plain_request, until

COUNTER = """
import { actor } from "troupe";

export const Counter = actor(class {
  total = 0;
  add(count) { return this.total += count; }
});
"""
# Longer election timeouts keep the leaders in place on a busy machine.
ROUND_TRIP_MS = 200


def commands(page: Page, excerpt: str, replace: Mapping[str, str] | None = None) -> list[Command]:
    """Returns the commands of a block, for a test that must act between them."""
    return commands_of("sh", page.take(excerpt, replace))


def run_script(page: Page, script: str) -> str:
    """Runs commands that span several lines, and fails at the first error."""
    return page.run(f"(set -e\n{script}\n)")


def add_to_path(page: Page, program: Path) -> None:
    page.run(f"PATH=$PATH:{program.parent}")


def start_job(page: Page, line: str) -> str:
    """Runs a command as in another terminal, and returns its process id."""
    return page.run(f"{{ exec env {line}\n}} & echo $! >job.pid; cat job.pid").split()[-1]


def stop_jobs(page: Page) -> None:
    page.run("kill -9 $(jobs -pr); wait")


def await_ready(port: int, query: str = "") -> None:
    until(f"the node on port {port} to be ready", lambda: plain_request(port, "GET", f"/readyz{query}")[0] == 200)


def deploy(page: Page, source: str, name: str = "worker.js") -> None:
    page.write(name, source)
    page.run(f"troupe deploy {name}")


def output_of(page: Page, line: str) -> Any:
    return json.loads(page.run(f"{line} --output json"))


def await_status(page: Page, instance: str, status: str) -> None:
    until(f"{instance} to be {status}", lambda: output_of(page, f"troupe get {instance}")["status"] == status)


def node_ids(page: Page) -> dict[str, int]:
    return {node["name"]: node["id"] for node in output_of(page, "troupe cluster status")["nodes"]}


class Nodes:
    """A cluster without authentication. The page's terminal sends its commands to the first node."""

    def __init__(self, page: Page, names: list[str], **settings: Any) -> None:
        self.page = page
        bus = page.testbed.start_nats().url
        defaults = {"cluster": "shop", "bus": bus, "expect": len(names), "round_trip_ms": ROUND_TRIP_MS}
        self.settings: dict[str, Any] = {**defaults, **settings}
        self.servers = [self.start(name) for name in names]
        self.await_redundancy()
        page.run(f"export TROUPE_URL={self.servers[0].url}")

    def start(self, name: str) -> Server:
        return self.page.testbed.start_node(name, [self.page.troupe], **self.settings)

    def add(self, name: str) -> None:
        self.servers.append(self.start(name))
        await_ready(self.servers[-1].port)

    def await_redundancy(self) -> None:
        for server in self.servers:
            await_ready(server.port, "?redundant=true")
