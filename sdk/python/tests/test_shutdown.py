"""`serve` in a process of its own, ended by signals."""

import contextlib
import signal
import subprocess
import sys

import pytest
from support import PATIENCE, chunks_of, start_call

PROGRAM = """
import logging, sys, troupe

logging.basicConfig(stream=sys.stdout, format="%(message)s")
logging.getLogger("troupe").setLevel("INFO")
service = troupe.Service(sys.argv[1])

@service.handler
def work(ctx: troupe.Context):
    ctx.emit("first")
    print(ctx.key, flush=True)
    return sys.stdin.readline().strip()

troupe.serve(service, url=sys.argv[2], grace=float(sys.argv[3]))
"""


@contextlib.contextmanager
def working(env, service, grace=PATIENCE):
    """Yields a process whose handler waits for a line of input, the run that called it, and the request's key."""
    command = [sys.executable, "-c", PROGRAM, service.name, env.url, str(grace)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert "connected" in process.stdout.readline()
            run = start_call(env.client, service, "work")
            yield process, run, process.stdout.readline().strip()
        finally:
            process.kill()


@pytest.mark.parametrize("number", [signal.SIGTERM, pytest.param(signal.SIGINT, marks=pytest.mark.long)])
def test_a_signal_lets_running_handlers_finish(env, service, number):
    with working(env, service) as (process, run, _):
        process.send_signal(number)
        assert "stopping" in process.stdout.readline()
        print("finished", file=process.stdin, flush=True)
        assert process.wait(PATIENCE) == 0
        assert run.result(timeout=PATIENCE)["value"] == "finished"


@pytest.mark.long
def test_a_second_signal_ends_the_grace_period(env, service):
    with working(env, service, grace=3600) as (process, _, _):
        process.send_signal(signal.SIGINT)
        assert "stopping" in process.stdout.readline()
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 0


@pytest.mark.long
def test_a_stuck_handler_is_abandoned_and_retried_elsewhere(env, service):
    with working(env, service, grace=0.1) as (process, run, key):
        process.terminate()
        assert process.wait(PATIENCE) == 0

    @service.handler
    def work(ctx):
        ctx.emit("second")
        return ctx.key

    env.serve(service)
    result = run.result(timeout=PATIENCE)
    assert (result["value"], chunks_of(result)) == (key, ["second"])
