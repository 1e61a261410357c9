#!/usr/bin/env python3
"""Measures streamed model calls of the `openai` package on one node, and prints a Markdown table.

The delay of a token lasts from the mock's write to its arrival at a client of the worker's output stream. It is
measured on a few fast responses: first alone, and then beside many slow ones, which also determine the peak memory.

Exit code: 0 if every token arrived, whether or not the goals were met; 1 if not; 2 for invalid usage; 3 if a tool is
not available.
"""

import argparse
import asyncio
import collections
import contextlib
import http.client
import json
import random
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

import manifest
from memory import LIMIT_MIB, MemoryGuard
from model_mock import Call, ModelMock, event
from testbed import HOST, Failure, Testbed, main, run, until

PROGRAMS = Path(__file__).resolve().parent / "programs"
DELAY_GOAL_MS = 100
FAST_TOKENS = 200
FAST_TOKEN_SECONDS = 0.025
CLIENTS = 16
WAIT_SECONDS = 600


class Benchmark:
    """A prompt is the key of its instance. Each token is the time at which it was written."""

    def __init__(self, testbed: Testbed, options: argparse.Namespace) -> None:
        self.options, self.mock = options, ModelMock(self.respond)
        self.gates: dict[str, asyncio.Event] = {}
        self.finish = asyncio.Event()
        self.written: collections.Counter[str] = collections.Counter()
        script = self.mock.create_project(testbed, PROGRAMS / "model-calls.js", "unused")
        settings = {"bus": "embedded", "expect": 1, "http_allow": [self.mock.address]}
        self.node = testbed.start_node("node", [options.binary.resolve()], None, **settings).await_ready()
        manifest.write(options.binary, script.parent)
        run(options.binary, "deploy", script, env={"TROUPE_URL": self.node.url})

    async def respond(self, call: Call) -> None:
        async def write() -> None:
            await call.write(event(str(time.monotonic())))
            self.written[call.prompt] += 1

        if gate := self.gates.get(call.prompt):
            await gate.wait()
            for _ in range(FAST_TOKENS):
                await write()
                await asyncio.sleep(FAST_TOKEN_SECONDS * random.uniform(0.5, 1.5))
            return
        while not self.finish.is_set():
            await write()
            await asyncio.sleep(self.options.interval * random.uniform(0.5, 1.5))

    def connect(self) -> contextlib.closing[http.client.HTTPConnection]:
        return contextlib.closing(http.client.HTTPConnection(HOST, self.node.port, timeout=WAIT_SECONDS))

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Repeats a request until it has a final response."""

        def attempt() -> Any:
            with self.connect() as connection:
                connection.request(method, f"/v1/workers/Relay/instances{path}", json.dumps(body) if body else None)
                response = connection.getresponse()
                if response.status not in (200, 202, 429, 503):
                    raise Failure(f"{method} {path} returned {response.status}: {response.read().decode()}")
                return response.status == 200 and json.load(response)

        return until(f"{method} {path}", attempt, WAIT_SECONDS)

    def start(self, key: str) -> None:
        self.request("POST", "?if_exists=attach&wait=turn", {"key": key, "config": {"prompt": key}})

    def verify(self, key: str) -> None:
        outcome = self.request("GET", f"/{key}/result?wait=30000")
        if outcome.get("result") != self.written[key]:
            raise Failure(f"the mock wrote {self.written[key]} tokens for {key}, which ended with {outcome}")

    def follow(self, key: str) -> list[float]:
        """Starts a fast call, and returns the delays of its tokens in milliseconds."""
        self.gates[key] = asyncio.Event()
        self.start(key)
        with self.connect() as connection:
            path = f"/v1/workers/Relay/instances/{key}/outbox?until=end"
            connection.request("GET", path, headers={"Accept": "text/event-stream"})
            response = connection.getresponse()
            self.mock.release(self.gates[key])
            events = (json.loads(line[5:]) for line in response if line.startswith(b"data:"))
            delays = [(time.monotonic() - float(one["message"])) * 1000 for one in events if "message" in one]
        if len(delays) != FAST_TOKENS:
            raise Failure(f"{len(delays)} of the {FAST_TOKENS} tokens of {key} arrived")
        return delays

    def measure_delay(self, name: str, title: str) -> None:
        keys = [f"{name}-{number}" for number in range(self.options.streams)]
        with ThreadPoolExecutor(len(keys)) as pool:
            delays = [delay for some in pool.map(self.follow, keys) for delay in some]
        for figure, value in (("median", statistics.median(delays)), ("p99", statistics.quantiles(delays, n=100)[98])):
            print_row(f"Token delay {title}, {figure}", value, DELAY_GOAL_MS, "ms")


def print_row(title: str, value: float, goal: int, unit: str) -> None:
    print(f"| {title} | {value:,.0f} {unit} | {goal:,} {unit}, {'met' if value <= goal else 'missed'} |", flush=True)


def measure(testbed: Testbed, options: argparse.Namespace) -> None:
    benchmark, memory = Benchmark(testbed, options), MemoryGuard(testbed)
    print(f"{options.streams} measured responses have {1 / FAST_TOKEN_SECONDS:.0f} tokens per second each.", end=" ")
    print(f"Each other open call has a token every {options.interval:g} s.\n")
    print("| Measure | Result | Goal |\n| --- | --- | --- |")
    benchmark.measure_delay("alone", "without other calls")

    keys = [f"slow-{number}" for number in range(options.calls)]
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(benchmark.start, keys))
        until("all calls to be open", lambda: all(benchmark.written[key] for key in keys), WAIT_SECONDS)
        benchmark.measure_delay("beside", f"beside {options.calls:,} open calls")
        benchmark.mock.release(benchmark.finish)
        list(pool.map(benchmark.verify, keys))
    memory.sample()
    print_row(f"Peak resident memory with {options.calls:,} open calls", memory.peak_mib, LIMIT_MIB, "MiB")


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the binary, preferably a release build")
    parser.add_argument("--calls", type=int, default=5000, help="the number of slow calls (default 5000)")
    parser.add_argument("--interval", type=float, default=10, help="the seconds between their tokens (default 10)")
    parser.add_argument("--streams", type=int, default=10, help="the number of measured responses (default 10)")
    options = parser.parse_args()
    if not options.binary.is_file():
        parser.error(f"{options.binary} is not a file")
    if min(options.calls, options.interval, options.streams) <= 0:
        parser.error("--calls, --interval and --streams must be positive")
    return options


if __name__ == "__main__":
    arguments = read_options()
    main(lambda testbed: measure(testbed, arguments))
