#!/usr/bin/env python3
"""Compares the rates of three and of nine nodes that each have the same CPU quota. It needs root.

Actors are called through the TypeScript SDK, with and without leader routing, and consume a JetStream stream.
Exit code: 0 if every message was counted once, 1 if not, 2 for invalid usage, 3 without cgroups.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import socket
import statistics
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

from plain_cluster import PlainCluster, SdkProgram
from testbed import HOST, Failure, Server, Testbed, Unavailable, main, until

SIZES = (3, 9)
CLIENTS_PER_NODE = 48
READERS = 100
# The kernel's default of 100 ms would come close to the election timeouts.
PERIOD_US = 20_000
SCRIPT = """
import { actor } from "troupe";

class Tally {
  count = 0;
  add() { this.count++; }
  total() { return this.count; }
}
export const Counter = actor(Tally);
export const Reader = actor(class extends Tally {}, { subscribe: "jetstream:STREAM", key: message => message.key });
"""


@contextlib.contextmanager
def limited(node: Server, cores: float) -> Iterator[None]:
    """Limits the CPU time of a node with a cgroup, of version 1 or 2."""
    is_version_1 = Path("/sys/fs/cgroup/cpu/cpu.cfs_quota_us").exists()
    root = Path("/sys/fs/cgroup/cpu" if is_version_1 else "/sys/fs/cgroup")
    cgroup, quota_us = root / f"troupe-scaling-{node.pid}", round(cores * PERIOD_US)
    files = {"cpu.cfs_period_us": PERIOD_US, "cpu.cfs_quota_us": quota_us}
    try:
        cgroup.mkdir()
    except OSError as error:
        raise Unavailable(f"CPU quotas are not available: {error}") from None
    try:
        for name, value in (files if is_version_1 else {"cpu.max": f"{quota_us} {PERIOD_US}"}).items():
            (cgroup / name).write_text(str(value))
        (cgroup / "cgroup.procs").write_text(str(node.pid))
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            (root / "cgroup.procs").write_text(str(node.pid))
        cgroup.rmdir()


def publish(nats: Server, messages: list[tuple[str, object]]) -> None:
    """Publishes to NATS, and waits until it has read the messages."""
    with socket.create_connection((HOST, nats.port)) as connection:
        encoded = ((subject, json.dumps(message)) for subject, message in messages)
        lines = "".join(f"PUB {subject} unheard {len(text)}\r\n{text}\r\n" for subject, text in encoded)
        connection.sendall(f'CONNECT {{"verbose":false}}\r\n{lines}PING\r\n'.encode())
        next(line for line in connection.makefile() if line.startswith("PONG"))


def consume(cluster: PlainCluster, nats: Server, count: int) -> float:
    """Returns the messages per second with which the actors consume a burst."""
    subject, started = f"events.{cluster.name}", time.monotonic()
    publish(nats, [(subject, {"type": "add", "args": [], "key": str(number % READERS)}) for number in range(count)])
    for key in reversed(range(READERS)):
        path = f"/v1/workers/Reader/instances/{key}"
        until("the stream to be consumed", lambda: state_of(cluster, path) == {"count": count // READERS}, 300)  # noqa: B023
        if key == READERS - 1:
            # The last message is for this actor. Reading the others would add to the time.
            seconds = time.monotonic() - started
    return count / seconds


def state_of(cluster: PlainCluster, path: str) -> object:
    with contextlib.suppress(Failure):
        return cluster.get(path)["state"][0]
    return None


def measure(testbed: Testbed, nats: Server, name: str, size: int, options: argparse.Namespace) -> dict[str, float]:
    groups = 1 if size == 3 else 8
    cluster = PlainCluster(testbed, options.troupe, name, bus=nats.url, expect=3, groups=groups, round_trip_ms=200)
    publish(nats, [(f"$JS.API.STREAM.CREATE.{name}", {"name": name, "subjects": [f"events.{name}"]})])
    for _ in range(size):
        cluster.add(direct=f"{HOST}:{next(testbed.ports)}")
    cluster.await_redundancy()
    until("the groups to spread", lambda: is_spread(cluster), 300)
    cluster.deploy(SCRIPT.replace("STREAM", name))
    urls = [node.url for node in cluster.nodes]
    load = {"urls": urls, "clients": CLIENTS_PER_NODE * size}
    with contextlib.closing(SdkProgram(testbed, Path(__file__).parent / "programs/scaling_clients.mjs")) as clients:
        # The first calls create the actors, which would weigh most on the smaller cluster.
        clients.ask("measure", **load, seconds=1)
        call = partial(clients.ask, "measure", **load, seconds=options.seconds)
        with contextlib.ExitStack() as quotas:
            for node in cluster.nodes:
                quotas.enter_context(limited(node, options.cpu_quota))
            rates = {
                "SDK": call(leaderRouting=True),
                "SDK without leader routing": call(leaderRouting=False),
                "JetStream": consume(cluster, nats, options.messages),
            }
        if surplus := clients.ask("surplus", urls=urls):
            raise Failure(f"the actors have counted {surplus:+} calls")
    for node in cluster.nodes:
        node.kill()
    print(f"{size} nodes:", ", ".join(f"{label} {rate:.0f}" for label, rate in rates.items()), flush=True)
    return rates


def is_spread(cluster: PlainCluster) -> bool:
    status = cluster.get("/v1/cluster")
    groups = {shard["group"]: shard for shard in status["shards"]}.values()
    held = [sum(node["id"] in group["replicas"] for group in groups) for node in status["nodes"]]
    led = [sum(node["id"] == group["leader"] for group in groups) for node in status["nodes"]]
    is_settled = len(held) == len(cluster.nodes) and not any(group["moving"] for group in groups)
    return is_settled and max(held) - min(held) <= 1 and max(led) - min(led) <= 1


def compare(testbed: Testbed, options: argparse.Namespace) -> None:
    nats = testbed.start_nats("--jetstream", "--store_dir", testbed.directory / "jetstream")
    ratios: dict[str, list[float]] = {}
    for number in range(options.rounds):
        small, large = (measure(testbed, nats, f"round{number}of{size}", size, options) for size in SIZES)
        best = max(rate for label, rate in small.items() if label.startswith("SDK"))
        for label, rate in large.items():
            ratios.setdefault(label, []).append(rate / (best if label.startswith("SDK") else small[label]))
    for label, values in ratios.items():
        spread = f"{min(values):.1f} to {max(values):.1f}"
        print(f"{label}: {statistics.median(values):.1f} times the best rate of three nodes ({spread})")


if __name__ == "__main__":
    default_quota = round(0.45 * (os.cpu_count() or 1) / max(SIZES), 2)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("troupe", type=Path, help="the binary")
    parser.add_argument("--cpu-quota", type=float, default=default_quota, help="the cores of each node")
    parser.add_argument("--seconds", type=int, default=8, help="the duration of each measurement of calls")
    parser.add_argument("--messages", type=int, default=3000, help=f"the size of the stream, a multiple of {READERS}")
    parser.add_argument("--rounds", type=int, default=3)
    given = parser.parse_args()
    main(lambda testbed: compare(testbed, given))
