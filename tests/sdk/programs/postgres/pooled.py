"""Runs different handlers at once through a pooler. Each must write its own row, without a retry."""

import asyncio
import os
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

import troupe
from psycopg_pool import AsyncConnectionPool, ConnectionPool
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker
from troupe.testing import FakeContext

URL = os.environ["DATABASE_URL"]


async def check(library: str, transact: Callable[[str], Awaitable[object]]) -> None:
    async def deliver(number: int) -> None:
        handler = f"{library} {number % 3}"
        with FakeContext(key=f"{library} {number}"):
            written = await transact(f"INSERT INTO pooled VALUES ('{handler}') RETURNING handler")
        assert written == handler, f"{handler} wrote the row of {written}"

    await asyncio.gather(*map(deliver, range(120)))


async def main() -> None:
    def threaded(database: Any, scalar: Callable[[Any, str], object]) -> Callable[[str], Awaitable[object]]:
        return lambda sql: asyncio.to_thread(troupe.transaction, database, lambda handle: scalar(handle, sql))

    def awaited(database: Any, scalar: Callable[[Any, str], Any]) -> Callable[[str], Awaitable[object]]:
        return lambda sql: troupe.async_transaction(database, lambda handle: scalar(handle, sql))

    async def with_psycopg(connection: Any, sql: str) -> object:
        return (await (await connection.execute(sql)).fetchone())[0]

    def with_alchemy(handle: Any, sql: str) -> Any:
        return handle.scalar(text(sql))

    with ConnectionPool(URL, min_size=6) as pool:
        await check("Psycopg", threaded(pool, lambda connection, sql: connection.execute(sql).fetchone()[0]))
    async with AsyncConnectionPool(URL, min_size=6, open=False) as async_pool:
        await check("AsyncPsycopg", awaited(async_pool, with_psycopg))
    engine = create_engine(URL.replace("postgres://", "postgresql+psycopg://"))
    await check("Alchemy", threaded(sessionmaker(engine), with_alchemy))
    # With asyncpg, SQLAlchemy prepares statements while it connects, before a transaction can prevent it.
    unique_names = {"prepared_statement_name_func": lambda: uuid.uuid4().hex}
    for driver, options in (("psycopg", {}), ("asyncpg", unique_names)):
        async_engine = create_async_engine(URL.replace("postgres://", f"postgresql+{driver}://"), connect_args=options)
        await check(f"AsyncAlchemy on {driver}", awaited(async_sessionmaker(async_engine), with_alchemy))
        await async_engine.dispose()


asyncio.run(main())
