#!/usr/bin/env python3
"""Follows docs/operate/backup.md to restore a cluster from an unreliable bucket, and review it before it sends.

An external ledger must see no request during the pause, although nodes join, restart and fail over. Afterwards every
order must be charged exactly once, except those that the operator has cancelled. Exit code: 0 if the test passed, 1 if
it failed, 3 if a tool is not available.
"""

import argparse
import collections
import contextlib
import http.server
import json
import subprocess
import threading
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from bucket_mock import BUCKET, BucketMock
from memory import MemoryGuard
from steps import await_redundancy, check_logs, groups, named, settle
from testbed import HOST, Cluster, Failure, Testbed, environment, main, run, until
from transfers import RoamingClient

SCRIPT = Path(__file__).with_name("restores.js")
PREFIX = f"s3://{BUCKET}/shop"
# At the time of the backup, these orders are being charged, are about to be, or wait for their release.
CHARGING, SLEEPING, WAITING = range(30), range(30, 40), range(40, 60)
# After the backup, these orders are cancelled instead of released.
CANCELLED = WAITING[:5]
GROUPS = 2
GRACE_SECONDS = 10


class Ledger(http.server.ThreadingHTTPServer):
    """Makes one charge per idempotency key, and responds only while `released` is set."""

    request_queue_size = 256

    class Handler(http.server.BaseHTTPRequestHandler):
        server: Ledger

        def do_POST(self) -> None:
            order = int(self.path.strip("/"))
            self.server.requests.append((order, self.headers["Idempotency-Key"]))
            self.server.released.wait()
            with contextlib.suppress(OSError):
                self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\npaid {order}".encode())

    def __init__(self) -> None:
        super().__init__((HOST, 0), self.Handler)
        self.address = f"{HOST}:{self.server_port}"
        self.requests: list[tuple[int, str]] = []
        self.released = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def charges(self) -> collections.Counter[int]:
        return collections.Counter(order for order, _ in set(self.requests))


class Drill:
    """The cluster, its client and the servers around it."""

    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.ledger, self.bucket = Ledger(), BucketMock()
        self.cluster = Cluster(testbed, troupe, {"http_allow": [self.ledger.address]}, {})
        self.client = RoamingClient(self.cluster)
        self.cluster.command("deploy", SCRIPT)

    def command(self, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
        """Runs a `troupe` command with access to the cluster and the bucket."""
        cluster = self.cluster
        variables = {"TROUPE_AUTHORITY": str(cluster.secrets / "ca.crt"), "TROUPE_TOKEN_FILE": str(cluster.token_file)}
        env = environment({**variables, **self.bucket.variables})
        url = ["--url", f"https://{HOST}:{cluster.nodes[0].port}"]
        return subprocess.run([cluster.troupe, *arguments, *url], capture_output=True, text=True, env=env, timeout=120)

    def back_up(self, url: str) -> None:
        if (result := self.command("backup", "--to", url, "--recipient", "none")).returncode != 0:
            raise Failure(f"the backup to {url} failed: {result.stderr}")

    def place(self, orders: Sequence[int], delay: str | None, timeout: str) -> None:
        for order in orders:
            config = {"id": order, "ledger": f"http://{self.ledger.address}", "delay": delay, "timeout": timeout}
            start = {"key": str(order), "config": config}
            self.client.insist("POST", "/v1/workers/Order/instances", start, f"place-{order}")

    def release(self, orders: Sequence[int]) -> None:
        for order in orders:
            path = f"/v1/workers/Order/instances/{order}/messages"
            self.client.insist("POST", path, {"type": "release", "args": []}, f"release-{order}")

    def held(self) -> dict[int, Any]:
        """Returns the requests that `troupe cluster requests` lists, by order."""
        services = json.loads(self.cluster.command("cluster", "requests", "-o", "json"))
        return {int(one["from"].partition("/")[2]): one for service in services for one in service["requests"]}

    def verify(self, orders: Sequence[int]) -> None:
        for order in orders:
            result = self.client.insist("GET", f"/v1/workers/Order/instances/{order}/result?wait=60000")
            if result.get("result") != f"paid {order}":
                raise Failure(f"order {order} was not paid: {result}")
        if self.ledger.charges() != collections.Counter(orders):
            raise Failure(f"expected one charge for each of {list(orders)}, not {self.ledger.charges()}")


def back_up_and_continue(drill: Drill) -> None:
    """Takes two backups, of which only the one with a name of its own has the orders. Then finishes most orders."""
    drill.back_up(PREFIX)
    ballast = {"type": "keep", "args": ["x" * (1 << 20)]}
    for number in range(10):
        drill.client.insist("POST", f"/v1/workers/Ballast/instances/{number}/messages", ballast, str(number))
    drill.place(WAITING, None, "1s")
    drill.place(SLEEPING, "15s", "1m")
    drill.place(CHARGING, None, "2m")
    drill.release([*CHARGING, *SLEEPING])
    until("charges to be in progress", lambda: len(drill.ledger.requests) > 5)
    drill.bucket.throttle_seconds = 8
    drill.back_up(f"{PREFIX}/before-upgrade.backup")
    drill.ledger.released.set()
    until("the charges", lambda: set(drill.ledger.charges()) == {*CHARGING, *SLEEPING})
    print(f"uploaded a backup of {drill.bucket.most_parts} parts through 8 s of throttling", flush=True)


def restore_paused(drill: Drill) -> None:
    cluster = drill.cluster
    while cluster.nodes:
        cluster.nodes.pop().kill()
    drill.bucket.break_after_bytes = max(len(one.data) for one in drill.bucket.objects.values()) // 8
    options = ["--paused", "--groups", str(GROUPS), "--data", str(cluster.testbed.directory / "restored-1/data")]
    run(cluster.troupe, "restore", PREFIX, *options, env=drill.bucket.variables)
    for number in (1, 2, 3):
        cluster.add(f"restored-{number}")
        until("the restored nodes to be ready", cluster.is_ready)
    settle(cluster, GROUPS)
    print(f"restored it through {drill.bucket.events['broken download']} broken downloads", flush=True)


def review(drill: Drill) -> None:
    """Repeats the lost period during the pause, and kills the leader of each group."""
    cluster = drill.cluster
    drill.release(WAITING)
    for at in range(GROUPS):
        leader = named(cluster, groups(cluster)[at].leader)
        leader.kill()
        drill.release(WAITING)
        leader.start()
        await_redundancy(cluster, leader)
        settle(cluster, GROUPS)
    for order in CANCELLED:
        cluster.command("cancel", f"Order/{order}")
    held = drill.held()
    if set(held) - set(SLEEPING) != {*CHARGING, *WAITING} - set(CANCELLED):
        raise Failure(f"`troupe cluster requests` lists the orders {sorted(held)}")
    if used := [one for one in held.values() if one["attempts"] > 0]:
        raise Failure(f"the pause has used up attempts: {used}")
    until("the short timeouts to pass", lambda: held[WAITING[-1]]["expires_ms"] < time.time() * 1000 - 2000)
    for command in (["cluster", "status"], ["doctor"]):
        if "troupe cluster resume" not in (shown := drill.command(*command).stdout):
            raise Failure(f"`troupe {' '.join(command)}` does not report the pause:\n{shown}")
    print(f"{len(held)} requests were held through two joins and {GROUPS} failovers", flush=True)


def expire_scheduled_backups(drill: Drill) -> None:
    """A node alone schedules backups, and deletes the old ones from a bucket that has no `DeleteObjects`."""
    cluster, bucket = drill.cluster, drill.bucket
    while cluster.nodes:
        cluster.nodes.pop().kill()
    settings = {"backup_to": f"{PREFIX}-scheduled", "backup_schedule": "1s", "backup_keep": 2}
    settings["backup_recipients"] = ["none"]
    node = cluster.testbed.start_node("scheduled", [cluster.troupe], bucket.variables, **settings).await_ready()
    run(cluster.troupe, "deploy", SCRIPT, "--url", node.url)
    until("two scheduled backups to expire", lambda: bucket.events["deletion"] >= 2)


def test(testbed: Testbed, troupe: Path) -> None:
    with MemoryGuard(testbed):
        drill = Drill(testbed, troupe)
        back_up_and_continue(drill)
        before = len(drill.ledger.requests)
        restore_paused(drill)
        review(drill)
        if early := drill.ledger.requests[before:]:
            raise Failure(f"the ledger received requests during the pause: {early}")
        drill.cluster.command("cluster", "resume", "--yes", "--grace", f"{GRACE_SECONDS}s")
        drill.verify([order for order in (*CHARGING, *SLEEPING, *WAITING) if order not in CANCELLED])
        if drill.cluster.status()["paused"] or drill.held():
            raise Failure("the cluster still holds requests")
        if missing := {"SlowDown", "InvalidRequest", "broken download"} - set(drill.bucket.events):
            raise Failure(f"the bucket caused no faults of the kinds {sorted(missing)}")
        print(f"each of {len(drill.ledger.charges())} orders was charged once, and no cancelled one", flush=True)
        expire_scheduled_backups(drill)
        check_logs(drill.cluster)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary, preferably a release build")
    arguments = parser.parse_args()
    main(lambda testbed: test(testbed, arguments.troupe))
