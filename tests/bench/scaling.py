#!/usr/bin/env python3
"""Compares the rates of three and of nine nodes that each have the same CPU quota. It needs root.

Actors are called through the TypeScript SDK, with and without leader routing, and consume a JetStream stream, as does
the fraud monitor of the examples. For streams it also compares the busiest node's CPU time, which needs no quota.
Exit code: 0 if every message was counted once, 1 if not, 2 for invalid usage, 3 without cgroups.
"""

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
READERS = 500
IDLE_SECONDS = 5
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
export const Reader = actor(class extends Tally {}, { subscribe: "jetstream:Reader_CLUSTER", key: m => m.userId });
"""
MONITOR = Path(__file__).resolve().parents[2] / "examples/fraud/monitor.js"
# The field in which each consumer counts its messages.
COUNTS = {"Reader": "count", "FraudMonitor": "seen"}


@contextlib.contextmanager
def limited(node: Server, cores: float) -> Iterator[None]:
    """Limits the CPU time of a node with a cgroup, of version 1 or 2."""
    if not cores:
        yield
        return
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


def cpu_seconds(node: Server) -> float:
    fields = Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def idle_cores(cluster: PlainCluster) -> list[float]:
    """Returns what each node spends without messages, which would weigh most if nine nodes share a few cores."""
    started, before = time.monotonic(), [cpu_seconds(node) for node in cluster.nodes]
    time.sleep(IDLE_SECONDS)
    seconds = time.monotonic() - started
    return [(cpu_seconds(node) - start) / seconds for node, start in zip(cluster.nodes, before, strict=True)]


def consume(cluster: PlainCluster, nats: Server, worker: str, count: int) -> dict[str, float]:
    """Returns the messages of a burst per second, and per second of CPU time that they cost the busiest node."""
    fields = {"type": "add", "args": []} if worker == "Reader" else {"type": "NEW_TRANSACTION"}
    payment = {**fields, "amount": 3727, "country": "NL", "home": "NL", "at": "2026-03-02T12:04:47.394Z"}
    subject = f"{cluster.name}.{worker}"
    burst: list[tuple[str, object]] = [(subject, {**payment, "userId": str(it % READERS)}) for it in range(count)]
    earlier = count_of(cluster, worker, 0)
    idle = idle_cores(cluster) if count > READERS else [0.0] * len(cluster.nodes)
    started, before = time.monotonic(), [cpu_seconds(node) for node in cluster.nodes]
    publish(nats, burst)
    # Polling the nodes would add to their CPU time.
    stream, total = f"{worker}_{cluster.name}", earlier * READERS + count
    until("the stream to be acknowledged", lambda: acknowledged(nats, stream) == total, 600)
    seconds = time.monotonic() - started
    each = zip(cluster.nodes, before, idle, strict=True)
    spent = sorted(cpu_seconds(node) - start - cores * seconds for node, start, cores in each)
    if count > READERS:
        print(f"{worker}, CPU µs per message on each node:", *(round(it * 1e6 / count) for it in spent), flush=True)
    for key in range(READERS):
        until("the count", lambda: count_of(cluster, worker, key) == earlier + count // READERS)  # noqa: B023
    return {f"{worker} from JetStream": count / seconds, f"{worker} per CPU second": count / max(spent[-1], 0.01)}


def acknowledged(nats: Server, stream: str) -> int:
    with socket.create_connection((HOST, nats.port)) as connection:
        request = f"SUB answer 1\r\nPUB $JS.API.CONSUMER.LIST.{stream} answer 0\r\n\r\n"
        connection.sendall(f'CONNECT {{"verbose":false}}\r\n{request}'.encode())
        consumers = json.loads(next(line for line in connection.makefile() if line.startswith("{")))["consumers"]
    return int(consumers[0]["ack_floor"]["stream_seq"]) if consumers else 0


def count_of(cluster: PlainCluster, worker: str, key: int) -> int:
    with contextlib.suppress(Failure):
        return int(cluster.get(f"/v1/workers/{worker}/instances/{key}")["state"][0][COUNTS[worker]])
    return 0


def call(testbed: Testbed, cluster: PlainCluster, options: argparse.Namespace) -> dict[str, float]:
    urls = [node.url for node in cluster.nodes]
    load = {"urls": urls, "clients": CLIENTS_PER_NODE * len(urls)}
    with contextlib.closing(SdkProgram(testbed, Path(__file__).parent / "programs/scaling_clients.mjs")) as clients:
        # The first calls create the actors, which would weigh most on the smaller cluster.
        clients.ask("measure", **load, seconds=1)
        rate = partial(clients.ask, "measure", **load, seconds=options.seconds)
        with quotas(cluster, options.cpu_quota):
            rates = {"SDK": rate(leaderRouting=True), "SDK without leader routing": rate(leaderRouting=False)}
        if surplus := clients.ask("surplus", urls=urls):
            raise Failure(f"the actors have counted {surplus:+} calls")
    return rates


def quotas(cluster: PlainCluster, cores: float) -> contextlib.ExitStack:
    with contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            stack.enter_context(limited(node, cores))
        return stack.pop_all()


def measure(testbed: Testbed, nats: Server, name: str, size: int, options: argparse.Namespace) -> dict[str, float]:
    groups = 1 if size == 3 else 8
    cluster = PlainCluster(testbed, options.troupe, name, bus=nats.url, expect=3, groups=groups, round_trip_ms=200)
    for worker in COUNTS:
        stream = {"name": f"{worker}_{name}", "subjects": [f"{name}.{worker}"]}
        publish(nats, [(f"$JS.API.STREAM.CREATE.{worker}_{name}", stream)])
    for _ in range(size):
        cluster.add(direct=f"{HOST}:{next(testbed.ports)}")
    cluster.await_redundancy()
    until("the groups to spread", lambda: is_spread(cluster), 300)
    subscribed = f'{{ subscribe: "jetstream:FraudMonitor_{name}", daemon'
    cluster.deploy(SCRIPT.replace("CLUSTER", name) + MONITOR.read_text().replace("{ daemon", subscribed))
    rates = call(testbed, cluster, options) if options.seconds else {}
    for worker in COUNTS:
        consume(cluster, nats, worker, READERS)
        with quotas(cluster, options.cpu_quota):
            rates |= consume(cluster, nats, worker, options.messages)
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
        best = max((rate for label, rate in small.items() if label.startswith("SDK")), default=0)
        for label, rate in large.items():
            ratios.setdefault(label, []).append(rate / (best if label.startswith("SDK") else small[label]))
    for label, values in ratios.items():
        spread = f"{min(values):.1f} to {max(values):.1f}"
        print(f"{label}: {statistics.median(values):.1f} times the best rate of three nodes ({spread})")


if __name__ == "__main__":
    default_quota = round(0.45 * (os.cpu_count() or 1) / max(SIZES), 2)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("troupe", type=Path, help="the binary")
    parser.add_argument("--cpu-quota", type=float, default=default_quota, help="the cores of each node; 0 for all")
    parser.add_argument("--seconds", type=int, default=8, help="of each measurement of calls; 0 for none")
    parser.add_argument("--messages", type=int, default=20_000, help=f"of each stream, a multiple of {READERS}")
    parser.add_argument("--rounds", type=int, default=3)
    given = parser.parse_args()
    main(lambda testbed: compare(testbed, given))
