"""Hosts whose handlers start child processes."""

import contextlib
import os
import signal
import subprocess
import sys

import pytest
from support import PATIENCE, start_call, wait_until

PROGRAM = """
import asyncio, multiprocessing, os, signal, sys, threading, time, troupe

service = troupe.Service(sys.argv[1])

@service.handler
def terminate():
    codes = set()
    for _ in range(5):
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(20,))
        child.start(), child.terminate(), child.join()
        codes.add(child.exitcode)
    return codes

@service.handler
def leave(how):
    context = troupe.context()
    if pid := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return {"exit": lambda: sys.exit(7), "return": str, "emit": lambda: context.emit(1)}[how]()

@service.handler
async def leave_on_loop(how):
    return leave(how)

@service.handler
def linger():
    if not (pid := os.fork()):
        sys.stdin.read()
    return pid

@service.handler
def spawn():
    child = multiprocessing.get_context("spawn").Process(target=str)
    child.start(), child.join()
    return child.exitcode

async def embedded():
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with troupe.Host(service, url=sys.argv[2]):
        await stop.wait()

if sys.argv[3] == "embedded":
    asyncio.run(embedded())
elif sys.argv[3] == "thread":
    (thread := threading.Thread(target=troupe.serve, args=[service], kwargs={"url": sys.argv[2]})).start()
    thread.join()
else:
    troupe.serve(service, url=sys.argv[2])
"""


@contextlib.contextmanager
def hosted(env, service, directory, mode="serve"):
    def call(*args):
        return start_call(env.client, service, *args).result(timeout=PATIENCE)["value"]

    (directory / "host.py").write_text(PROGRAM)
    command = [sys.executable, directory / "host.py", service.name, env.url, mode]
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as process:
        try:
            yield process, call
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.parametrize("mode", ["serve", *(pytest.param(m, marks=pytest.mark.long) for m in ("embedded", "thread"))])
def test_a_child_does_not_act_as_the_host(env, service, tmp_path, mode):
    with hosted(env, service, tmp_path, mode) as (process, call):
        assert call("terminate") == [-signal.SIGTERM]
        for handler in ("leave", "leave_on_loop"):
            assert [call(handler, how) for how in ("exit", "return", "emit")] == [7, 0, 1]
        child = call("linger")
        if os.path.isdir("/proc"):
            wait_until(lambda: connections(process.pid) and not connections(child))
        assert process.poll() is None


def connections(pid):
    """Returns the TCP sockets that a process holds."""
    with open(f"/proc/{pid}/net/tcp") as table:
        sockets = {f"socket:[{line.split()[9]}]" for line in table}
    held = set()
    for name in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            held.add(os.readlink(f"/proc/{pid}/fd/{name}"))
    return sockets & held


@pytest.mark.long
def test_a_spawned_child_does_not_start_a_second_host(env, service, tmp_path, capfd):
    with hosted(env, service, tmp_path) as (_, call):
        assert call("spawn") == 1
    assert 'start the host under `if __name__ == "__main__":`' in capfd.readouterr().err
