#!/usr/bin/env python3
"""Measures what long-lived workers store, on one node: the size of a loop of steps, and many actors with a schedule.

Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage.
"""

import argparse
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import manifest
from instructions import Client
from testbed import Failure, Server, Testbed, main, until

SCRIPT = """import { actor, remote, schedule, sleep, step, workflow } from "troupe";
export const Adder = actor(class { add(sum) { return sum + 1; } });
export const Loop = workflow(class {
  sum = 0;
  async run(rounds) {
    while (this.sum < rounds) {
      await step("keyed", () => remote(Adder, 1).add(0), { key: this.sum });
      this.sum = await step("repeated", () => remote(Adder, 1).add(this.sum), { repeat: true });
    }
    await sleep("1d");
  }
});
export const Plan = actor(class {
  bills = 0;
  subscribe(ms) {
    schedule.set("monthly", { cron: "0 9 1 * *", timeZone: "Europe/Berlin", method: "bill" });
    schedule.set("bill", { at: new Date(ms) });
  }
  bill() { this.bills++; }
}, { labels: state => ({ bills: state.bills }) });
"""


def measure_loop(client: Client, rounds: int) -> None:
    client.request("POST", "/workers/Loop/instances", {"key": str(rounds), "config": rounds})
    path = f"/workers/Loop/instances/{rounds}"
    until("the loop", lambda: client.request("GET", path)["state"][0]["sum"] == rounds, 600)
    print(f"a loop after {rounds:,} rounds: {client.request('GET', path)['size']}", flush=True)


def resident_mib(server: Server) -> int:
    lines = Path(f"/proc/{server.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:")) // 1024


def measure_schedules(client: Client, server: Server, actors: int) -> None:
    due = time.time() + 10 + actors / 1500

    def subscribe(key: int) -> None:
        message = {"type": "subscribe", "args": [int(due * 1000)]}
        client.request("POST", f"/workers/Plan/instances/{key}/messages?wait=turn", message)

    def has_billed(key: int) -> bool:
        return bool(client.request("GET", f"/workers/Plan/instances/{key}")["state"][0]["bills"] == 1)

    start = time.time()
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(subscribe, range(actors)))
        print(f"{actors:,} actors have set two schedules each in {time.time() - start:.0f} s", flush=True)
        due = max(due, time.time())
        until("the bills", lambda: all(map(has_billed, range(actors - 1, 0, -max(1, actors // 50)))), 600)
        print(f"a sample was billed {time.time() - due:.0f} s after their common time", flush=True)
        if missing := actors - sum(pool.map(has_billed, range(actors))):
            raise Failure(f"{missing} actors were not billed exactly once")
    print(f"each was billed once; the node's peak memory was {resident_mib(server)} MiB")


def measure(options: argparse.Namespace, testbed: Testbed) -> None:
    server = testbed.start_node("node", [options.troupe.resolve()]).await_ready()
    client = Client(server.port)
    client.request("POST", "/programs", manifest.deploy_request(options.troupe.resolve(), "workers.js", SCRIPT))
    for rounds in (100, 10_000):
        measure_loop(client, rounds)
    measure_schedules(client, server, options.actors)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="a release binary")
    parser.add_argument("--actors", type=int, default=100_000, help="actors with a schedule (default: 100000)")
    main(partial(measure, parser.parse_args()))
