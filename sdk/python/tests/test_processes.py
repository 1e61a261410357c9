"""Clients across forks, event loops and copies of the package."""

import asyncio
import concurrent.futures
import contextlib
import gc
import importlib
import multiprocessing
import os
import pickle
import ssl
import subprocess
import sys
from copy import deepcopy

import pytest
from support import ACCEPTED, DROP, PATIENCE, in_child, start_call, unique

import troupe

pytestmark = pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")


def descriptors():
    return len(os.listdir("/dev/fd"))


def test_a_child_has_its_own_connections_and_resumes_streams(env):
    def port():
        response = client._transport.pool().http.get(f"{env.url}/v1/dev/clock")
        return response.extensions["network_stream"].get_extra_info("client_addr")[1]

    def child():
        with client:
            return port(), account.handlers.deposit(1), next(output).value

    with troupe.Client(env.url) as client:
        run, account = client.worker("Ticker", unique()).start(1), client.worker("Account", unique())
        output = run.output()
        next(output)
        run.worker.send({"type": "stop"})
        before = port()
        # As if another thread were in the middle of a request.
        with client._transport.pool().http._transport._pool._optional_thread_lock:
            other, *values = in_child(child)
        assert values == [1, "last"] and other != before == port()
        assert account.handlers.deposit(1) == 2, "the child used another idempotency key"
        assert [event.value for event in output] == ["last"]


FORK_WITHOUT_HOOKS = """
import ctypes, os, sys, troupe

account = troupe.Client(sys.argv[1]).worker("Account", sys.argv[2])
def deposit():
    response = account._client._transport.pool().http.get(sys.argv[1] + "/v1/dev/clock")
    print(response.extensions["network_stream"].get_extra_info("client_addr")[1], account.handlers.deposit(1))
deposit()
if ctypes.PyDLL(None).fork():
    os.wait()
deposit()
"""


@pytest.mark.long
def test_a_fork_in_c_code_is_noticed(env):
    # In a process of its own, because the interpreter does not survive such a fork if it has other threads.
    command = [sys.executable, "-u", "-c", FORK_WITHOUT_HOOKS, env.url, unique()]
    words = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout.split()
    before, child, after = words[::2]
    assert words[1::2] == ["1", "2", "3"] and child != before == after


def test_a_child_can_use_and_close_an_async_client(env):
    client = troupe.AsyncClient(env.url)
    deposit = client.worker("Account", unique()).handlers.deposit

    async def child():
        async with client:
            return await deposit(1)

    with contextlib.closing(asyncio.new_event_loop()) as loop:
        assert loop.run_until_complete(deposit(1)) == 1
        assert in_child(lambda: asyncio.run(child())) == 2
        assert loop.run_until_complete(child()) == 3


def test_clients_and_handles_can_be_pickled(env):
    with troupe.Client(env.url) as client:
        account = client.worker("Account", unique())
        handles = client, account.handlers.deposit, account.handlers.deposit.submit(1)
        copy, deposit, message = pickle.loads(pickle.dumps(handles))
        with copy:
            assert (message.reply(), deposit(1)) == (1, 2)
    copy = pickle.loads(pickle.dumps(troupe.AsyncClient(env.url).worker("Account", account.key)))
    assert asyncio.run(copy.handlers.deposit(1)) == 3
    with pytest.raises(TypeError, match="ssl_context"):
        pickle.dumps(troupe.AsyncClient(env.url, ssl_context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)))


def test_only_multiprocessing_can_pickle_a_token(mock):
    node = mock(ACCEPTED, ACCEPTED)
    with troupe.Client(node.url, token="secret") as client:
        worker = client.worker("W", "k")
        with pytest.raises(TypeError, match="token_file"):
            pickle.dumps(worker)
        deepcopy(worker).send(1)
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            pool.submit(worker.send, 2).result()
    assert [request.headers["Authorization"] for request in node.requests] == ["Bearer secret"] * 2


def test_closing_during_a_write_reports_an_unknown_outcome(mock):
    client = troupe.Client(mock(lambda request: client.close() or DROP).url)
    with pytest.raises(troupe.OutcomeUnknown, match="was closed"):
        client.worker("W", "k").send(1)


def test_one_async_client_serves_many_loops_and_threads(env):
    deposit = troupe.AsyncClient(env.url).worker("Account", unique()).handlers.deposit
    before = descriptors()
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        assert sorted(threads.map(lambda _: asyncio.run(deposit(1)), range(12))) == list(range(1, 13))
    assert descriptors() <= before


@pytest.mark.long
@pytest.mark.filterwarnings("ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning")
def test_loops_that_are_not_shut_down_do_not_accumulate_sockets(env):
    deposit = troupe.AsyncClient(env.url).worker("Account", unique()).handlers.deposit
    before = descriptors()
    for count in range(1, 6):
        with contextlib.closing(asyncio.new_event_loop()) as loop:
            assert loop.run_until_complete(deposit(1)) == count
        assert descriptors() <= before + 1
    asyncio.new_event_loop().run_until_complete(deposit(1))
    asyncio.run(deposit(1))
    gc.collect()
    assert descriptors() <= before


def test_a_stream_continues_on_another_loop(env):
    async def read():
        return await anext(body, b"")

    run = asyncio.run(troupe.AsyncClient(env.url).worker("Ticker", unique()).start(1, message={"type": "stop"}))
    body = asyncio.run(run.sse())
    text = b"".join(asyncio.run(read()) for _ in range(6))
    assert text.count(b"id: ") == 2 and b"event: end" in text


async def test_a_dropped_stream_closes_its_connection(env):
    async with troupe.AsyncClient(env.url) as client:
        run = await client.worker("Ticker", unique()).start(1)
        async for _ in run.output():
            break
        connections = client._transport.pool().http._transport._pool
        for _ in range(PATIENCE * 100):
            if not connections.connections:
                return
            await asyncio.sleep(0.01)
        pytest.fail("the connection is still open")


@pytest.mark.parametrize("shares", [True, False])
def test_a_second_copy_of_the_package_works_with_the_first(env, monkeypatch, shares):
    with monkeypatch.context() as patch:
        for name in [name for name in sys.modules if name.partition(".")[0] == "troupe"]:
            patch.delitem(sys.modules, name)
        if not shares:
            patch.delattr(sys, "_troupe_shared_1")
        other = importlib.import_module("troupe")
    assert other.Service is not troupe.Service
    service = troupe.Service(unique("Service"))

    @service.handler
    def charge(context: other.Context):
        assert not shares or other.context() is context
        raise other.FinalError("declined", status=402)

    env.serve(service)
    assert start_call(env.client, service, "charge").result(timeout=PATIENCE)["error"]["status"] == 402
    other.Host(service, url=env.url)
    with other.Client(env.url) as client, pytest.raises((troupe if shares else other).WorkerFailed):
        client.worker("Failing", unique()).start({}).result()
