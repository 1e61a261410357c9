"""The Python services of tests/operations/postgres_orders.py."""

import os

import psycopg
import sqlalchemy
import troupe
from psycopg.rows import dict_row
from psycopg_pool import AsyncConnectionPool, ConnectionPool
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import sessionmaker

URL = os.environ["DATABASE_URL"]
ALCHEMY_URL = URL.replace("postgres://", "postgresql+psycopg://")
INSERT = "INSERT INTO orders (id) VALUES (%s) RETURNING line"
ALCHEMY_INSERT = sqlalchemy.text(INSERT % ":id")
NOTE = "it's 100% :done \\ ✓"

pool = ConnectionPool(URL, open=True, kwargs={"autocommit": True, "row_factory": dict_row})
async_pool = AsyncConnectionPool(URL, open=False)
engine, async_engine = sqlalchemy.create_engine(ALCHEMY_URL), create_async_engine(ALCHEMY_URL)
sessions = sessionmaker(engine)
services = [troupe.Service(name) for name in ("Psycopg", "AsyncPsycopg", "Alchemy", "AsyncAlchemy")]
lost = set()


def reply(number, result):
    """Loses the first reply for some orders, as a crash after the commit would."""
    if number % 7 != 0 or number in lost:
        return result
    lost.add(number)
    raise troupe.RetryableError("the reply is lost")


@services[0].handler(name="save")
def save_with_psycopg(number: int):
    def work(connection):
        return {"line": connection.execute(INSERT, [number]).fetchone()["line"], "note": NOTE}

    return reply(number, troupe.transaction(pool, work))


@services[1].handler(name="save")
async def save_with_async_psycopg(number: int):
    async def work(connection):
        return {"line": (await (await connection.execute(INSERT, [number])).fetchone())[0], "note": NOTE}

    await async_pool.open()
    return reply(number, await troupe.async_transaction(async_pool, work))


@services[2].handler(name="save")
def save_with_alchemy(number: int):
    def work(session):
        return {"line": session.scalar(ALCHEMY_INSERT, {"id": number}), "note": NOTE}

    return reply(number, troupe.transaction(sessions, work))


@services[3].handler(name="save")
async def save_with_async_alchemy(number: int):
    async def work(connection):
        return {"line": await connection.scalar(ALCHEMY_INSERT, {"id": number}), "note": NOTE}

    return reply(number, await troupe.async_transaction(async_engine, work))


@services[2].handler
def mistakes():
    def write(session):
        session.execute(ALCHEMY_INSERT, {"id": -1})

    def roll_back(connection):
        connection.execute(INSERT, [-1])
        raise psycopg.Rollback

    def failure(database, work, name):
        try:
            troupe.transaction(database, work, name=name)
        except Exception as error:
            return str(error)
        return "accepted"

    troupe.transaction(sessions, lambda _: 1)
    return [
        failure(sessions, write, ""),
        failure(sessions(), write, "session"),
        failure(engine.execution_options(isolation_level="AUTOCOMMIT"), write, "autocommit"),
        failure(sessions, lambda session: write(session) or object(), "result"),
        failure(sessions, lambda session: write(session) or "x" * 9_000_000, "size"),
        failure(pool, roll_back, "rollback"),
        failure(async_engine, write, "async"),
    ]


troupe.serve(*services)
