"""Services against a real node."""

import asyncio
import builtins
import contextvars
import functools
import socket
import sys
import threading
import time
from typing import Annotated

import httpx
import pytest
from pydantic import BaseModel
from support import PATIENCE, chunks_of, eventually, start_call, unique, wait_until

import troupe


class Charge(BaseModel):
    cents: int


@pytest.fixture
def call(env, service):
    """Serves `service`, and returns what a worker gets when it calls a handler."""
    serve = functools.cache(lambda: env.serve(service))

    def call(handler, *args, **config):
        serve()
        return start_call(env.client, service, handler, *args, **config).result(timeout=PATIENCE)

    return call


def test_arguments_are_validated_by_their_annotations(service, call):
    @service.handler
    def charge(charge: Charge, tip: int = 1, ctx: troupe.Context = None) -> Charge:
        assert threading.current_thread().name.startswith("troupe-Service")
        assert ctx.key and ctx.attempt == 1 and ctx.deadline > time.time()
        return Charge(cents=charge.cents + tip)

    @service.handler(name="addUp")
    async def add_up(*charges: "Charge", context: troupe.Context) -> NotResolvable:  # noqa: F821, UP037
        return sum(charge.cents for charge in charges)

    assert call("charge", {"cents": 5})["value"] == {"cents": 6}
    assert call("charge", message={"type": "charge", "cents": 7})["value"] == {"cents": 8}
    assert call("addUp", {"cents": 1}, {"cents": 2})["value"] == 3
    for handler, args, status, cause in [
        ("charge", [{"cents": "many"}], 400, "charge.cents: Input should be a valid integer"),
        ("charge", [], 400, "charge(charge, tip) got 0 argument"),
        ("charge", [{"cents": 1}, 2, 3], 400, "got 3 argument"),
        ("refund", [], 404, "has no handler `refund`; its handlers are: addUp, charge"),
    ]:
        error = call(handler, *args)["error"]
        assert error["status"] == status and cause in error["message"]


def test_the_context_never_takes_the_place_of_an_argument(service, call):
    def partly(prefix, id, permanently=False, *, pool: Unimported = None, ctx: Context | None = None):  # noqa: F821
        return [prefix, id, permanently, pool, ctx is troupe.context()]

    class Optionally:
        async def __call__(self, flag: bool = False, context: Annotated[troupe.Context | None, 1] = None):
            return [flag, context is troupe.context()]

    service.handler(functools.partial(partly, "p", pool="db"))
    service.handler(Optionally(), name="optionally")
    service.handler(lambda *ctx: ctx, name="rest")
    assert call("partly", "a")["value"] == ["p", "a", False, "db", True]
    assert call("optionally")["value"] == [False, True]
    assert call("rest", 1, 2)["value"] == [1, 2]


def test_the_accessor_works_only_while_its_handler_runs(service, call):
    kept = []

    @service.handler
    async def work():
        kept.append(contextvars.copy_context())
        return await asyncio.to_thread(lambda: troupe.context().attempt)

    assert call("work")["value"] == 1
    with troupe.testing.FakeContext(attempt=3):
        assert asyncio.run(work()) == 3
    for variables in (kept[0], contextvars.copy_context()):
        with pytest.raises(RuntimeError, match="outside a running handler"):
            variables.run(troupe.context)


def test_an_exit_or_a_hidden_generator_fails_only_the_call(service, call):
    @service.handler
    async def leave(name):
        raise getattr(builtins, name)

    service.handler(lambda: sys.exit(3), name="threaded")
    service.handler(lambda: (number for number in range(3)), name="generator")
    exits = [("leave", name, name) for name in ("SystemExit", "KeyboardInterrupt", "GeneratorExit")]
    for *request, cause in [*exits, ("threaded", "SystemExit"), ("generator", "is an iterator")]:
        assert cause in call(*request, options={"retry": {"attempts": 1}})["error"]["message"]


def test_the_default_handler_gets_whole_messages(service, call):
    service.default(lambda message: message)
    for message in ({"type": "any", "args": [1]}, {"type": [1]}, "text", None):
        assert call(None, message=message)["value"] == message


def test_an_async_handler_behind_a_plain_decorator(service, call):
    async def double(number: int):
        await asyncio.sleep(0)
        return number * 2

    service.handler(functools.wraps(double)(lambda *args: double(*args)))
    assert call("double", "4")["value"] == 8


def test_exceptions_are_retried_with_the_same_key(env, service, call, caplog):
    @service.handler
    def flaky(ctx: troupe.Context):
        if ctx.attempt == 1:
            raise ConnectionError("database is down")
        if ctx.attempt == 2:
            raise troupe.RetryableError("busy", retry_after=0.01)
        raise troupe.FinalError("declined", status=409, body={"reason": "limit"})

    error = call("flaky", options={"retry": {"attempts": 5, "backoff": "1ms"}})["error"]
    assert (error["status"], error["body"]) == (409, {"reason": "limit"}) and "declined" in error["message"]
    requests = env.requests(service)
    assert [request.attempt for request in requests] == [1, 2, 3]
    assert len({request.key for request in requests}) == 1
    assert "database is down" in caplog.text


@pytest.mark.parametrize("channel", ["answer", "emit", "progress", "body"])
def test_a_value_that_cannot_be_sent_fails_the_call_for_good(env, service, call, channel):
    values = {"NaN": float("nan"), "2^53": 2**60, "type object": object(), "the limit is": "x" * 9 * 2**20}

    @service.handler
    def produce(name: str, ctx: troupe.Context):
        if channel == "body":
            raise troupe.FinalError("no", body=values[name])
        return values[name] if channel == "answer" else getattr(ctx, channel)(values[name])

    for cause in values:
        assert cause in call("produce", cause)["error"]["message"]
    assert len(env.requests(service)) == len(values)


def test_a_value_that_only_the_node_rejects_fails_the_call(service, call):
    service.handler(lambda: functools.reduce(lambda inner, _: [inner], range(300), []), name="deep")
    service.handler(lambda: "alive", name="ping")
    assert "error" in call("deep")
    assert call("ping")["value"] == "alive"


def test_chunks_arrive_completely_and_in_order(service, call):
    @service.handler
    def threaded(count: int, ctx: troupe.Context):
        for number in range(count):
            ctx.emit(f"{number:0500}")

    @service.handler
    async def on_loop(count: int, ctx: troupe.Context):
        for number in range(count):
            await ctx.emit(f"{number:0500}")

    for handler in ("threaded", "on_loop"):
        assert chunks_of(call(handler, 1000)) == [f"{number:0500}" for number in range(1000)]


def test_the_last_progress_report_arrives(service, call):
    @service.handler
    def work(ctx: troupe.Context):
        for percent in range(101):
            ctx.progress(percent)
        ctx.sleep(0.5)

    reports = call("work")["reports"]
    assert reports[-1] == 100 and reports == sorted(reports) and len(reports) < 50


def test_a_deferred_call_is_answered_by_a_client(env, service, client):
    addresses = []
    service.handler(lambda ctx: addresses.append(ctx.defer("1d")), name="approve")
    env.serve(service)

    run = start_call(env.client, service, "approve")
    address = wait_until(lambda: addresses).pop()
    client.answer(address, {"approved": True})
    assert run.result()["value"] == {"approved": True}
    with pytest.raises(troupe.TroupeError, match="E-late-answer"):
        client.answer(address, {"approved": False})

    run = start_call(env.client, service, "approve")
    client.fail(wait_until(lambda: addresses).pop(), "denied", status=403, body=[1])
    error = run.result()["error"]
    assert (error["status"], error["body"]) == (403, [1])


@pytest.mark.parametrize("handler", ["threaded", "on_loop"])
def test_cancellation_stops_the_handler_and_frees_its_slot(env, service, handler):
    started, stopped = threading.Event(), []

    @service.handler
    def threaded(ctx: troupe.Context):
        started.set()
        try:
            ctx.sleep(3600)
        finally:
            stopped.append(ctx.cancelled)

    @service.handler
    async def on_loop(ctx: troupe.Context):
        started.set()
        try:
            await asyncio.sleep(3600)
        finally:
            stopped.append(ctx.cancelled)

    service.handler(lambda: "free", name="ping")
    env.serve(service, concurrency=1)
    run = start_call(env.client, service, handler)
    assert started.wait(PATIENCE)
    run.worker.cancel()
    assert start_call(env.client, service, "ping").result(timeout=PATIENCE)["value"] == "free"
    assert stopped == [True]


async def test_an_embedded_host_limits_concurrency_and_propagates_context(env, service):
    tenant, gate, active, seen = contextvars.ContextVar("tenant"), threading.Event(), [], []

    @service.handler
    def work():
        active.append(1)
        seen.append((len(active), tenant.get()))
        tenant.set("changed")
        gate.wait(PATIENCE)
        active.pop()

    tenant.set("acme")
    async with troupe.Host(service, url=env.url, concurrency=3), troupe.AsyncClient(env.url) as client:
        runs = [await start_call(client, service, "work") for _ in range(8)]
        await eventually(lambda: len(active) >= 3)
        gate.set()
        for run in runs:
            assert "value" in await run.result()
    assert max(seen) == (3, "acme") and {name for _, name in seen} == {"acme"}


async def test_a_host_fails_over_and_names_a_wrong_url(env, service, dead_url, mock):
    service.handler(lambda: 1, name="one")
    async with troupe.Host(service, url=[dead_url, env.url]), troupe.AsyncClient(env.url) as client:
        assert (await (await start_call(client, service, "one")).result())["value"] == 1
    for url, cause in [
        (dead_url, f"cannot connect to {dead_url}"),
        (env.url + "/api", "is the base URL of a node"),
        (mock((200, b"<html>")).url, "Troupe node"),
    ]:
        with pytest.raises(troupe.TroupeError, match=cause):
            await troupe.Host(service, url=url, connect_timeout=0.1).start()


def test_mistakes_in_a_service_are_reported_before_it_connects():
    def generator():
        yield

    def opaque(lock: threading.Thread): ...
    def keyword(*, name: str): ...
    def unresolved(order: Missing): ...  # noqa: F821

    for function, cause in [(generator, "ctx.emit"), (opaque, "`lock`"), (keyword, "`name`"), (unresolved, "Missing")]:
        service = troupe.Service(unique())
        with pytest.raises(TypeError, match=cause):
            service.handler(function)
            troupe.Host(service)
    with pytest.raises(ValueError, match="no handlers"):
        troupe.Host(troupe.Service("Empty"))


@pytest.mark.long
def test_heartbeats_keep_a_long_handler_from_being_retried(env, service, call):
    service.handler(lambda ctx: ctx.sleep(35), name="slow")
    assert "value" in call("slow")
    assert len(env.requests(service)) == 1


def test_a_process_that_other_machines_can_reach_follows_the_redirect_of_an_unsecured_node(env, service, connect):
    @service.handler
    def double(text: str) -> str:
        return text * 2

    with socket.create_server(("", 0)):
        assert httpx.get(f"{env.url}/v1/whoami", trust_env=False).status_code == 307
        env.serve(service)
        call = start_call(connect(env.url), service, "double", "a" * 300_000)
        assert call.result(timeout=PATIENCE)["value"] == "a" * 600_000
