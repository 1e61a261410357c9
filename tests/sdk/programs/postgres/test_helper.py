"""The Python tests of tests/operations/postgres_helper.py."""

import asyncio
import contextlib
import os
import time
import unittest
from unittest import mock

import psycopg
import troupe
from psycopg.rows import scalar_row
from psycopg_pool import AsyncConnectionPool, ConnectionPool
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import sessionmaker
from troupe.testing import FakeContext

URL = os.environ["DATABASE_URL"]
ALCHEMY_URL = URL.replace("postgres://", "postgresql+psycopg://")
INSERT = "INSERT INTO orders DEFAULT VALUES RETURNING id"


class Library:
    """The tests for all libraries. A subclass has `database`, and `scalar` to run a statement."""

    def setUp(self):
        self.admin = psycopg.connect(URL, autocommit=True)
        self.addCleanup(self.admin.close)
        self.admin.execute("DROP SCHEMA IF EXISTS troupe CASCADE; TRUNCATE orders, app.notes RESTART IDENTITY")

    def count(self, table):
        return self.admin.execute(f"SELECT count(*) FROM {table}").fetchone()[0]

    async def transact(self, work, **options):
        return await asyncio.to_thread(troupe.transaction, self.database, work, **options)

    async def deliver(self, key, statement=INSERT, **options):
        with FakeContext(key=key):
            return await self.transact(lambda handle: self.scalar(handle, statement), **options)

    async def test_duplicates_write_once_until_their_key_expires(self):
        for order in (1, 2):
            self.assertEqual(await asyncio.gather(*(self.deliver("a") for _ in range(3))), [order] * 3)
            self.admin.execute("UPDATE troupe.transactions SET expires_at = now() - interval '91 days'")
        self.assertEqual(self.count("orders"), 2)

    def age(self, hours):
        self.admin.execute(f"UPDATE troupe.transactions SET expires_at = expires_at - interval '{hours} hours'")

    async def test_pruning_removes_a_result_and_later_its_key(self):
        await self.deliver("a")
        with mock.patch("secrets.randbelow", return_value=0):
            for days, key in ((8, "b"), (88, "c")):
                self.age(days * 24)
                await self.deliver(key)
                with self.assertRaisesRegex(troupe.TroupeError, "the result has expired"):
                    await self.deliver("a")
            self.age(2 * 24)
            await self.deliver("d")
        results = self.admin.execute("SELECT result FROM troupe.transactions ORDER BY key").fetchall()
        self.assertEqual(results, [("expired",), ("3",), ("4",)])

    async def test_the_isolation_level_applies_to_one_transaction(self):
        show = "SHOW transaction_isolation"
        self.assertEqual(await self.deliver("a", show, isolation_level="serializable"), "serializable")
        self.assertEqual(await self.deliver("b", show), "read committed")
        with self.assertRaisesRegex(ValueError, "must be one of"):
            await self.deliver("c", isolation_level="snapshot")

    async def test_a_wrong_option_is_refused(self):
        for options in ({"retention_ms": 1}, {"retention": "soon"}, {"retention": True}, {"name": 1.5}):
            with self.assertRaises((TypeError, ValueError)):
                await self.deliver("a", **options)
        self.assertEqual(self.count("orders"), 0)

    async def test_a_result_is_kept_until_a_day_after_the_deadline(self):
        with FakeContext(key="a", deadline=time.time() + 30 * 86_400):
            await self.transact(lambda handle: self.scalar(handle, INSERT))
        self.age(31 * 24 - 1)
        self.assertEqual(await self.deliver("a"), 1)
        self.age(2)
        with self.assertRaisesRegex(troupe.TroupeError, "the result has expired"):
            await self.deliver("a")

    async def test_a_duplicate_gets_the_same_result(self):
        self.assertEqual([await self.deliver("a", "SELECT 123"), await self.deliver("a")], [123, 123])

    async def test_a_local_role_lasts_until_the_commit_and_needs_no_grant(self):
        write = """INSERT INTO app.notes (author) SELECT set_config('role', 'tenant', true)
            WHERE set_config('search_path', 'app', true) <> '' RETURNING id"""
        self.assertEqual([await self.deliver(key, write) for key in "aab"], [1, 1, 2])
        self.assertEqual(self.admin.execute("SELECT committer FROM app.notes").fetchall(), [("tenant",)] * 2)

    async def test_no_statement_depends_on_the_session(self):
        for key in range(30):
            await self.deliver(str(key))
        prepared = "SELECT count(*) FROM pg_prepared_statements WHERE statement ~ 'orders|troupe'"
        self.assertEqual(await self.deliver("a", prepared), 0)

    async def test_a_statement_after_the_transaction_is_refused(self):
        handles = []
        with FakeContext():
            await self.transact(lambda handle: handles.append(handle) or self.scalar(handle, "SELECT 1"))
        with self.assertRaisesRegex(Exception, "has ended|is closed|Autobegin is disabled"):
            await self.scalar(handles[0], INSERT)

    async def test_expired_keys_are_deleted(self):
        await self.deliver("kept")
        self.admin.execute("INSERT INTO troupe.transactions SELECT n, 'expired', now() FROM generate_series(1, 1001) n")
        with mock.patch("secrets.randbelow", return_value=0):
            await self.deliver("a")
        self.assertEqual(self.count("troupe.transactions"), 3)


class AsyncLibrary(Library):
    async def transact(self, work, **options):
        return await troupe.async_transaction(self.database, work, **options)


class Psycopg(Library, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.database = ConnectionPool(URL, open=True, kwargs={"autocommit": True, "row_factory": scalar_row})
        self.addCleanup(self.database.close)

    def scalar(self, connection, statement):
        return connection.execute(statement).fetchone()

    async def test_the_pool_keeps_its_settings(self):
        with ConnectionPool(URL, open=True, min_size=1, kwargs={"prepare_threshold": 2}) as pool, FakeContext():
            self.assertTrue(troupe.transaction(pool, lambda it: isinstance(it, psycopg.Connection)))
            with pool.connection() as connection:
                self.assertEqual(connection.prepare_threshold, 2)

    async def test_the_table_is_never_scanned(self):
        plans = []

        def explain(connection):
            connection.add_notice_handler(lambda notice: plans.append(notice.message_primary))
            connection.execute("""LOAD 'auto_explain';
                SET auto_explain.log_min_duration = 0; SET auto_explain.log_level = notice""")
            connection.commit()

        await self.deliver("stored")
        self.admin.execute("INSERT INTO troupe.transactions SELECT n, '1', now() FROM generate_series(1, 20000) n")
        self.admin.execute("ANALYZE troupe.transactions")
        pool = ConnectionPool(URL, open=True, min_size=1, configure=explain)
        with pool, mock.patch("secrets.randbelow", return_value=0):
            for key in ("stored", "new"):
                with FakeContext(key=key):
                    troupe.transaction(pool, lambda _: 1)
        self.assertIn("Index Cond: (key =", "".join(plans))
        self.assertNotIn("Seq Scan", "".join(plans))


class AsyncPsycopg(AsyncLibrary, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.database = AsyncConnectionPool(URL, open=False)
        await self.database.open()
        self.addAsyncCleanup(self.database.close)

    async def scalar(self, connection, statement):
        return (await (await connection.execute(statement)).fetchone())[0]

    async def test_a_failure_just_before_the_commit_is_no_success(self):
        tasks = []

        async def fail(connection):
            await connection.execute("SELECT pg_sleep(0.2)")
            with contextlib.suppress(psycopg.DataError):
                await connection.execute("SELECT 1 / 0")

        async def work(connection):
            await connection.execute(INSERT)
            tasks.append(asyncio.create_task(fail(connection)))
            # The task takes the connection's lock, so its second statement queues behind the saving of the result.
            await asyncio.sleep(0)

        with FakeContext(), self.assertRaisesRegex(Exception, "aborted"):
            await self.transact(work)
        await asyncio.gather(*tasks)
        self.assertEqual(self.count("orders"), 0)


class Alchemy(Library, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.engine = create_engine(ALCHEMY_URL)
        self.addCleanup(self.engine.dispose)
        self.database = sessionmaker(self.engine)

    def scalar(self, session, statement):
        return session.scalar(text(statement))

    async def test_a_session_inside_another_transaction_is_no_success(self):
        with self.engine.begin() as connection, self.assertRaisesRegex(RuntimeError, "in progress instead of"):
            self.database = sessionmaker(connection)
            await self.deliver("a")


class AsyncAlchemy(AsyncLibrary, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.database = create_async_engine(ALCHEMY_URL)
        self.addAsyncCleanup(self.database.dispose)

    async def scalar(self, connection, statement):
        return await connection.scalar(text(statement))


class Asyncpg(AsyncAlchemy):
    async def asyncSetUp(self):
        self.database = create_async_engine(ALCHEMY_URL.replace("psycopg", "asyncpg"))
        self.addAsyncCleanup(self.database.dispose)


unittest.main()
