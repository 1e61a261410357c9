#!/usr/bin/env python3
"""Measures the SDKs' transaction helpers on tables of several sizes, in which a tenth of the results have expired.

Exit code: 0 if the cost is flat, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
from functools import partial

from postgres_testbed import PYTHON, SOURCES, Postgres, compiled
from testbed import Command, Failure, Testbed, main, run

# This leaves room for a busy machine. A scan of a million rows costs far more.
GROWTH_MAX = 4


def fill(database: Postgres, rows: int) -> None:
    database.sql("DROP SCHEMA IF EXISTS troupe CASCADE")
    # The keys are spread evenly, so that the random keys of the requests reach all pages of the index.
    key = f"""'["","' || lpad(to_hex(n * {2**60 // rows}), 15, '0') || '{"0" * 17}",""]'"""
    database.sql(f"""CREATE SCHEMA troupe;
        CREATE TABLE troupe.transactions AS SELECT {key} AS key, text '1' AS result,
            now() + (n::float / {rows} - 0.1) * interval '7 days' AS expires_at
        FROM (SELECT generate_series(0::bigint, {rows - 1}) AS n) numbers""")
    database.sql("ALTER TABLE troupe.transactions ADD PRIMARY KEY (key), ALTER expires_at SET NOT NULL")
    database.sql("CREATE INDEX ON troupe.transactions (expires_at)")
    database.sql("VACUUM ANALYZE troupe.transactions")
    database.sql("CHECKPOINT")


def drill(options: argparse.Namespace, testbed: Testbed) -> None:
    # With these settings, filling the table writes no log.
    database = Postgres(testbed, "--wal_level=minimal", "--max_wal_senders=0")
    programs: dict[str, Command] = {
        "pg": ["node", compiled(testbed, "timing.mts")],
        "psycopg": [PYTHON, SOURCES / "timing.py"],
    }
    smallest: dict[tuple[str, str], float] = {}
    for rows in sorted(options.rows):
        fill(database, rows)
        for library, program in programs.items():
            times = map(float, run(*program, env=database.variables).split())
            for kind, ms in zip(("new request", "duplicate"), times, strict=True):
                print(f"{rows:>12,} rows  {library:8} {kind:12} {ms:.2f} ms")
                if ms > GROWTH_MAX * smallest.setdefault((library, kind), ms):
                    raise Failure(f"the cost has grown more than {GROWTH_MAX} times")
    database.stop()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", type=int, nargs="+", default=[1000, 1_000_000, 10_000_000])
    main(partial(drill, parser.parse_args()))
