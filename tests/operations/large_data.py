#!/usr/bin/env python3
"""Maintains a cluster of three nodes that holds a million waiting workflows and 5 GB of documents, under steady writes.

It replaces a node, restarts all nodes with streams open, fills the file system, and restores an incremental backup.
The nodes share an ext4 file system in a temporary file, so the drill needs root and about 50 GB of free space.

Exit code: 0 if it passed, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import asyncio
import base64
import contextlib
import http.client
import json
import os
import random
import shutil
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from model_mock import Call, ModelMock, event
from testbed import HOST, NETWORK_ERRORS, Failure, Server, Testbed, Unavailable, environment, main, run, until

ORDERS, DOCUMENTS = (Path(__file__).with_name(f"large_data_{name}.ts") for name in ("orders", "documents"))
DOCUMENT_BYTES = 100_000
BATCH = 200
ACCOUNTS = 100
STREAMS, TOKENS = 100, 20
MEMORY_MIB_MAX = 2048
# The default of `disk_reserve_mib`.
RESERVE_MIB = 256
REQUEST_SECONDS = 300


def document(number: int) -> str:
    return base64.b64encode(random.Random(number).randbytes(DOCUMENT_BYTES * 3 // 4)).decode()


def mib(directory: Path) -> int:
    sizes = 0
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            sizes += path.stat().st_blocks * 512
    return sizes >> 20


class Drill:
    def __init__(self, options: argparse.Namespace, testbed: Testbed, disk: Path) -> None:
        self.testbed, self.troupe, self.disk = testbed, options.troupe.resolve(), disk
        self.workflows, self.documents = options.workflows, int(options.gigabytes * 1e9) // DOCUMENT_BYTES
        self.model, self.prompts = ModelMock(self.respond), Counter[str]()
        self.settings = {"bus": testbed.start_nats().url, "round_trip_ms": 200, "http_allow": [self.model.address]}
        self.nodes = [self.start_node("node-1").await_ready()]
        self.connections, self.is_writing = threading.local(), True
        self.ledger, self.refusals, self.longest_wait = [0] * ACCOUNTS, Counter[int](), 0.0
        self.peak_mib, self.erased, self.has_failed = 0, 0, False

    def start_node(self, name: str) -> Server:
        settings: dict[str, Any] = {"expect": 1 if name == "node-1" else 3, **self.settings}
        return self.testbed.start_node(f"{self.disk.name}/{name}", [self.troupe], **settings)

    def command(self, *arguments: str | Path) -> str:
        env = environment({"TROUPE_URL": self.nodes[0].url})
        result = subprocess.run([self.troupe, *arguments], capture_output=True, text=True, env=env, timeout=1800)
        if result.returncode != 0:
            raise Failure(f"troupe {' '.join(map(str, arguments))}\n{result.stdout}{result.stderr}")
        return result.stdout

    def request(self, method: str, path: str, body: object = None, key: str | None = None) -> Any:
        """Repeats a request on random nodes until it succeeds. `key` is its idempotency key."""
        deadline, text, problem = time.monotonic() + REQUEST_SECONDS, json.dumps(body), ""
        headers = {"Content-Type": "application/json", **({"Idempotency-Key": key} if key else {})}
        while time.monotonic() < deadline and not self.has_failed:
            connection = getattr(self.connections, "open", None)
            connection = connection or http.client.HTTPConnection(HOST, random.choice(self.nodes).port, timeout=70)
            self.connections.open = None
            try:
                connection.request(method, f"/v1{path}", None if body is None else text, headers)
                response = connection.getresponse()
                status, problem = response.status, response.read().decode()
            except NETWORK_ERRORS as error:
                status, problem = 0, str(error)
            # For a request that waits, 202 means that its result is not there yet.
            if status in (200, 201) or (status == 202 and "wait=" not in path):
                self.connections.open = connection
                return json.loads(problem)
            connection.close()
            if status not in (0, 202, 429, 503, 504, 507):
                break
            self.refusals[status] += 1
            time.sleep(0.2)
        raise Failure(f"{method} {path}: {problem}")

    def call(self, instance: str, method: str, *arguments: object, key: str | None = None) -> Any:
        path = f"/workers/{instance.replace('/', '/instances/')}/messages?wait=reply"
        return self.request("POST", path, {"type": method, "args": arguments}, key)

    @staticmethod
    def each(work: Callable[[int], object], numbers: Iterable[int]) -> None:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(work, numbers))

    def write_steadily(self, first: int, writers: int) -> None:
        """Adds to some accounts, and compares each reply with the ledger."""
        number = 0
        while self.is_writing:
            number += 1
            account, started = random.randrange(first, ACCOUNTS, writers), time.monotonic()
            balance = self.call(f"Account/{account}", "add", number, key=f"{first}-{number}")
            self.longest_wait = max(self.longest_wait, time.monotonic() - started)
            self.ledger[account] += number
            if balance != self.ledger[account]:
                raise Failure(f"account {account} has {balance}, but the ledger has {self.ledger[account]}")
            time.sleep(0.04)

    def note_memory(self, node: Server) -> None:
        lines = Path(f"/proc/{node.pid}/status").read_text().splitlines()
        peak = next((int(line.split()[1]) for line in lines if line.startswith("VmHWM:")), None)
        if peak is None or node.poll() is not None:
            raise Failure(f"{node.name} has exited")
        self.peak_mib = max(self.peak_mib, peak // 1024)
        if self.peak_mib > MEMORY_MIB_MAX:
            raise Failure(f"{node.name} has used {self.peak_mib} MiB")

    def phase(self, work: Callable[[], str]) -> None:
        started, self.longest_wait = time.monotonic(), 0.0
        result = work()
        for node in self.nodes:
            self.note_memory(node)
        sizes = [mib(node.data / "state") for node in self.nodes]
        figures = f"longest write {self.longest_wait:.1f} s, peak memory {self.peak_mib} MiB, state files {sizes} MiB"
        print(f"{result} in {time.monotonic() - started:.0f} s; {figures}", flush=True)

    def start_workflows(self) -> str:
        def open_batch(first: int) -> None:
            self.call(f"Importer/{first // BATCH % 64}", "open", first, BATCH, key=f"orders-{first}")

        self.each(open_batch, range(0, self.workflows, BATCH))
        return f"started {self.workflows:,} workflows"

    def add_nodes(self) -> str:
        """Grows the cluster. It has started its workflows alone, because each replica would run all of them."""
        self.nodes += [self.start_node(name).await_ready() for name in ("node-2", "node-3")]
        until("three replicas", self.is_redundant, 1800)
        return "added two nodes"

    def save_documents(self) -> str:
        self.each(lambda at: self.call(f"Document/{at}", "save", document(at), key=f"d{at}"), range(self.documents))
        return f"saved {self.documents:,} documents"

    def run_commands(self) -> str:
        """Times the everyday commands, none of which may have to read all instances."""
        changed = self.testbed.directory / "changed" / ORDERS.name
        changed.parent.mkdir()
        changed.write_text(ORDERS.read_text().replace("(this.balance += cents)", "(this.balance += Number(cents))"))
        commands = [["cluster", "status"], ["list"], ["list", "Order"], ["list", "Order", "--status", "failed"]]
        commands += [["problems"], ["versions", "Order"], ["get", "Order/7"], ["deploy", str(changed)]]
        times = []
        for command in commands:
            started = time.monotonic()
            self.command(*command)
            times.append(f"{' '.join(command).replace(str(changed), 'FILE')} {time.monotonic() - started:.2f} s")
        return f"ran {', '.join(times)}"

    def has_replicas(self, nodes: list[Server]) -> bool:
        view = self.request("GET", "/cluster")
        names, shard = {node["id"]: node["name"] for node in view["nodes"]}, view["shards"][0]
        return not shard.get("moving") and {names[it] for it in shard["replicas"]} == {node.name for node in nodes}

    def is_redundant(self) -> bool:
        def is_ready(node: Server) -> bool:
            with contextlib.closing(http.client.HTTPConnection(HOST, node.port, timeout=20)) as connection:
                connection.request("GET", "/readyz?redundant=true")
                return connection.getresponse().status == 200

        return self.has_replicas(self.nodes) and all(map(is_ready, self.nodes))

    def replace_node(self) -> str:
        """Loses a node with its data, and kills the leader while the new node receives its snapshot."""
        lost = self.nodes.pop()
        lost.kill()
        shutil.rmtree(lost.data)
        new = self.start_node("node-4")
        new.await_ready()
        self.command("cluster", "drain", lost.name, "--no-wait")

        def is_halfway() -> bool:
            behind = self.request("GET", "/cluster")["shards"][0].get("behind", [])
            received = max((one.get("snapshot_bytes") or 0 for one in behind), default=0)
            # In a small drill, the log may be enough.
            return received > self.documents * DOCUMENT_BYTES or self.has_replicas([*self.nodes, new])

        until("half of the snapshot", is_halfway, 900)
        # A node that is receiving its replica must serve clients too.
        run(self.troupe, "call", "Account/spare", "add", "1", "--url", new.url)
        view = self.request("GET", "/cluster")
        name = next(node["name"] for node in view["nodes"] if node["id"] == view["shards"][0]["leader"])
        leader = next(node for node in self.nodes if node.name == name)
        self.note_memory(leader)
        leader.kill()
        leader.start()
        leader.await_ready()
        self.nodes.append(new)
        until("three replicas", self.is_redundant, 1800)
        self.command("cluster", "remove", lost.name)
        return "replaced a node"

    async def respond(self, call: Call) -> None:
        self.prompts[call.prompt] += 1
        for _ in range(TOKENS):
            await call.write(event("word"))
            await asyncio.sleep(0.5)

    def restart_node(self, node: Server) -> None:
        def start_chat(number: int) -> Any:
            key = f"{node.name}-{number}"
            config = {"url": f"http://{self.model.address}/", "prompt": key}
            return self.request("POST", "/workers/Chat/instances", {"key": key, "config": config})

        self.command("cluster", "transfer", "--shard", "0", "--to", node.name)
        requested = len(self.prompts)
        self.each(start_chat, range(STREAMS))
        until("the streams", lambda: len(self.prompts) == requested + STREAMS)
        self.note_memory(node)
        node.stop()
        node.start()
        until("three replicas", self.is_redundant, 600)

    def restart_nodes(self) -> str:
        for node in self.nodes:
            self.restart_node(node)
        for key, requests in self.prompts.items():
            outcome = self.request("GET", f"/workers/Chat/instances/{key}/result?wait=30000")
            if requests != 1 or outcome.get("result") != TOKENS + 1:
                raise Failure(f"Chat/{key} sent {requests} requests, and has the outcome {outcome}")
        return f"restarted each node as the leader of {STREAMS} streams"

    def back_up(self, name: str, *arguments: str | Path) -> str:
        self.command("backup", "--to", self.testbed.directory / name, *arguments)
        return f"wrote {name} of {(self.testbed.directory / name).stat().st_size >> 20:,} MiB"

    def fill_disk(self) -> str:
        """Lets documents take the last free space, and then erases documents until the writes continue."""
        free = shutil.disk_usage(self.disk).free
        with (self.disk / "other").open("wb") as other:
            os.posix_fallocate(other.fileno(), 0, free - ((RESERVE_MIB + 200) << 20))
        written = self.documents
        with ThreadPoolExecutor(1) as pool:
            while not self.refusals[507]:
                saving = pool.submit(self.call, f"Document/{written}", "save", document(written), key=f"d{written}")
                while not saving.done() and not self.refusals[507]:
                    time.sleep(0.005)
                written += 1
            self.erased = min(3000, self.documents // 2)
            erase = "/workers/Document/instances/{}/erase?force=true"
            self.each(lambda at: self.request("POST", erase.format(at), {}), range(self.erased))
            saving.result()
        self.documents, before = written, sum(self.ledger)
        until("the writes to continue", lambda: sum(self.ledger) > before)
        (self.disk / "other").unlink()
        return f"filled the file system, and erased {self.erased:,} documents"

    def verify(self) -> str:
        balances = [self.call(f"Account/{account}", "add", 0) for account in range(ACCOUNTS)]
        if balances != self.ledger:
            raise Failure(f"the balances are {balances}, but the ledger has {self.ledger}")
        for number in range(0, self.documents, max(1, self.documents // 500)):
            if self.call(f"Document/{number}", "read") != ("" if number < self.erased else document(number)):
                raise Failure(f"document {number} is wrong")
        versions = self.request("GET", "/programs/Order/versions")["versions"]
        if sum(version["running"] for version in versions) != self.workflows:
            raise Failure(f"expected {self.workflows} waiting workflows: {versions}")
        return "verified the ledger, the number of workflows and a sample of the documents"

    def restore(self) -> str:
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.data)
        backup = self.testbed.directory / "second.backup"
        self.command("restore", "--resumed", backup, "--data", self.disk / "restored/data")
        self.nodes = [self.testbed.start_node(f"{self.disk.name}/restored", [self.troupe]).await_ready()]
        return "restored the incremental backup"

    def ship(self) -> str:
        for number in range(0, self.workflows, max(1, self.workflows // 200)):
            self.call(f"Order/{number}", "ship", "parcel")
            outcome = self.request("GET", f"/workers/Order/instances/{number}/result?wait=30000")
            if outcome.get("result") != f"{number}: parcel":
                raise Failure(f"Order/{number} has the outcome {outcome}")
        return "completed a sample of the workflows"

    def run(self) -> None:
        self.command("deploy", ORDERS, DOCUMENTS)
        with ThreadPoolExecutor(4) as pool:
            writers = [pool.submit(self.write_steadily, first, 4) for first in range(4)]
            try:
                phases: list[Callable[[], str]] = [self.start_workflows, self.add_nodes, self.save_documents]
                phases += [self.run_commands, self.replace_node, self.restart_nodes]
                phases += [partial(self.back_up, "first.backup"), self.fill_disk]
                for work in phases:
                    self.phase(work)
            except BaseException:
                self.has_failed = True
                raise
            finally:
                self.is_writing = False
            for writer in writers:
                writer.result()
        incremental = partial(self.back_up, "second.backup", "--since", self.testbed.directory / "first.backup")
        for work in (incremental, self.verify, self.restore, self.verify, self.ship):
            self.phase(work)
        print(f"requests that were repeated, by status (0 for a lost connection): {dict(self.refusals)}")


@contextlib.contextmanager
def file_system(testbed: Testbed, size: int) -> Iterator[Path]:
    image, disk = testbed.directory / "disk.img", testbed.directory / "disk"
    disk.mkdir()
    with image.open("wb") as file:
        file.truncate(size)
    run("mkfs.ext4", "-q", "-m", "0", "-T", "largefile", image)
    run("mount", "-o", "loop,discard", image, disk)
    try:
        yield disk
    except Failure:
        testbed.print_logs()
        raise
    finally:
        testbed.close()
        testbed.servers.clear()
        run("umount", "--lazy", disk)


def drill(options: argparse.Namespace, testbed: Testbed) -> None:
    if os.geteuid() != 0 or not Path("/dev/loop-control").exists():
        raise Unavailable("mounting a file system requires root and loop devices")
    size = int(6e9 + 7e9 * options.gigabytes + 8e3 * options.workflows)
    with file_system(testbed, size) as disk:
        Drill(options, testbed, disk).run()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="a release binary")
    parser.add_argument("--workflows", type=int, default=1_000_000, help="a multiple of 200 (default: 1000000)")
    parser.add_argument("--gigabytes", type=float, default=5, help="the size of all documents (default: 5)")
    arguments = parser.parse_args()
    # In a mount namespace of its own, the file system disappears even if this process is killed.
    if os.geteuid() == 0 and not os.environ.get("TROUPE_TEST_OWN_MOUNTS"):
        os.environ["TROUPE_TEST_OWN_MOUNTS"] = "1"
        os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv])
    main(partial(drill, arguments))
