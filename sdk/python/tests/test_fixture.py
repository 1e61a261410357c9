"""`troupe.testing` and the pytest plugin."""

import asyncio
import socket
import subprocess
import sys
from datetime import timedelta
from urllib.parse import urlsplit

import pytest
from support import PATIENCE, chunks_of, start_call, wait_until

import troupe
from troupe.testing import Environment, FakeContext

pytestmark = pytest.mark.troupe(scripts=["tests/workers.js"])


def is_listening(url):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", urlsplit(url).port)) == 0


@pytest.mark.troupe(clock="manual", duplicate=True)
def test_time_duplicates_and_deployment(troupe_env, service, tmp_path):
    start = troupe_env.now()
    with troupe.Client() as client:
        run = client.worker("Sleeper", "1").start("2d")
        assert troupe_env.advance("1d") == start + timedelta(days=1)
        assert run.worker.describe()["status"] == "waiting"
        troupe_env.advance(timedelta(days=3))
        assert run.result(timeout=0) == round((start + timedelta(days=2)).timestamp() * 1000)

    keys = []

    @service.handler
    def save(row: int, ctx: troupe.Context):
        keys.append(ctx.key)
        ctx.emit(len(keys))

    troupe_env.serve(service)
    assert chunks_of(start_call(troupe_env.client, service, "save", 7).result(timeout=PATIENCE)) == [2]
    [request] = troupe_env.requests(service)
    assert (request.type, request.args, keys) == ("save", [7], [request.key] * 2)

    script = tmp_path / "late.js"
    script.write_text('import { workflow } from "troupe"; export const Late = workflow(async () => 5);')
    troupe_env.deploy(script)
    assert troupe_env.client.worker("Late").start().result() == 5
    script.write_text("export const Late = act(;")
    with pytest.raises(troupe.TroupeError, match="late.js"):
        troupe_env.deploy(script)


async def test_streams_and_waits_survive_a_crash(troupe_env, service):
    halfway, resume = asyncio.Event(), asyncio.Event()

    @service.handler
    async def generate(ctx: troupe.Context):
        for number in range(1000):
            await ctx.emit(number)
            if number == 500:
                halfway.set()
                await resume.wait()

    async def read(run):
        return [event.id async for event in run.output()]

    async with troupe_env.aio() as env:
        await env.serve(service)
        run = await start_call(env.client, service, "generate")
        waits = asyncio.gather(run.result(timeout=PATIENCE), read(run))
        await halfway.wait()
        await env.crash()
        resume.set()
        result, ids = await waits
        assert chunks_of(result) == list(range(1000))
        assert len(set(ids)) == len(ids) == len(result["reports"])
        assert len(env.requests(service)) == 1


@pytest.mark.long
def test_many_streams_survive_repeated_crashes(troupe_env, service):
    @service.handler
    def threaded(ctx: troupe.Context):
        for number in range(300):
            ctx.emit(number)
            ctx.sleep(0.01)

    @service.handler
    async def on_loop(ctx: troupe.Context):
        for number in range(300):
            await ctx.emit(number)
            await asyncio.sleep(0.01)

    troupe_env.serve(service, concurrency=8)
    runs = []
    for _ in range(4):
        runs += [start_call(troupe_env.client, service, handler) for handler in ("threaded", "on_loop") * 3]
        next(runs[-6].output(timeout=PATIENCE))
        troupe_env.crash()
    for run in runs:
        assert chunks_of(run.result(timeout=2 * PATIENCE)) == list(range(300))
    assert len({request.key for request in troupe_env.requests(service)}) == len(runs)


def test_problems_at_startup_name_their_cause(tmp_path):
    script = tmp_path / "broken.js"
    script.write_text("export const Broken = act(;")
    with pytest.raises(troupe.TroupeError, match="broken.js"):
        Environment(script)
    with pytest.raises(troupe.TroupeError, match="--no-such-flag"):
        Environment(args=["--no-such-flag"])
    with pytest.raises(troupe.TroupeError, match="TROUPE_BINARY"):
        Environment(binary=tmp_path / "missing")


@pytest.mark.long
def test_the_node_ends_when_the_test_process_is_killed(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    program = "import troupe.testing as t; env = t.Environment(); print(env.url, flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        url = process.stdout.readline().decode().strip()
        assert is_listening(url)
        process.kill()
    wait_until(lambda: not is_listening(url))


@pytest.mark.long
def test_a_failed_test_shows_the_log_and_leaves_nothing(pytester, monkeypatch):
    temporary = pytester.mkdir("temporary")
    monkeypatch.setenv("TMPDIR", str(temporary))
    pytester.makepyfile("def test_it(troupe_env): raise Exception(troupe_env.url)")
    result = pytester.runpytest_subprocess("-p", "no:asyncio")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*Captured troupe log*"])
    assert not is_listening(next(line for line in result.outlines if line.startswith("E ")).split()[-1])
    assert list(temporary.iterdir()) == []


def test_a_handler_can_be_called_without_a_node(service):
    @service.handler
    def greet(name: str, ctx: troupe.Context):
        ctx.emit((name, ctx.key))

    context = FakeContext(key="k")
    greet("ann", context)
    assert context.chunks == [["ann", "k"]]
    with pytest.raises(troupe.Cancelled):
        greet("bob", FakeContext(cancelled=True))
