"""Prints the mean milliseconds of a new request and of a duplicate, for tests/operations/postgres_sizes.py."""

import os
import secrets
import time

import troupe
from psycopg_pool import ConnectionPool
from troupe.testing import FakeContext


def mean_ms(pool: ConnectionPool, keys: list[str]) -> float:
    start = time.perf_counter()
    for key in keys:
        with FakeContext(key=key):
            troupe.transaction(pool, lambda _: 1)
    return (time.perf_counter() - start) * 1000 / len(keys)


with ConnectionPool(os.environ["DATABASE_URL"], open=True, min_size=1) as pool:
    mean_ms(pool, [secrets.token_hex(16) for _ in range(50)])
    keys = [secrets.token_hex(16) for _ in range(1000)]
    print(mean_ms(pool, keys), mean_ms(pool, keys))
