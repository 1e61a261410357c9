#!/usr/bin/env python3
"""Measures the cost of large values on one node: disk writes, the space that erasing frees, and large objects.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage.
"""

import argparse
import os
import random
import secrets
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import manifest
from instructions import Client
from testbed import Failure, Server, Testbed, main, run

SCRIPT = """import { actor } from "troupe";
export const Document = actor(class { save(text) { return (this.text = text).length; } });
export const Catalogue = actor(class {
  items = new Map();
  load(items) { for (const item of items) this.items.set(item.sku, item); }
  sell(sku) { return ++this.items.get(sku).sold; }
  get size() { return this.items.size; }
});
"""
VALUE_BYTES = 20_000
STORED_VALUES, MEASURED_VALUES = 25_000, 10_000
ITEMS, UPDATES = 4_000, 1_000


def call(client: Client, instance: str, method: str, *arguments: object) -> Any:
    path = f"/workers/{instance.replace('/', '/instances/')}/messages?wait=reply"
    return client.request("POST", path, {"type": method, "args": arguments})


def counter(server: Server, file: str, name: str) -> int:
    lines = Path(f"/proc/{server.pid}/{file}").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(name))


def settled_writes(server: Server) -> int:
    """Returns the bytes that the node has written, once its flushes and compactions have ended."""
    last = -1 << 30
    while (now := counter(server, "io", "write_bytes:")) - last > 1e6:
        last = now
        time.sleep(6)
    return now


def state_bytes(server: Server) -> int:
    return sum(path.stat().st_blocks * 512 for path in (server.data / "state").rglob("*"))


def measure_values(client: Client, server: Server, troupe: Path) -> None:
    def save(key: str) -> None:
        if call(client, f"Document/{key}", "save", secrets.token_urlsafe(VALUE_BYTES * 3 // 4)) != VALUE_BYTES:
            raise Failure(f"document {key} has the wrong length")

    keys = [secrets.token_hex(8) for _ in range(STORED_VALUES + MEASURED_VALUES)]
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(save, keys[:STORED_VALUES]))
        before = settled_writes(server)
        list(pool.map(save, keys[STORED_VALUES:]))
        written, stored = settled_writes(server), state_bytes(server)
        print(f"bytes written per byte of 20 kB values: {(written - before) / MEASURED_VALUES / VALUE_BYTES:.1f}")
        print(f"bytes in the state files per byte: {stored / len(keys) / VALUE_BYTES:.2f}")
        started = time.monotonic()
        list(pool.map(lambda key: client.request("POST", f"/workers/Document/instances/{key}/erase?force=true"), keys))
    run(troupe, "cluster", "compact", "--url", server.url)
    share, seconds = state_bytes(server) / stored, time.monotonic() - started
    print(f"state files after erasing everything and compacting: {share:.1%}, after {seconds:.0f} s", flush=True)


def cpu_ms(server: Server, request: Callable[[], object]) -> float:
    """Returns the node's CPU time per request."""

    def ticks() -> int:
        return sum(map(int, Path(f"/proc/{server.pid}/stat").read_text().rpartition(")")[2].split()[11:13]))

    before = ticks()
    for _ in range(UPDATES):
        request()
    return (ticks() - before) * 1000 / os.sysconf("SC_CLK_TCK") / UPDATES


def measure_objects(client: Client, server: Server) -> None:
    def item(number: int) -> dict[str, object]:
        return {"sku": f"sku-{number}", "name": secrets.token_hex(15), "description": secrets.token_hex(70), "sold": 0}

    def sell(shops: int) -> None:
        call(client, f"Catalogue/{random.randrange(shops)}", "sell", f"sku-{random.randrange(ITEMS)}")

    def update_ms(first: int, count: int) -> float:
        for shop in range(first, count):
            call(client, f"Catalogue/{shop}", "load", [item(number) for number in range(ITEMS)])
        settled_writes(server)
        return cpu_ms(server, partial(sell, count))

    few, many = update_ms(0, 8), update_ms(8, 64)
    print(f"an update among 8 and 64 objects of 1 MB: {few:.2f} and {many:.2f} ms of CPU, {many / few:.1f} times")
    getter = cpu_ms(server, lambda: client.request("GET", "/workers/Catalogue/0/query/size"))
    print(f"a getter: {getter:.2f} ms; the node's memory: {counter(server, 'status', 'VmRSS:') // 1024} MiB")


def measure(options: argparse.Namespace, testbed: Testbed) -> None:
    troupe = options.troupe.resolve()
    for name, work in (("objects", measure_objects), ("values", partial(measure_values, troupe=troupe))):
        server = testbed.start_node(name, [troupe]).await_ready()
        client = Client(server.port)
        client.request("POST", "/programs", manifest.deploy_request(troupe, "workers.js", SCRIPT))
        work(client, server)
        server.kill()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="a release binary")
    main(partial(measure, parser.parse_args()))
