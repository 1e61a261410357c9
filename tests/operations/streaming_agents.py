#!/usr/bin/env python3
"""Runs agents that stream with the unmodified `openai` package on three nodes, through leader kills and a migration.

Each fault happens while every agent is in the middle of a response. Every agent must finish with the text of exactly
one response per step. The API key is a secret that some responses echo, and must be in no data directory, history,
backup, log or trace. Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import asyncio
import collections
import http.server
import itertools
import secrets
import threading
from collections.abc import Iterable
from pathlib import Path

from memory import MemoryGuard
from model_mock import Call, ModelMock, event
from steps import await_redundancy, back_up, check_logs, groups, named, settle
from testbed import HOST, Cluster, Failure, Testbed, main, until
from transfers import RoamingClient

SCRIPT = Path(__file__).with_name("streaming_agents.js")
FIRST_KILL, MIGRATION, SECOND_KILL = FAULTS = (1, 2, 3)
STEPS = 5
WORDS = 8
# Longer than the node's batches, so that the halves of an echo would enter the log separately.
WORD_SECONDS = 0.1
PHASE_SECONDS = 600

KEY = f"sk-{secrets.token_hex(24)}"
# The responses contain this text, which shows that a search can find what they contain.
CANARY = secrets.token_hex(24)


def contains(data: bytes, text: str) -> bool:
    """Finds any quarter of a random text, because a chunk or a compressed block can end within it."""
    return any(text[start : start + 12].encode() in data for start in range(len(text) - 48, len(text), 12))


class Model:
    """Gives each response its own words, and pauses in the middle of those of a step until its fault has happened."""

    def __init__(self) -> None:
        self.gates = {step: asyncio.Event() for step in FAULTS}
        self.numbers = itertools.count()
        self.authorizations: set[str] = set()
        self.requests: collections.Counter[int] = collections.Counter()
        # The texts of the finished responses as a worker must see them, by agent and step.
        self.texts: dict[tuple[int, int], list[str]] = collections.defaultdict(list)
        self.server = ModelMock(self.respond)

    async def respond(self, call: Call) -> None:
        (agent, step), number = map(int, call.prompt.split()), next(self.numbers)
        self.authorizations.add(call.authorization)
        self.requests[step] += 1
        words = [f"step{step} ", *(f"response{number}word{index} " for index in range(WORDS)), CANARY]
        if (agent + step) % 3 == 0:
            words.insert(2, KEY)
        for index, word in enumerate(words):
            if index == WORDS // 2 and step in self.gates:
                await self.gates[step].wait()
            data = event(word)
            cut = data.index(KEY.encode()) + 1 + number % (len(KEY) - 1) if word == KEY else 0
            for chunk in filter(None, (data[:cut], data[cut:])):
                await call.write(chunk)
                await asyncio.sleep(WORD_SECONDS)
        self.texts[agent, step].append("".join(words).replace(KEY, "[secret]"))


class TraceHandler(http.server.BaseHTTPRequestHandler):
    server: TraceCollector

    def do_POST(self) -> None:
        self.server.exports.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response_only(200)
        self.send_header("Content-Length", "0")
        self.end_headers()


class TraceCollector(http.server.ThreadingHTTPServer):
    """Keeps the bodies of OTLP exports, in which strings are plain text."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), TraceHandler)
        self.exports: list[bytes] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


def check_hidden(place: str, contents: Iterable[bytes], expected: str | None = CANARY) -> None:
    """Fails if the key is in a place, or if `expected` is not, because the search would then prove nothing."""
    is_readable = expected is None
    for data in contents:
        if contains(data, KEY):
            raise Failure(f"the key is in {place}")
        is_readable = is_readable or (contains(data, CANARY) if expected == CANARY else str(expected).encode() in data)
    if not is_readable:
        raise Failure(f"the search of {place} did not find `{expected}`, so it could have missed the key")


def check_directory(directory: Path) -> None:
    check_hidden(str(directory), (path.read_bytes() for path in directory.rglob("*") if path.is_file()))


class Drill:
    def __init__(self, testbed: Testbed, troupe: Path, agents: int) -> None:
        self.agents, self.model, self.traces = range(agents), Model(), TraceCollector()
        self.script = self.model.server.create_project(testbed, SCRIPT, {"secret": "openai"})
        self.cluster = Cluster(testbed, troupe, {"otlp": f"http://{HOST}:{self.traces.server_port}/v1/traces"}, {})
        self.client = RoamingClient(self.cluster)
        (self.cluster.secrets / "openai").write_text(KEY)
        host = self.model.server.address
        with (self.cluster.secrets / "access.toml").open("a") as rules:
            rules.write(f'\n[namespace.default]\nhttp = ["{host}"]\nsecrets = {{ openai = "{host}" }}\n')
        settle(self.cluster, 1)

    def deploy(self, *options: str) -> None:
        """On a busy machine, the commit of a large program can outlast the request. A deploy is safe to repeat."""
        for attempts_left in (2, 1, 0):
            try:
                self.cluster.command("deploy", *options, self.script)
                return
            except Failure as failure:
                if not attempts_left or "E-outcome-unknown" not in str(failure):
                    raise
                print("repeating a deploy whose outcome is unknown", flush=True)

    def start(self) -> None:
        self.deploy()
        for agent in self.agents:
            body = {"key": str(agent), "config": {"agent": agent, "steps": STEPS}}
            self.client.insist("POST", "/v1/workers/Agent/instances?if_exists=attach", body)

    def await_drafts(self, step: int) -> None:
        """Waits until each agent has stored a part of its response in a step."""
        pending = list(self.agents)

        def has_draft(agent: int) -> bool:
            instance = self.client.insist("GET", f"/v1/workers/Agent/instances/{agent}")
            if instance["status"] != "waiting":
                raise Failure(f"agent {agent} has stopped: {instance}")
            return bool(instance["state"][0]["draft"].startswith(f"step{step} response"))

        def have_drafts() -> bool:
            pending[:] = itertools.dropwhile(has_draft, pending)
            return not pending

        until(f"the agents to be in step {step}", have_drafts, PHASE_SECONDS)

    def kill_leader(self, step: int) -> None:
        self.await_drafts(step)
        leader = named(self.cluster, until("a leader", lambda: groups(self.cluster)[0].leader))
        before = self.model.requests[step]
        leader.kill()
        until("a response to be requested again", lambda: self.model.requests[step] > before, PHASE_SECONDS)
        self.model.server.release(self.model.gates[step])
        check_directory(leader.data)
        leader.start()
        await_redundancy(self.cluster, leader)
        print(f"killed the leader {leader.name} during {len(self.agents)} responses", flush=True)

    def migrate(self, step: int) -> None:
        self.await_drafts(step)
        self.script.write_text(SCRIPT.read_text().replace("version: 1", "version: 2"))
        self.deploy("--migrate")
        self.model.server.release(self.model.gates[step])
        print(f"migrated during {len(self.agents)} responses", flush=True)

    def verify(self, agent: int) -> None:
        def read() -> object:
            run = self.client.insist("GET", f"/v1/workers/Agent/instances/{agent}/result?wait=5000")
            if run["status"] not in ("waiting", "completed"):
                raise Failure(f"agent {agent} has stopped: {run}")
            return run.get("result")

        result = until(f"agent {agent} to finish", read, PHASE_SECONDS)
        if not isinstance(result, dict) or result["version"] != 2 or len(result["texts"]) != STEPS:
            raise Failure(f"agent {agent} did not finish all steps in the migrated program: {result}")
        for step, text in enumerate(result["texts"]):
            if text not in (sent := self.model.texts[agent, step]):
                raise Failure(f"agent {agent} has the text {text!r} in step {step}, but the responses were {sent}")

    def search_for_key(self) -> None:
        if self.model.authorizations != {f"Bearer {KEY}"}:
            raise Failure(f"the model received other credentials than the key: {self.model.authorizations}")
        for agent in self.agents:
            history = self.cluster.command("history", f"Agent/{agent}", "--limit", "1000", "--output", "json")
            check_hidden(f"the history of agent {agent}", [history.encode()])
        check_hidden("the backup", [back_up(self.cluster).path.read_bytes()])
        until("a trace of the agents", lambda: any(b"Agent" in export for export in self.traces.exports))
        # A node exports its remaining spans when it stops.
        for node in self.cluster.nodes:
            node.stop()
            check_directory(node.data)
        check_hidden("the logs", (server.log.read_bytes() for server in self.cluster.testbed.servers), None)
        check_hidden("the traces", self.traces.exports, "/chat/completions")


def test(testbed: Testbed, options: argparse.Namespace) -> None:
    drill = Drill(testbed, options.troupe, options.agents)
    with MemoryGuard(testbed):
        drill.start()
        drill.kill_leader(FIRST_KILL)
        drill.migrate(MIGRATION)
        drill.kill_leader(SECOND_KILL)
        for agent in drill.agents:
            drill.verify(agent)
    print("requests in each step:", *(drill.model.requests[step] for step in range(STEPS)))
    print(f"each of {options.agents} agents has the text of one complete response per step", flush=True)
    if problems := drill.client.insist("GET", "/v1/problems")["problems"]:
        raise Failure(f"problems remain: {problems}")
    drill.search_for_key()
    check_logs(drill.cluster)
    print("the key is in no data directory, history, backup, log or trace")


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary, preferably a release build")
    parser.add_argument("--agents", type=int, default=1000, help="the number of agents (default 1000)")
    options = parser.parse_args()
    if not options.troupe.is_file():
        parser.error(f"--troupe: {options.troupe} is not a file")
    if options.agents < 1:
        parser.error("--agents must be at least 1")
    return options


if __name__ == "__main__":
    arguments = read_options()
    main(lambda testbed: test(testbed, arguments))
