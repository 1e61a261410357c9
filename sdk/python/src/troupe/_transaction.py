"""Runs a handler's writes to PostgreSQL or SQLite once, by storing its key and result in the same transaction.

sdk/typescript/src/host/transaction.ts uses the same table and statements for PostgreSQL, and explains their form.
"""

import functools
import importlib
import inspect
import json
import logging
import secrets
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    contextmanager,
    nullcontext,
)
from typing import Any, Literal, get_args

from troupe._context import context
from troupe._encoding import encode
from troupe._errors import FinalError, InvalidValue, TroupeError
from troupe._values import Duration, decode, milliseconds

logger = logging.getLogger("troupe.host")

type IsolationLevel = Literal["read committed", "repeatable read", "serializable"]

_SETTINGS = ("session_authorization", "role", "search_path")
_CURRENT_SETTINGS = "ARRAY[" + ", ".join(f"current_setting('{name}')" for name in _SETTINGS) + "]"
_PREPARE = f"""DO $$ BEGIN
  PERFORM set_config('troupe.settings', CAST({_CURRENT_SETTINGS} AS text), true);
  IF to_regclass('troupe.transactions') IS NULL THEN
    PERFORM pg_advisory_xact_lock(hashtext('troupe.transactions'));
    BEGIN
      CREATE SCHEMA IF NOT EXISTS troupe;
      CREATE TABLE troupe.transactions (key text PRIMARY KEY, result text, expires_at timestamptz NOT NULL);
      CREATE INDEX transactions_expires_at ON troupe.transactions (expires_at);
    EXCEPTION WHEN unique_violation OR duplicate_schema OR duplicate_table THEN
      NULL; -- The previous holder of the lock has created them.
    END;
  END IF;
END $$"""
_IN_TRANSACTION = "current_setting('troupe.settings', true) <> ''"
_DAY_MS = 86_400_000
# By default a step resends a key for 23 hours, and a node repeats a one-way request for a day.
_RESEND_WINDOW_MS = _DAY_MS
# Replaces an expired result, so that a late duplicate is still recognised. It is not JSON, so no result equals it.
_EXPIRED = "expired"
# With the default retention, a key is thus gone before the 100 days after which Troupe may use it for new work.
_KEY_EXTENSION_DAYS = 90
_KEY_EXTENSION = f"interval '{_KEY_EXTENSION_DAYS} days'"
# The `expires_at` of a row is that of its result, and afterwards that of its key.
_IS_KEY_EXPIRED = f"""transactions.expires_at
    + CASE transactions.result WHEN '{_EXPIRED}' THEN interval '0' ELSE {_KEY_EXTENSION} END < now()"""
# One in a hundred transactions prunes ten times the rows that they have added.
_PRUNE_ONE_IN = 100
_IS_DUE = """(expires_at < now()) IS TRUE AND ctid = ANY (ARRAY(
    SELECT ctid FROM troupe.transactions WHERE expires_at < now()
    ORDER BY expires_at LIMIT 1000 FOR UPDATE SKIP LOCKED))"""
_PRUNE = (
    "SET TRANSACTION ISOLATION LEVEL read committed",
    f"""UPDATE troupe.transactions SET result = '{_EXPIRED}', expires_at = expires_at + {_KEY_EXTENSION}
        WHERE result IS DISTINCT FROM '{_EXPIRED}' AND {_IS_DUE}""",
    f"DELETE FROM troupe.transactions WHERE result = '{_EXPIRED}' AND {_IS_DUE}",
)
# The rollback of the first transaction also removes the table.
_HAS_TABLE = "SELECT 1 WHERE to_regclass('troupe.transactions') IS NOT NULL"
_READ_IN_SQLITE = "SELECT result FROM troupe_transactions WHERE key = ?"
_LATE = "the transaction has ended; await every statement in its function"
_AUTOCOMMIT = "the database connection is not in a transaction; turn AUTOCOMMIT off"
_ENDED_EARLY = "the function of the transaction committed or rolled back by itself, so its writes may be incomplete"


def transaction(
    database: Any,
    work: Callable[[Any], object],
    *,
    name: str = "",
    retention: Duration = "7d",
    isolation_level: IsolationLevel | None = None,
) -> Any:
    """Runs `work` in a transaction, unless an earlier delivery of the running handler's request has committed it.

    Returns the result as JSON in both cases. `database` is a `ConnectionPool` of psycopg, or an `Engine` or a
    `sessionmaker` of SQLAlchemy. `name` distinguishes several transactions of one handler. The result is kept for
    `retention`, and at least until a day after the request's deadline. For another 90 days, a duplicate gets an
    error instead of writing again. `isolation_level` defaults to that of the connection.
    """
    if inspect.iscoroutinefunction(work):
        raise TypeError("an `async def` function needs `await troupe.async_transaction(…)`")
    with _Record(name, retention, isolation_level) as record:
        with _begin(database) as handle:
            result = _once(database, handle, record, work)
        if record.confirmation is None:
            return result
        with _begin(database) as handle:
            _require_commit(_first_row(database, handle, record.confirmation))
    if secrets.randbelow(_PRUNE_ONE_IN) == 0:
        with _pruning(), _begin(database) as handle:
            for text in _PRUNE:
                _execute(database, handle, text)
    return result


async def async_transaction(
    database: Any,
    work: Callable[[Any], Awaitable[object]],
    *,
    name: str = "",
    retention: Duration = "7d",
    isolation_level: IsolationLevel | None = None,
) -> Any:
    """Like `transaction`, for an `AsyncConnectionPool`, an `AsyncEngine` or an `async_sessionmaker`."""
    with _Record(name, retention, isolation_level) as record:
        async with _begin_async(database) as handle:
            result = await _once_async(database, handle, record, work)
        if record.confirmation is None:
            return result
        async with _begin_async(database) as handle:
            _require_commit(await _first_row_async(database, handle, record.confirmation))
    if secrets.randbelow(_PRUNE_ONE_IN) == 0:
        with _pruning():
            async with _begin_async(database) as handle:
                for text in _PRUNE:
                    await _execute(database, handle, text)
    return result


def _once(database: Any, handle: Any, record: _Record, work: Callable[[Any], object]) -> Any:
    if not _is_pool(database) and _is_sqlite(handle):
        row = _claim_in_sqlite(handle, record)
        return _save_in_sqlite(handle, record, work(handle)) if row is None else record.stored(row)
    for text in record.prepare:
        _execute(database, handle, text)
    for claim in record.claims:
        if _first_row(database, handle, claim) is not None:
            if (row := _first_row(database, handle, record.stage(work(handle)))) is None:
                has_table = _first_row(database, handle, _HAS_TABLE)
                return record.ended_early(has_table and _first_row(database, handle, record.read))
            result = record.staged(row)
            _execute(database, handle, record.save)
            return result
        if (row := _first_row(database, handle, record.read)) is not None:
            return record.stored(row)
    raise RuntimeError(_AUTOCOMMIT)


async def _once_async(database: Any, handle: Any, record: _Record, work: Callable[[Any], Awaitable[object]]) -> Any:
    if not _is_pool(database) and await handle.run_sync(_is_sqlite):
        if (row := await handle.run_sync(_claim_in_sqlite, record)) is not None:
            return record.stored(row)
        return await handle.run_sync(_save_in_sqlite, record, await work(handle))
    for text in record.prepare:
        await _execute(database, handle, text)
    for claim in record.claims:
        if await _first_row_async(database, handle, claim) is not None:
            if (row := await _first_row_async(database, handle, record.stage(await work(handle)))) is None:
                has_table = await _first_row_async(database, handle, _HAS_TABLE)
                return record.ended_early(has_table and await _first_row_async(database, handle, record.read))
            result = record.staged(row)
            await _execute(database, handle, record.save)
            return result
        if (row := await _first_row_async(database, handle, record.read)) is not None:
            return record.stored(row)
    raise RuntimeError(_AUTOCOMMIT)


class _Record:
    """The statements for one row of the table. Entering it takes its name, which a failure gives back."""

    def __init__(self, name: str, retention: Duration, isolation_level: IsolationLevel | None) -> None:
        if isolation_level not in (None, *get_args(IsolationLevel.__value__)):
            raise ValueError(f"`isolation_level` must be one of: {', '.join(get_args(IsolationLevel.__value__))}")
        # Stored keys can have the index of a loop as their name.
        if not isinstance(name, (str, int)) or isinstance(name, bool):
            raise TypeError("`name` must be a string")
        request = context()
        self._name, self._result = name, b""
        self._used_names: set[str] = vars(request).setdefault("_transaction_names", set())
        # A worker can send one explicit key to several services that share a database.
        key = [getattr(request, "_service_name", ""), request.key, name]
        self.key = json.dumps(key, ensure_ascii=False, separators=(",", ":"))
        retention_ms = milliseconds(retention)
        if retention_ms <= 0 or isinstance(retention, bool):
            raise ValueError("`retention` must be a positive duration")
        # A node repeats a request until its deadline, and the last resend of a step can wait in a queue as long again.
        # A context that a test has built may have no deadline.
        until_deadline_ms = round(max(0, getattr(request, "deadline", 0) - time.time()) * 1000)
        self.retention_ms = max(retention_ms, until_deadline_ms + _RESEND_WINDOW_MS)
        self._key = _literal(self.key.encode())
        isolation = [f"SET TRANSACTION ISOLATION LEVEL {isolation_level}"] if isolation_level else []
        self.prepare = [*isolation, _PREPARE]
        renew = f"DO UPDATE SET result = NULL, expires_at = excluded.expires_at WHERE {_IS_KEY_EXPIRED}"
        # Both wait for a concurrent delivery to commit or roll back.
        self.claims = [self._upsert(f"{self._key}, NULL", f"{action} RETURNING 1") for action in ("DO NOTHING", renew)]
        staged = "current_setting('troupe.key'), current_setting('troupe.result')"
        self.save = _with_initial_settings(self._upsert(staged, "DO UPDATE SET result = excluded.result"))
        self.read = f"""SELECT CASE WHEN expires_at < now() THEN '{_EXPIRED}' ELSE result END FROM troupe.transactions
            WHERE key = (SELECT {self._key} COLLATE "default") AND NOT {_IS_KEY_EXPIRED}"""
        # The query for the status of the transaction, once that has saved a result in PostgreSQL.
        self.confirmation: str | None = None

    def __enter__(self) -> _Record:
        if self._name in self._used_names:
            raise RuntimeError("each transaction of one handler needs its own `name`")
        self._used_names.add(self._name)
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if failure is not None:
            self._used_names.discard(self._name)

    def _upsert(self, values: str, action: str) -> str:
        return f"""INSERT INTO troupe.transactions (key, result, expires_at)
            SELECT {values}, now() + {self.retention_ms} * interval '1 millisecond' WHERE {_IN_TRANSACTION}
            ON CONFLICT (key) {action}"""

    def stage(self, result: object) -> str:
        self._result = _serialized(result)
        return f"""SELECT CAST(txid_current() AS text), set_config('troupe.key', {self._key}, true) IS NULL,
            set_config('troupe.result', {_literal(self._result)}, true) IS NULL WHERE {_IN_TRANSACTION}"""

    def staged(self, row: Any) -> Any:
        self.confirmation = f"SELECT txid_status({row[0]})"
        return decode(self._result)

    def ended_early(self, row: Any) -> Any:
        """Handles a function that has ended the transaction. The request's row remains only after a commit."""
        if row is None:
            raise FinalError(_ENDED_EARLY, status=422)
        return self.stored(row)

    def stored(self, row: Any) -> Any:
        if (result := row[0]) is None:
            advice = "check them, and answer the call with `troupe calls answer`"
            raise TroupeError(f"{_ENDED_EARLY}; {advice}", code="E-setting")
        if result == _EXPIRED:
            # A final error would count as a refusal, and the caller would assume that nothing was written.
            problem = "this request has committed its transaction before, but the result has expired"
            advice = f"answer the call with `troupe calls answer`, or delete the row with the key {self.key}"
            raise TroupeError(f"{problem}; {advice} to write again", code="E-result-expired")
        return decode(result.encode())


def _with_initial_settings(statement: str) -> str:
    """Runs a statement with the role and the search path that the transaction began with."""

    def apply(values: str) -> str:
        return f"""PERFORM set_config(name, value, true)
            FROM unnest(CAST('{{{",".join(_SETTINGS)}}}' AS text[]), {values}) AS settings (name, value)
            WHERE current_setting(name) <> value"""

    return f"""DO $$ DECLARE own text[] = {_CURRENT_SETTINGS}; BEGIN
        IF ({_IN_TRANSACTION}) IS NOT TRUE THEN RAISE '{_LATE}'; END IF;
        {apply("CAST(current_setting('troupe.settings') AS text[])")};
        {statement};
        {apply("own")};
    END $$"""


def _require_commit(row: Any) -> None:
    """The COMMIT of an aborted transaction rolls back without an error."""
    if (status := row[0]) != "committed":
        advice = "await every statement in its function, and do not run it inside another transaction"
        raise RuntimeError(f"the transaction is {status} instead of committed; {advice}")


@contextmanager
def _pruning() -> Iterator[None]:
    """The handler's writes are committed, so a failure to delete other results must not fail its request."""
    try:
        yield
    except Exception as error:
        logger.warning("`transaction` cannot delete expired results: %s", error)


def _execute(database: Any, handle: Any, text: str) -> Any:
    """Returns a cursor, which may need to be awaited."""
    return handle.execute(text if _is_pool(database) else importlib.import_module("sqlalchemy").text(text))


def _fetch_tuple(database: Any, cursor: Any) -> Any:
    if _is_pool(database):
        # The pool may have another row factory.
        cursor.row_factory = lambda _: tuple
    return cursor.fetchone()


def _first_row(database: Any, handle: Any, text: str) -> Any:
    return _fetch_tuple(database, _execute(database, handle, text))


async def _first_row_async(database: Any, handle: Any, text: str) -> Any:
    row = _fetch_tuple(database, await _execute(database, handle, text))
    return await row if inspect.isawaitable(row) else row


def _serialized(result: object) -> bytes:
    try:
        # A result that is too large for the answer must fail before the commit. A test's context has no limit.
        data: bytes = getattr(context(), "_encode", encode)(result, "result")
        return data
    except InvalidValue as error:
        raise FinalError(str(error), status=422) from error


def _connection(handle: Any) -> Any:
    """Returns the `Connection` for a connection or a session of SQLAlchemy."""
    return handle if hasattr(handle, "dialect") else handle.connection()


def _is_sqlite(handle: Any) -> bool:
    return bool(_connection(handle).dialect.name == "sqlite")


def _claim_in_sqlite(handle: Any, record: _Record) -> Any:
    """Returns the row of an earlier delivery, or adds one and returns `None`."""
    connection, now_ms = _connection(handle), round(time.time() * 1000)
    pools = importlib.import_module("sqlalchemy.pool")
    # With these, concurrent handlers would share a transaction, or each thread would have its own database.
    if isinstance(connection.engine.pool, (pools.StaticPool, pools.SingletonThreadPool)):
        raise TypeError("SQLite needs a connection for each handler; use a file and the default pool")
    execute = connection.exec_driver_sql
    execute("""CREATE TABLE IF NOT EXISTS troupe_transactions
        (key text PRIMARY KEY, result text, expires_at_ms integer NOT NULL)""")
    execute("CREATE INDEX IF NOT EXISTS troupe_transactions_expires_at_ms ON troupe_transactions (expires_at_ms)")
    # The first write takes the database's lock, so it waits for a concurrent delivery to commit or roll back.
    due = """expires_at_ms < :now AND key IN (SELECT :key
        UNION ALL SELECT * FROM (SELECT key FROM troupe_transactions WHERE expires_at_ms < :now LIMIT 10))"""
    expire = f"result = '{_EXPIRED}', expires_at_ms = expires_at_ms + {_KEY_EXTENSION_DAYS * _DAY_MS}"
    parameters = {"now": now_ms, "key": record.key}
    execute(f"UPDATE troupe_transactions SET {expire} WHERE result IS NOT '{_EXPIRED}' AND {due}", parameters)
    execute(f"DELETE FROM troupe_transactions WHERE result = '{_EXPIRED}' AND {due}", parameters)
    if not connection.connection.driver_connection.in_transaction:
        raise RuntimeError(_AUTOCOMMIT)
    row = execute(_READ_IN_SQLITE, (record.key,)).first()
    if row is None:
        execute("INSERT INTO troupe_transactions VALUES (?, NULL, ?)", (record.key, now_ms + record.retention_ms))
        # A savepoint ends with its transaction, which reveals a function that commits or rolls back.
        execute("SAVEPOINT troupe_transaction")
    return row


def _save_in_sqlite(handle: Any, record: _Record, result: object) -> Any:
    data = _serialized(result)
    if not handle.in_transaction():
        # The handle cannot tell any more whether it has committed.
        return record.stored((None,))
    execute = _connection(handle).exec_driver_sql
    try:
        execute("RELEASE troupe_transaction")
    except importlib.import_module("sqlalchemy.exc").OperationalError as error:
        if "no such savepoint" not in str(error):
            raise
        return record.ended_early(execute(_READ_IN_SQLITE, (record.key,)).first())
    execute("UPDATE troupe_transactions SET result = ? WHERE key = ?", (data.decode(), record.key))
    return decode(data)


def _literal(text: bytes) -> str:
    """The drivers have no common syntax for parameters, and hexadecimal digits need no quoting under any setting."""
    return f"convert_from(decode('{text.hex()}', 'hex'), 'UTF8')"


def _is_pool(database: Any) -> bool:
    if hasattr(database, "getconn"):
        return True
    # Concurrent handlers would mix their statements on a single connection or session, which have `execute`.
    if not hasattr(database, "begin") or hasattr(database, "execute"):
        expected = "a connection pool of psycopg, or an engine or a sessionmaker of SQLAlchemy"
        raise TypeError(f"expected {expected}, not {type(database).__module__}.{type(database).__name__}")
    return False


@contextmanager
def _begin(database: Any) -> Iterator[Any]:
    manager = database.connection() if _is_pool(database) else database.begin()
    if not isinstance(manager, AbstractContextManager):
        raise TypeError("an asynchronous database needs `await troupe.async_transaction(…)`")
    with manager as handle, handle.transaction() if _is_pool(database) else nullcontext():
        if not _is_pool(database):
            _configure_sqlalchemy(handle)
        with _borrowed(handle) if _is_pool(database) else nullcontext(handle) as guarded, _no_silent_rollback():
            yield guarded


@asynccontextmanager
async def _begin_async(database: Any) -> AsyncIterator[Any]:
    manager = database.connection() if _is_pool(database) else database.begin()
    if not isinstance(manager, AbstractAsyncContextManager):
        raise TypeError("a synchronous database needs `troupe.transaction(…)`")
    async with manager as handle, handle.transaction() if _is_pool(database) else nullcontext():
        if not _is_pool(database):
            await handle.run_sync(_configure_sqlalchemy)
        with _borrowed(handle) if _is_pool(database) else nullcontext(handle) as guarded, _no_silent_rollback():
            yield guarded


def _suspend_prepared_statements(connection: Any) -> Callable[..., None]:
    """Returns a function that restores the connection's settings.

    psycopg and asyncpg name their prepared statements with a counter. Behind a pooler, the next transaction can have
    another session, in which the same name is a statement of another client.
    """
    unnamed = {
        "prepare_threshold": None,
        # SQLAlchemy's adapter for asyncpg has no public way to change these on an open connection.
        "_prepared_statement_cache": None,
        "_prepared_statement_name_func": lambda: "",
    }
    previous = {name: getattr(connection, name) for name in unnamed if hasattr(connection, name)}
    for name in previous:
        setattr(connection, name, unnamed[name])

    def restore(*_: object) -> None:
        while previous:
            setattr(connection, *previous.popitem())

    return restore


def _configure_sqlalchemy(handle: Any) -> None:
    connection = _connection(handle)
    if connection is not handle:
        # A late statement would begin another transaction, which nothing commits.
        handle.autobegin = False
    pooled = connection.connection
    is_asyncpg = connection.dialect.driver == "asyncpg"
    restore = _suspend_prepared_statements(pooled.dbapi_connection if is_asyncpg else pooled.driver_connection)
    # A session still writes while it commits, so only these events follow its last statement.
    for event in ("commit", "rollback"):
        importlib.import_module("sqlalchemy.event").listen(connection, event, restore)


@contextmanager
def _borrowed(connection: Any) -> Iterator[Any]:
    """Yields a second object for a connection of psycopg, which refuses statements after the block.

    They would otherwise commit on their own, or run in the transaction of the next borrower.
    """
    guarded: Any = object.__new__(_guarded_class(connection.__class__))
    object.__setattr__(guarded, "__dict__", vars(connection))
    guarded.is_borrowed = True
    restore = _suspend_prepared_statements(connection)
    try:
        yield guarded
    finally:
        guarded.is_borrowed = False
        restore()


@functools.cache
def _guarded_class(base: Any) -> Any:
    # Connections and their cursors send everything through `wait`, once they hold the connection's lock.
    def wait(self: Any, *args: object, **options: object) -> Any:
        if not self.is_borrowed:
            raise RuntimeError(_LATE)
        return base.wait(self, *args, **options)

    return type(base.__name__, (base,), {"__slots__": ("is_borrowed",), "wait": wait, "__del__": lambda _: None})


@contextmanager
def _no_silent_rollback() -> Iterator[None]:
    """psycopg swallows its `Rollback`, so the request would succeed without its writes."""
    rollback: Any = getattr(sys.modules.get("psycopg"), "Rollback", ())
    try:
        yield
    except rollback as error:
        raise FinalError("the function of the transaction rolled it back", status=422) from error
