"""Starts and observes the programs of one scenario.

A program reports events as JSON lines. At certain points, it waits for as long as its hold file exists. The driver
uses that to inject a fault at a known point of a run, whatever the speed of the machine.
"""

import contextlib
import itertools
import json
import os
import signal
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, TypeVar

from testbed import NETWORK_ERRORS, Failure, Server, Testbed

from sdk.packages import Language
from sdk.servers import Deployment

T = TypeVar("T")
Event = dict[str, Any]
MIB = 2**20


def check(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def check_equal(actual: object, expected: object, subject: str) -> None:
    check(actual == expected, f"{subject}: expected {expected!r:.500}, got {actual!r:.500}")


def memory(server: Server) -> int:
    """Returns the anonymous resident memory of a process, in bytes."""
    lines = Path(f"/proc/{server.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith("RssAnon:"))


def children(parent: int) -> list[int]:
    pids = []
    for status in (Path("/proc", name, "status") for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError):
            if f"\nPPid:\t{parent}\n".encode() in status.read_bytes():
                pids.append(int(status.parent.name))
    return pids


class Program(Server):
    """A client, a service or a server. Its events accumulate over restarts."""

    def __init__(self, directory: Path, command: list[str | Path], env: Mapping[str, str], held: bool) -> None:
        self.hold_file = directory.with_suffix(".hold")
        self.may_exit = False
        self._events: list[Event] = []
        self._offset = 0
        self._reading = threading.Lock()
        if held:
            self.hold()
        super().__init__(directory, "program", command, env={**env, "HOLD_FILE": str(self.hold_file)})

    def start(self) -> None:
        self.may_exit = False
        super().start()

    def kill(self) -> None:
        self.may_exit = True
        # The workers of an application server would outlive their parent.
        workers = children(self.pid) if self.is_running() else []
        super().kill()
        for pid in workers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def terminate(self) -> None:
        self.may_exit = True
        self.send_signal(signal.SIGTERM)

    def hold(self) -> None:
        self.hold_file.touch()

    def release(self) -> None:
        self.hold_file.unlink()

    def is_running(self) -> bool:
        return self.poll() is None

    def messages(self) -> str:
        """Returns the output other than events."""
        return "\n".join(line for line in self.log.read_text().splitlines() if not line.startswith('{"event"'))

    def events(self, name: str) -> list[Event]:
        with self._reading, self.log.open("rb") as log:
            log.seek(self._offset)
            *lines, partial = log.read().split(b"\n")
            self._offset = log.tell() - len(partial)
            self._events += [json.loads(line) for line in lines if line.startswith(b'{"event"')]
        return [event for event in self._events if event["event"] == name]


class Stage:
    """The programs of one scenario in one language. `key` is unique to it."""

    def __init__(self, testbed: Testbed, deployment: Deployment, language: Language, key: str) -> None:
        self.testbed, self.deployment, self.language, self.key = testbed, deployment, language, key
        self.programs: list[Program] = []
        self._numbers = itertools.count()

    def start(
        self, role: str, command: list[str | Path], env: Mapping[str, str], held: bool = False, may_exit: bool = False
    ) -> Program:
        directory = self.testbed.directory / f"{self.key}-{role}-{next(self._numbers)}"
        variables = {**self.deployment.variables, "TROUPE_TOKEN_FILE": str(self.deployment.token_file(role)), **env}
        program = Program(directory, command, variables, held)
        program.may_exit = may_exit
        self.programs.append(program)
        return program

    def service(self, held: bool = False, **env: str) -> Program:
        return self.start("service", self.language.command("service"), env, held)

    def client(self, command: str, *arguments: object, held: bool = False, **env: str) -> Program:
        return self.start("client", self.language.command("client", command, self.key, *map(str, arguments)), env, held)

    def wait(self, what: str, condition: Callable[[], T | None], seconds: float = 90) -> T:
        """Like `until`, but fails as soon as a program has failed, and polls often enough to catch a run midway."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            for program in self.programs:
                status = None if program.may_exit else program.poll()
                check(not status, f"{program.name} exited with {status}; expected {what}")
            with contextlib.suppress(*NETWORK_ERRORS):
                if value := condition():
                    return value
            time.sleep(0.02)
        raise Failure(f"TIMEOUT: waited {seconds} s for {what}")

    def exit_status(self, program: Program) -> int | None:
        self.wait(f"{program.name} to exit", lambda: not program.is_running())
        return program.poll()

    def finish(self, client: Program, seconds: float = 90) -> Event:
        """Waits for a client to exit by itself, and returns its last event."""
        self.wait("the client to finish", lambda: client.poll() == 0, seconds)
        [done] = client.events("done")
        return done

    def close(self) -> None:
        for program in reversed(self.programs):
            program.kill()
