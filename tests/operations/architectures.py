#!/usr/bin/env python3
"""Checks that an arm64 binary, which runs under qemu-user, computes the same as an x86-64 binary of the same commit.

  language   every case of tests/lang with default limits has the same output, diagnostics and exit status
  data       the arm64 binary opens and continues the data of each release
  cluster    one arm64 and two x86-64 nodes have the same state hashes, also after restarts

Use optimized binaries: under emulation, the nodes of a debug build can miss the deadlines of the checks.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import json
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from agreement import HEADING_OR_BLOCK, Case
from testbed import ROOT, Failure, Testbed, environment, main, plain_request, run, until

PATIENCE_S = 600
SAMPLES = ("intl/numbers", "intl/dates", "intl/text", "crypto/subtle", "crypto/node", "language/built-ins")
SAMPLE_WORKER = """import { sleep, workflow } from "troupe";
import { work } from "./%s.js";
export const Sample = workflow(async () => JSON.stringify(await work(() => sleep(1))), { budget: 50 });
"""


def all_cases() -> Iterator[Case]:
    for page in sorted((ROOT / "tests/lang").glob("*.md")):
        cases: list[Case] = []
        for title, language, path, body in HEADING_OR_BLOCK.findall(page.read_text()):
            if title:
                cases.append(Case(f"{page.name}: {title}"))
            elif path:
                cases[-1].files[path] = body
            elif language in ("js", "ts"):
                cases[-1].entry = f"case.{language}"
                cases[-1].files[cases[-1].entry] = body
            else:
                cases[-1].blocks[language] = body
        yield from (case for case in cases if case.entry)


def language(testbed: Testbed, native: Path, emulated: Path) -> None:
    counts: Counter[str] = Counter()
    problems = []
    for number, case in enumerate(all_cases()):
        if any(name.startswith("--limits") for name in case.flags):
            counts["skipped, because `troupe run` cannot lower a limit"] += 1
            continue
        directory = testbed.directory / "cases" / str(number)
        for path, text in {**case.files, "messages": case.blocks.get("messages", "")}.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_text(text)
        flags = [f"{name}={value}" for name, value in case.flags.items()]
        command = ["run", "--messages", "messages", *flags] if "output" in case.blocks else ["check"]
        results = []
        for binary in (native, emulated):
            words = [str(binary), *command, case.entry]
            done = subprocess.run(words, cwd=directory, env=environment(), capture_output=True, timeout=PATIENCE_S)
            results.append((done.returncode, done.stdout, done.stderr))
        if results[0] != results[1] or b"Usage: troupe" in done.stderr:
            problems.append(f"{case.title}\n  x86-64: {results[0]}\n  arm64: {results[1]}")
        counts[command[0]] += 1
    print(f"language: {dict(counts)}")
    if problems or not counts["run"]:
        raise Failure("\n".join(problems) or "no case has run")


def data(_testbed: Testbed, _native: Path, emulated: Path) -> None:
    options = ["--troupe", str(emulated), "--only", "data", "--corrected", "tests/released/corrected.txt"]
    if subprocess.run([sys.executable, "tests/released/check.py", *options], cwd=ROOT).returncode:
        raise Failure("the arm64 binary does not preserve the released data")


class MixedCluster:
    """Three nodes with one shard, so that each node computes every turn."""

    def __init__(self, testbed: Testbed, native: Path, emulated: Path) -> None:
        self.native = native
        settings: dict[str, Any] = {"bus": testbed.start_nats().url, "expect": 3, "shards": 1, "round_trip_ms": 300}
        binaries = {"x64-1": native, "x64-2": native, "arm64": emulated}
        self.nodes = [testbed.start_node(name, [binary], **settings) for name, binary in binaries.items()]
        self.await_ready()

    def await_ready(self) -> None:
        until("the nodes", lambda: all(plain_request(node.port, "GET", "/readyz")[0] == 200 for node in self.nodes))

    def command(self, *arguments: str | Path) -> Any:
        return json.loads(run(self.native, *arguments, "--url", self.nodes[0].url, "--output", "json"))

    def start(self, instance: str, config: object = None) -> None:
        worker, key = instance.split("/")
        self.command("start", worker, "--key", key, "--config", json.dumps(config))

    def has_status(self, instance: str, expected: str) -> bool:
        view = self.command("get", instance)
        if view["status"] in ("failed", "suspended"):
            raise Failure(f"{instance}: {view}")
        return bool(view["status"] == expected)

    def shards_at_one_index(self) -> list[Any] | None:
        responses = [plain_request(node.port, "GET", "/v1/cluster") for node in self.nodes]
        if any(status != 200 for status, _ in responses):
            return None
        shards = [json.loads(text)["shards"][0] for _, text in responses]
        # A node without a replica would report the leader's hash.
        is_replicated = all(len(shard["replicas"]) == len(self.nodes) for shard in shards)
        return shards if is_replicated and len({shard["applied"] for shard in shards}) == 1 else None

    def compare(self, instance: str, status: str = "waiting") -> None:
        until(f"{instance} to be {status}", partial(self.has_status, instance, status), PATIENCE_S)
        shard = until(f"equal state hashes after {instance}", partial(self.agreed_shard, instance), PATIENCE_S)
        print(f"cluster: {instance}: {shard['state_hash']} at index {shard['applied']}", flush=True)

    def agreed_shard(self, instance: str) -> Any:
        shards = self.shards_at_one_index() or []
        # A busy replica reports the hash of an earlier checkpoint, so only the nodes' own comparison proves a
        # difference. It must be noticed here, because the replica is then rebuilt from the others.
        for node in self.nodes:
            if lines := re.findall(r".*(?:diverge|panic).*", node.log.read_text()):
                raise Failure(f"{node.name}, after {instance}: {lines[0]}")
        hashes = {shard["state_hash"] for shard in shards}
        return shards[0] if len(hashes) == 1 and all(hashes) else None


def cluster(testbed: Testbed, native: Path, emulated: Path) -> None:
    mixed = MixedCluster(testbed, native, emulated)
    mixed.command("deploy", Path(__file__).with_suffix(".js"))
    for negate in (True, False):
        instances = [f"{worker}/{'negated' if negate else 'plain'}" for worker in ("Numbers", "NanInTree", "NanInStep")]
        for instance in instances:
            mixed.start(instance, {"zero": 0, "negate": negate})
            mixed.compare(instance)
        # A restarted node decodes the instances that the others still have in memory.
        for seed, node in enumerate(mixed.nodes[1:], 1 + 2 * negate):
            node.stop()
            node.start()
            mixed.await_ready()
            for instance in instances:
                mixed.command("send", instance, json.dumps({"type": "probe", "args": [seed]}))
                mixed.compare(instance)

    samples = shutil.copytree(ROOT / "tests/platform", testbed.directory / "samples")
    for sample in SAMPLES:
        (samples / "entry.js").write_text(SAMPLE_WORKER % sample)
        instance = f"Sample/{sample.replace('/', '-')}"
        mixed.command("deploy", samples / "entry.js")
        mixed.start(instance)
        mixed.compare(instance, "completed")


def test(testbed: Testbed) -> None:
    parts = {"language": language, "data": data, "cluster": cluster}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the x86-64 binary")
    parser.add_argument("--arm64", type=Path, required=True, help="a static arm64 binary")
    parser.add_argument("--only", choices=parts)
    options = parser.parse_args()
    # This Armv8.0 processor is faster to emulate than the default, and rejects newer instructions.
    command = ["qemu-aarch64", "-cpu", "cortex-a72", str(options.arm64.resolve())]
    run(*command, "--version")
    emulated = testbed.directory / "troupe"
    emulated.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    emulated.chmod(0o755)
    for name, part in parts.items():
        if options.only in (None, name):
            part(testbed, options.troupe.resolve(), emulated)


if __name__ == "__main__":
    main(test)
