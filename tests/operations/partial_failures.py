#!/usr/bin/env python3
"""Takes three nodes under load through faults that end no process, and prints the seconds without service for each.

The faults are hung and slow disks, a lost value file, one-way partitions, a planned restart, a full disk, overload and
an outage of the trace collector. Each occurs alone, and then together with each other one, on two different nodes.
Clients and services use the TypeScript SDK. Every order must be paid, booked and traced exactly once.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import base64
import contextlib
import itertools
import json
import random
import socket
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from plain_cluster import PlainCluster, SdkProgram, is_ready
from span_collector import SpanCollector
from testbed import HOST, ROOT, Failure, Server, Testbed, main, run, until

HERE = Path(__file__).parent
OUTAGE_SECONDS_MAX = 5
FAULT_SECONDS = 10
HUNG_MS = 10**9
SLOW_MS = 3000
NOTICES = 10
HUGE_RESERVE_MIB = 1 << 30
OVERLOAD_FACTOR = 5
OVERLOAD_SECONDS = 15
# Two faults can take away the quorum, so service only has to return once they have ended.
PAIR_OUTAGE_SECONDS_MAX = FAULT_SECONDS + 20


class BusLink:
    """Relays a node's connections to NATS. Each direction can be held up, as by a firewall that drops its packets."""

    def __init__(self, nats_port: int) -> None:
        self.nats_port = nats_port
        self.listener = socket.create_server((HOST, 0))
        self.url = f"nats://{HOST}:{self.listener.getsockname()[1]}"
        self.is_open = {"outbound": threading.Event(), "inbound": threading.Event()}
        for direction in self.is_open.values():
            direction.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            node = self.listener.accept()[0]
            try:
                nats = socket.create_connection((HOST, self.nats_port))
            except ConnectionRefusedError:
                # The node connects again once the server listens.
                node.close()
                continue
            for ends in ((node, nats, "outbound"), (nats, node, "inbound")):
                threading.Thread(target=self.relay, args=ends, daemon=True).start()

    def relay(self, source: socket.socket, target: socket.socket, direction: str) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self.is_open[direction].wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
        source.close()


def expect(holds: bool, failure: str) -> None:
    if not holds:
        raise Failure(failure)


def restart_without_value_file(node: Server) -> None:
    node.stop()
    files = [path for path in node.data.glob("state/**/values/**/*") if path.is_file()]
    max(files, key=lambda path: path.stat().st_mtime).unlink()
    node.start()


def restart_with(node: Server, settings: dict[str, object]) -> None:
    node.stop()
    node.options = {**node.options, "settings": settings}
    node.start()


class Drill:
    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.directory = testbed.directory
        library = self.directory / "flush_delay.so"
        run("cc", "-shared", "-fPIC", "-o", library, HERE / "flush_delay.c")
        nats = testbed.start_nats()
        self.collector = SpanCollector(delay_seconds=0.1)
        # Longer election timeouts keep the leaders in place on a busy machine.
        self.cluster = PlainCluster(testbed, troupe, "shop", expect=3, round_trip_ms=100)
        self.links: dict[Server, BusLink] = {}
        self.delay_files: dict[Server, Path] = {}
        for number in range(3):
            link, delay_file = BusLink(nats.port), self.directory / f"flush-delay-{number}"
            env = {"LD_PRELOAD": str(library), "FLUSH_DELAY_FILE": str(delay_file), **self.collector.variables}
            node = self.cluster.add(env, bus=link.url)
            self.links[node], self.delay_files[node] = link, delay_file
        self.cluster.await_redundancy()
        self.cluster.deploy((HERE / "partial_failures_workers.ts").read_text())
        urls = ",".join(node.url for node in self.cluster.nodes)
        self.clients = SdkProgram(testbed, ROOT / "tests/sdk/programs/failures/clients.mjs", urls)

    def await_orders(self) -> None:
        before = self.clients.ask("completed")
        until("orders to complete", lambda: self.clients.ask("completed") > before + 20)

    def await_withdrawal(self, node: Server) -> None:
        """Lets a fault last, during which a load balancer must stop using the node."""
        ends = time.monotonic() + FAULT_SECONDS
        until(f"{node.name} to become unready", lambda: not is_ready(node), FAULT_SECONDS)
        time.sleep(max(ends - time.monotonic(), 0))

    def delay_leader(self, delay_ms: int) -> None:
        leader = self.cluster.leader()
        self.delay_files[leader].write_text(str(delay_ms))
        self.await_withdrawal(leader)
        self.delay_files[leader].unlink()

    def delay_all(self) -> None:
        leader = self.cluster.leader()
        for file in self.delay_files.values():
            file.write_text(str(SLOW_MS))
        time.sleep(FAULT_SECONDS)
        expect(all(is_ready(node, "?scope=node") for node in self.cluster.nodes), "a slow node is not ready")
        expect(self.cluster.leader() is leader, "leadership has moved between equally slow nodes")
        for file in self.delay_files.values():
            file.unlink()

    def partition(self, direction: str) -> None:
        leader = self.cluster.leader()
        self.links[leader].is_open[direction].clear()
        self.await_withdrawal(leader)
        self.links[leader].is_open[direction].set()

    def put_document(self, owner: str) -> str:
        text = owner + base64.b64encode(random.Random(owner).randbytes(15_000)).decode()
        self.cluster.command("call", f"Folder/{owner}", "put", json.dumps(text))
        until("all nodes to write the document to a value file", self.try_compaction)
        return text

    def try_compaction(self) -> bool:
        """Fails while a replica is being rebuilt."""
        with contextlib.suppress(Failure):
            return bool(self.cluster.command("cluster", "compact"))
        return False

    def lose_value_file(self) -> None:
        documents = {"first": self.put_document("first")}
        follower = next(node for node in self.cluster.nodes if node is not self.cluster.leader())
        restart_without_value_file(follower)
        self.cluster.await_redundancy()
        documents["second"] = self.put_document("second")
        self.cluster.command("cluster", "transfer", "--shard", "0", "--to", follower.name)
        for owner, text in documents.items():
            read = self.cluster.command("call", f"Folder/{owner}", "read", node=follower)
            expect(text in read, f"Folder/{owner} has another document: {read[:40]}")

    def restart_leader(self) -> None:
        for number in range(NOTICES):
            self.cluster.command("start", "Notice", "--key", str(number), "--input", str(number))
        until("the mails to be sent", lambda: len(self.clients.ask("mails")) >= NOTICES)
        leader = self.cluster.leader()
        leader.stop()
        leader.start()
        self.cluster.await_redundancy()
        until("the notices to complete", lambda: self.cluster.count("Notice", "completed") == NOTICES, 30)
        expect(len(self.clients.ask("mails")) == NOTICES, "a mail was sent twice")

    def fill_disk(self) -> None:
        node = self.cluster.leader()
        usual = dict(node.options["settings"])
        for settings in ({**usual, "disk_reserve_mib": HUGE_RESERVE_MIB}, usual):
            restart_with(node, settings)
            until("the node to serve requests", lambda: is_ready(node, "?scope=node"))
            self.await_orders()

    def overload(self) -> None:
        peak = self.clients.ask("peak", seconds=5)
        peak_rate = peak["accepted"] / peak["seconds"]
        flood = self.clients.ask("flood", seconds=OVERLOAD_SECONDS, rate=OVERLOAD_FACTOR * peak_rate)
        share = flood["accepted"] / flood["seconds"] / peak_rate
        unknown = flood["unknown"] / (flood["accepted"] + flood["refused"] + flood["unknown"])
        print(f"  peak {peak_rate:.0f} per second; {share:.0%} of it completed, {unknown:.1%} unknown; {flood}")
        expect(share >= 0.8 and unknown < 0.01, "overload has not been refused early")
        least = peak["accepted"] + flood["accepted"]
        most = least + peak["unknown"] + flood["unknown"]
        until("the accepted reports, and no others", lambda: least <= self.cluster.count("Report", "completed") <= most)

    def interrupt_collector(self) -> None:
        self.collector.is_available = False
        time.sleep(FAULT_SECONDS)
        self.collector.is_available = True

    @contextlib.contextmanager
    def lasting(self, fault: str, node: Server) -> Iterator[None]:
        """Lets a fault of `node` last, without the checks that hold only while the other nodes are healthy."""
        with contextlib.ExitStack() as repairs:
            delays = {"hung-disk": HUNG_MS, "slow-disk": SLOW_MS, "all-disks-slow": SLOW_MS}
            if fault in delays:
                for slow in self.cluster.nodes if fault == "all-disks-slow" else [node]:
                    if not self.delay_files[slow].exists():
                        self.delay_files[slow].write_text(str(delays[fault]))
                        repairs.callback(self.delay_files[slow].unlink)
            elif fault in ("mute", "deaf"):
                is_open = self.links[node].is_open["outbound" if fault == "mute" else "inbound"]
                is_open.clear()
                repairs.callback(is_open.set)
            elif fault == "lost-file":
                restart_without_value_file(node)
            elif fault == "restart":
                node.stop()
                repairs.callback(node.start)
            elif fault == "full-disk":
                usual = dict(node.options["settings"])
                restart_with(node, {**usual, "disk_reserve_mib": HUGE_RESERVE_MIB})
                repairs.callback(restart_with, node, usual)
            elif fault == "collector":
                self.collector.is_available = False
                repairs.callback(setattr, self.collector, "is_available", True)
            yield

    def combine(self, pair: tuple[str, str]) -> None:
        """Gives the leader the first fault, and a follower the second."""
        owner = "-".join(pair)
        document = self.put_document(owner) if "lost-file" in pair else None
        peak = self.clients.ask("peak", seconds=2) if "overload" in pair else None
        leader = self.cluster.leader()
        nodes = [leader, next(node for node in self.cluster.nodes if node is not leader)]
        # A node is restarted first, because it cannot stop while its own disk is slow.
        assigned = zip(pair, nodes, strict=True)
        restarts_first = sorted(assigned, key=lambda it: it[0] not in ("lost-file", "restart", "full-disk"))
        with contextlib.ExitStack() as faults:
            for fault, node in restarts_first:
                faults.enter_context(self.lasting(fault, node))
            if peak:
                rate = OVERLOAD_FACTOR * peak["accepted"] / peak["seconds"]
                flood = threading.Thread(target=partial(self.clients.ask, "flood", seconds=FAULT_SECONDS, rate=rate))
                flood.start()
            time.sleep(FAULT_SECONDS)
        if peak:
            flood.join()
        if document:
            self.cluster.await_redundancy()
            expect(document in self.cluster.command("call", f"Folder/{owner}", "read"), f"Folder/{owner} has changed")

    def measure(self, fault: Callable[[], None]) -> tuple[float, float]:
        """Returns the longest time in which no order completed, and the longest time that one took."""
        self.await_orders()
        self.clients.ask("period")
        fault()
        self.cluster.await_redundancy()
        self.await_orders()
        period = self.clients.ask("period")
        return period["gapMs"] / 1000, period["slowestMs"] / 1000

    def check_ledger(self) -> None:
        ledger = self.clients.ask("finish")
        orders = ledger["orders"]
        is_exact = {ledger["charged"], ledger["payments"], ledger["booked"]} == {orders}
        expect(is_exact and not ledger["failures"], f"the ledger is wrong: {ledger}")
        with contextlib.suppress(Failure):
            until("the spans", lambda: self.collector.names["Order"] >= orders, 30)
        traced = self.collector.names["Order"]
        expect(traced == orders, f"{traced} of {orders} orders have a span")
        print(f"each of {orders} orders was paid, booked and traced once")


def run_drill(testbed: Testbed, troupe: Path, only: list[str] | None) -> None:
    drill = Drill(testbed, troupe)
    faults: dict[str, Callable[[], None]] = {
        "hung-disk": partial(drill.delay_leader, HUNG_MS),
        "slow-disk": partial(drill.delay_leader, SLOW_MS),
        "all-disks-slow": drill.delay_all,
        "lost-file": drill.lose_value_file,
        "mute": partial(drill.partition, "outbound"),
        "deaf": partial(drill.partition, "inbound"),
        "restart": drill.restart_leader,
        "full-disk": drill.fill_disk,
        "overload": drill.overload,
        "collector": drill.interrupt_collector,
    }
    pairs = {"+".join(pair): partial(drill.combine, pair) for pair in itertools.combinations(faults, 2)}
    scenarios: dict[str, Callable[[], None]] = {**faults, **pairs}
    late = []
    with contextlib.closing(drill.clients):
        for name in only or scenarios:
            expect(name in scenarios, f"the faults are {', '.join(faults)}; join two of them in that order with `+`")
            outage, slowest = drill.measure(scenarios[name])
            print(f"{name:26} {outage:5.1f} s without service; the slowest order took {slowest:.1f} s", flush=True)
            # Without a healthy quorum, an order takes as long as its flushes.
            if outage > (PAIR_OUTAGE_SECONDS_MAX if name in pairs else OUTAGE_SECONDS_MAX) and name != "all-disks-slow":
                late.append(name)
        drill.check_ledger()
    expect(not late, f"service took too long to return after: {', '.join(late)}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary")
    parser.add_argument("--only", nargs="+", metavar="FAULT", help="inject only these faults")
    options = parser.parse_args()
    main(lambda testbed: run_drill(testbed, options.troupe, options.only))
