"""`transaction` on SQLite. tests/operations/postgres_helper.py covers PostgreSQL."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker

import troupe
from troupe.testing import FakeContext

INSERT = text("INSERT INTO orders DEFAULT VALUES")


@pytest.fixture
def engine(tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/test.db?timeout=60")
    with engine.begin() as connection:
        connection.execute(text("CREATE TABLE orders (id integer PRIMARY KEY)"))
    yield engine
    engine.dispose()


def count(engine, table="orders"):
    with engine.connect() as connection:
        return connection.scalar(text(f"SELECT count(*) FROM {table}"))


def insert(handle):
    time.sleep(0.01)  # lets duplicates overlap
    return handle.execute(INSERT).lastrowid


def deliver(database, key="a", work=insert, **options):
    with FakeContext(key=key):
        return troupe.transaction(database, work, **options)


@pytest.mark.parametrize("wrap", [lambda engine: engine, sessionmaker])
def test_concurrent_duplicates_write_once(engine, wrap):
    with ThreadPoolExecutor(8) as threads:
        results = set(threads.map(lambda key: (key, deliver(wrap(engine), key)), "ab" * 4))
    assert len(results) == count(engine) == 2


@pytest.mark.parametrize("wrap", [lambda engine: engine, async_sessionmaker])
async def test_concurrent_asynchronous_duplicates_write_once(engine, wrap):
    database = create_async_engine(engine.url.set(drivername="sqlite+aiosqlite"))

    async def work(handle):
        return (await handle.execute(INSERT)).lastrowid

    async def handler():
        with FakeContext():
            return await troupe.async_transaction(wrap(database), work)

    try:
        assert await asyncio.gather(*(handler() for _ in range(4))) == [1] * 4
    finally:
        await database.dispose()


def test_a_failure_stores_nothing(engine):
    with pytest.raises(ZeroDivisionError):
        deliver(engine, work=lambda handle: insert(handle) / 0)
    assert deliver(engine) == count(engine) == 1


def age(engine, hours):
    with engine.begin() as connection:
        connection.execute(text(f"UPDATE troupe_transactions SET expires_at_ms = expires_at_ms - {hours * 3_600_000}"))


@pytest.mark.parametrize("retention", [0, True])
def test_a_retention_that_is_no_duration_is_refused(engine, retention):
    with pytest.raises(ValueError, match="positive duration"):
        deliver(engine, retention=retention)
    assert count(engine) == 0


@pytest.mark.parametrize(("retention", "deadline_days", "kept_days"), [("7d", 1, 7), ("1s", 1, 2), ("7d", 30, 31)])
def test_a_result_is_kept_for_its_retention_and_a_day_past_the_deadline(engine, retention, deadline_days, kept_days):
    with FakeContext(key="a", deadline=time.time() + deadline_days * 86_400):
        troupe.transaction(engine, insert, retention=retention)
    age(engine, kept_days * 24 - 1)
    assert deliver(engine) == 1
    for hours in (2, 89 * 24):
        age(engine, hours)
        with pytest.raises(troupe.TroupeError, match="the result has expired"):
            deliver(engine)
    age(engine, 24)
    assert deliver(engine) == 2


def test_expired_results_are_removed_and_later_their_keys(engine):
    deliver(engine, "kept", retention="100d")
    deliver(engine, "old", retention="3d")
    age(engine, 4 * 24)
    deliver(engine, "kept")
    with engine.connect() as connection:
        assert connection.scalars(text("SELECT result FROM troupe_transactions ORDER BY key")).all() == ["1", "expired"]
    age(engine, 90 * 24)
    assert deliver(engine, "kept") == count(engine, "troupe_transactions") == 1


def test_an_expired_key_is_ignored_behind_a_backlog(engine):
    for key in "abcdefghijkl":
        deliver(engine, key)
    with engine.begin() as connection:
        connection.execute(text("UPDATE troupe_transactions SET expires_at_ms = rowid"))
    assert deliver(engine, "l", isolation_level="serializable") == 13


def test_a_function_that_rolls_back_is_refused(engine):
    for _ in range(2):
        with pytest.raises(troupe.FinalError, match="by itself"):
            deliver(engine, work=lambda it: [it.execute(text("ROLLBACK")), insert(it)][1])
    assert count(engine) == 0


@pytest.mark.parametrize("commit", [lambda it: it.commit(), lambda it: it.execute(text("COMMIT")).close()])
def test_a_function_that_commits_writes_once_and_does_not_count_as_refused(engine, commit):
    for _ in range(2):
        with pytest.raises(troupe.TroupeError, match="by itself") as raised:
            deliver(engine, work=lambda it: [insert(it), commit(it)])
        assert not isinstance(raised.value, troupe.FinalError)
    assert count(engine) == 1


def test_engines_without_separate_transactions_are_refused(engine):
    with pytest.raises(RuntimeError, match="AUTOCOMMIT"):
        deliver(engine.execution_options(isolation_level="AUTOCOMMIT"))
    assert deliver(engine) == 1
    memory = create_engine("sqlite://")
    with pytest.raises(TypeError, match="use a file"):
        deliver(memory)
    memory.dispose()
