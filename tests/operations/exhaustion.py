#!/usr/bin/env python3
"""Exhausts the descriptors, stream buffers, disks and quorum of a cluster, and follows the manual to get out.

Each node has a hard limit of 1,024 descriptors. Disks count as full through `disk_reserve_mib`; none is really filled.
Every transfer must be applied exactly once, also in the backup that is taken on full disks. Exit code: 0 if the test
passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import contextlib
import json
import resource
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from memory import MemoryGuard
from steps import Backup, back_up, check_logs, groups, restore
from testbed import HOST, Cluster, Failure, Server, Testbed, Unavailable, main, until
from transfers import Transfers

WAITING_CLIENTS = 2000
SILENT_CLIENTS = 200
# Fewer than a node's spare connections, so that it interrupts no handshake.
CONNECTING_MAX = 24
# Their events need more than twice the node's budget.
SLOW_READERS = 300
IMAGES = 10
HUGE_RESERVE_MIB = 1 << 30
CHART_PROBE = "/readyz?scope=node&redundant=true"
OUTBOX = "/v1/workers/Images/instances/1/outbox?until=end"


class LimitedCluster(Cluster):
    """A cluster whose nodes cannot raise their limit of 1,024 descriptors."""

    def add(self, name: str) -> Server:
        command = ["/bin/sh", "-c", 'ulimit -n 1024 && exec "$0" "$@"', str(self.troupe)]
        self.nodes.append(self.testbed.start_node(name, command, self.env, **self.shared))
        return self.nodes[-1]


def expect(cluster: Cluster, node: Server, path: str, status: int) -> None:
    found, text = cluster.request(node, "GET", path)
    if found != status:
        raise Failure(f"{path} of {node.name} returned {found} instead of {status}: {text}")


def await_service(cluster: Cluster, node: Server) -> None:
    until(f"{node.name} to be in service", lambda: cluster.request(node, "GET", CHART_PROBE)[0] == 200)


def hold(cluster: Cluster, path: str) -> socket.socket:
    """Requests a stream from the first node, and reads nothing."""
    plain = socket.socket()
    plain.settimeout(30)
    plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    plain.connect((HOST, cluster.nodes[0].port))
    client = cluster.tls.wrap_socket(plain, server_hostname=HOST)
    headers = {"Host": HOST, "Accept": "text/event-stream", **cluster.authorization}
    lines = [f"GET {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    client.sendall("\r\n".join(lines).encode())
    return client


def hold_all(cluster: Cluster, clients: contextlib.ExitStack, path: str, count: int) -> list[socket.socket]:
    with ThreadPoolExecutor(CONNECTING_MAX) as pool:
        return [clients.enter_context(client) for client in pool.map(hold, [cluster] * count, [path] * count)]


def crowd(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    cluster.command("start", "Waiter", "--key", "1")
    with contextlib.ExitStack() as clients:
        last = hold_all(cluster, clients, "/v1/workers/Waiter/instances/1/outbox", WAITING_CLIENTS)[-1]
        if not (response := last.recv(4096)).startswith(b"HTTP/1.1 429"):
            raise Failure(f"the last waiting client got {response!r}")
        for _ in range(SILENT_CLIENTS):
            clients.enter_context(socket.create_connection((HOST, node.port), timeout=30))
        start = time.monotonic()
        for probe in ("/healthz", "/readyz", "/metrics"):
            expect(cluster, node, probe, 200)
        print(f"the three probes took {time.monotonic() - start:.1f} s", flush=True)
        cluster.command("cluster", "status")
        cluster.command("kill", "--yes", "Waiter/1")


def slow_readers(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    cluster.command("start", "Images", "--key", "1")
    until("the images", lambda: '"done"' in cluster.request(node, "GET", "/v1/workers/Images/instances/1/result")[1])
    with contextlib.ExitStack() as clients:
        hold_all(cluster, clients, OUTBOX, SLOW_READERS)
        reader = clients.enter_context(contextlib.closing(cluster.connect(node)))
        reader.request("GET", OUTBOX, headers={"Accept": "text/event-stream", **cluster.authorization})
        lines = reader.getresponse().read().decode().splitlines()
    numbers = [int(line.rpartition("-")[2]) for line in lines if line.startswith("id: ")]
    if numbers != list(range(1, IMAGES + 1)) or "event: end" not in lines:
        raise Failure(f"a reader beside the slow ones got the events {numbers}")


def fill_disks(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.stop()
        node.options = {**node.options, "settings": {**cluster.shared, "disk_reserve_mib": HUGE_RESERVE_MIB}}
        node.start()
        await_service(cluster, node)
    for node in cluster.nodes:
        expect(cluster, node, "/readyz", 503)
    status, text = cluster.request(cluster.nodes[0], "POST", "/v1/workers/Waiter/instances", '{"key": "2"}')
    if "E-disk-full" not in text:
        raise Failure(f"a start on full disks got {status}: {text}")


def escape_full_disks(cluster: Cluster) -> Backup:
    """Runs the commands in "A full disk" of docs/operate/storage.md."""
    cluster.command("call", "Hoarder/a", "fill")
    fill_disks(cluster)
    backup = back_up(cluster)
    cluster.command("kill", "--yes", "--all", "Hoarder")
    cluster.command("erase", "Hoarder/a", "--force")
    expect(cluster, cluster.nodes[0], "/v1/workers/Hoarder/instances/a", 404)
    cluster.command("quota", "set", "--stored-bytes", "20GiB")
    new = cluster.add("node-4")
    until("the new node to join", lambda: len(cluster.status()["nodes"]) == len(cluster.nodes))
    old = cluster.nodes[2]
    cluster.command("cluster", "drain", old.name)
    if any(old.name in group.replicas or new.name not in group.replicas for group in groups(cluster)):
        raise Failure(f"the replicas have not moved: {groups(cluster)}")
    return backup


def lose_quorum(cluster: Cluster) -> None:
    *lost, survivor = cluster.nodes
    await_service(cluster, survivor)
    for node in lost:
        node.kill()
    until("the loss of the quorum", lambda: json.loads(cluster.request(survivor, "GET", "/readyz")[1])["led"] == 0)
    expect(cluster, survivor, "/readyz", 503)
    expect(cluster, survivor, CHART_PROBE, 200)


def drill(testbed: Testbed, troupe: Path) -> None:
    wanted, hard = 2 * WAITING_CLIENTS, resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
    except ValueError:
        raise Unavailable(f"{wanted} open files: not available: the hard limit is {hard}") from None
    with MemoryGuard(testbed):
        cluster = LimitedCluster(testbed, troupe, {}, {})
        cluster.command("deploy", Path(__file__).with_suffix(".js"))
        transfers = Transfers(cluster, 20)
        transfers.start()
        with transfers.phase(f"{WAITING_CLIENTS} waiting and {SILENT_CLIENTS} silent clients"):
            crowd(cluster)
        with transfers.phase(f"{SLOW_READERS} slow readers"):
            slow_readers(cluster)
        with transfers.phase("full disks: backup, kill, erase, quota, join and drain"):
            backup = escape_full_disks(cluster)
        transfers.stop()
        print(f"each of {transfers.verify()} transfers was applied exactly once")
        lose_quorum(cluster)
        restore(cluster, transfers, backup, 1)
    check_logs(cluster)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary")
    options = parser.parse_args()
    if not options.troupe.is_file():
        parser.error(f"--troupe: {options.troupe} is not a file")
    main(lambda testbed: drill(testbed, options.troupe))
