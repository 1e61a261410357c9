#!/usr/bin/env python3
"""Writes orders to PostgreSQL through the SDKs' transaction helpers, while nodes, services and the database crash.

The table has no unique constraint, so only the helpers keep an order from being written twice. Before that, each
library writes through PgBouncer in transaction mode, which must be installed.

Exit code: 0 if it passed, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from postgres_testbed import PYTHON, SOURCES, Postgres, compiled, start_pgbouncer
from testbed import HOST, NETWORK_ERRORS, Failure, Server, Testbed, main, run

SERVICES = ["Pg", "Drizzle", "Kysely", "Knex", "PostgresJs", "Psycopg", "AsyncPsycopg", "Alchemy", "AsyncAlchemy"]
NOTE = "it's 100% :done \\ ✓"
REQUEST_SECONDS = 180
CRASHES = 12
# The words that the error for each mistake must contain.
MISTAKES = {
    "Pg": ["its own `name`", "not a single `Client`", "rolled back by itself", "BigInt", "limit"],
    "Drizzle": ["begin", "accepted"],
    "Alchemy": ["its own `name`", "sessionmaker", "AUTOCOMMIT", "cannot serialize", "limit", "rolled it back", "await"],
}


def start_services(testbed: Testbed, env: dict[str, str]) -> list[Server]:
    return [
        testbed.start("typescript", ["node", compiled(testbed, "services.mts")], env),
        testbed.start("python", [PYTHON, SOURCES / "services.py"], env),
    ]


def outcome(nodes: list[Server], worker: str, key: object, config: object) -> Any:
    """Starts a workflow and returns its result. Repeats each request on random nodes until it succeeds."""

    def request(method: str, path: str, body: str | None, statuses: tuple[int, ...]) -> Any:
        deadline, text = time.monotonic() + REQUEST_SECONDS, ""
        headers = {"Content-Type": "application/json", "Idempotency-Key": f"{worker}-{key}"} if body else {}
        while time.monotonic() < deadline:
            connection = http.client.HTTPConnection(HOST, random.choice(nodes).port, timeout=40)
            with contextlib.closing(connection), contextlib.suppress(*NETWORK_ERRORS):
                connection.request(method, f"/v1/workers/{worker}/instances{path}", body, headers)
                response = connection.getresponse()
                text = response.read().decode()
                if response.status in statuses:
                    return json.loads(text)
            time.sleep(0.2)
        raise Failure(f"{method} {worker}/{key}: {text}")

    request("POST", "", json.dumps({"key": str(key), "config": config}), (200, 201, 202))
    ended = request("GET", f"/{key}/result?wait=10000", None, (200,))
    if "result" not in ended:
        raise Failure(f"{worker}/{key} has the outcome {ended}")
    return ended["result"]


def write_through_pgbouncer(testbed: Testbed, database: Postgres) -> None:
    database.sql("CREATE TABLE pooled (handler text)")
    env = {**database.variables, "DATABASE_URL": start_pgbouncer(testbed, database)}
    program = compiled(testbed, "pooled.mts")
    # The second round consists of duplicates.
    for _ in range(2):
        run(PYTHON, SOURCES / "pooled.py", env=env)
        run("node", program, env=env)
    if (counts := database.sql("SELECT DISTINCT count(*) FROM pooled GROUP BY handler")) != ["40"]:
        raise Failure(f"through PgBouncer, 40 requests for each handler wrote {counts} rows")
    print("each handler wrote its own rows through PgBouncer")


def drill(options: argparse.Namespace, testbed: Testbed) -> None:
    troupe, database = options.troupe.resolve(), Postgres(testbed)
    database.sql("CREATE TABLE orders (line serial, id integer)")
    write_through_pgbouncer(testbed, database)
    bus = testbed.start_nats().url
    nodes = [testbed.start_node(f"node-{at}", [troupe], bus=bus, expect=3, round_trip_ms=100) for at in (1, 2, 3)]
    urls = ",".join(node.await_ready().url for node in nodes)
    run(troupe, "deploy", SOURCES / "workers.js", SOURCES / "shared-key.js", "--url", nodes[0].url)
    services = start_services(testbed, {"TROUPE_URL": urls, **database.variables})

    for driver, expected in MISTAKES.items():
        errors = outcome(nodes, "Mistakes", driver, driver)
        if not all(word in error for word, error in zip(expected, errors, strict=True)):
            raise Failure(f"the mistakes with {driver} have the errors {errors}")
    outcome(nodes, "SharedKey", "all", SERVICES + SERVICES)
    if len(lines := database.sql("DELETE FROM orders WHERE id = -2 RETURNING line")[:-1]) != len(SERVICES):
        raise Failure(f"one key wrote {len(lines)} rows in {len(SERVICES)} services")
    database.sql("INSERT INTO troupe.transactions SELECT n, '1', now() FROM generate_series(1, 500) n")

    def restart(server: Server) -> None:
        server.kill()
        server.start()
        if server in nodes:
            server.await_ready()

    def order(number: int) -> Any:
        return outcome(nodes, "Order", number, {"driver": SERVICES[number % len(SERVICES)], "id": number})

    faults: list[Callable[[], None]] = [database.crash, *(partial(restart, it) for it in services + nodes)]
    crashes = itertools.cycle(faults)
    with ThreadPoolExecutor(96) as pool:
        orders = [pool.submit(order, number) for number in range(options.orders)]
        try:
            for at in range(1, CRASHES + 1):
                orders[at * len(orders) // (CRASHES + 1)].result()
                next(crashes)()
            results = [it.result() for it in orders]
        finally:
            pool.shutdown(cancel_futures=True)

    rows = database.sql("SELECT id, line FROM orders ORDER BY id")
    if rows != [f"{number}|{result['line']}" for number, result in enumerate(results)]:
        raise Failure(f"the table has {len(rows)} rows, which differ from the results of the {len(results)} orders")
    if any(result["note"] != NOTE for result in results):
        raise Failure("a stored result has changed")
    if (expired := database.sql("SELECT count(*) FROM troupe.transactions WHERE expires_at < now()")) != ["0"]:
        raise Failure(f"{expired[0]} expired results are left")
    print(f"{len(rows):,} orders were each written once, through {CRASHES} crashes")
    database.stop()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True)
    parser.add_argument("--orders", type=int, default=10_000, help="at least 2000 (default: 10000)")
    main(partial(drill, parser.parse_args()))
