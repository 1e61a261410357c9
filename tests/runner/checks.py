"""Runs checks as processes, each exactly once, and measures them."""

import contextlib
import os
import re
import signal
import subprocess
import time
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
POLL_SECONDS = 0.005
# The time that a check gets to stop its servers and to remove its mounts and namespaces.
GRACE_SECONDS = 10


@dataclass(frozen=True)
class Check:
    """A command that passes if it exits with 0."""

    name: str
    command: Sequence[str | Path]
    directory: Path = ROOT
    environment: Mapping[str, str] = field(default_factory=dict)
    # A pattern that the output must have, because some programs succeed without running any test.
    proof: str = ""
    # A pattern that the output must not have.
    forbidden: str | None = None
    # A pattern whose matches in the output appear in the summary.
    warning: str | None = None
    # Only ends a check that hangs, so that the others are still reported.
    timeout_seconds: float = 1800


@dataclass(frozen=True)
class Result:
    name: str
    # The reason why the check failed, or None if it passed.
    failure: str | None
    log: Path | None = None
    seconds: float = 0
    cpu_seconds: float = 0
    warnings: Sequence[str] = ()


class Process:
    """A running check. It has a process group of its own, so that its servers end with it."""

    def __init__(self, check: Check, logs: Path) -> None:
        self.check = check
        self.log = logs / (re.sub(r"\W+", "-", check.name)[-200:] + ".log")
        self.started = time.monotonic()
        with self.log.open("wb") as output:
            self.child = subprocess.Popen(
                check.command,
                cwd=check.directory,
                env={**os.environ, **check.environment},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                preexec_fn=os.setpgrp,
            )

    def poll(self) -> Result | None:
        seconds = time.monotonic() - self.started
        ended, status, usage = os.wait4(self.child.pid, os.WNOHANG)
        if ended:
            self.child.returncode = os.waitstatus_to_exitcode(status)
            self.send(signal.SIGKILL)
            output = self.log.read_text(errors="replace")
            warnings = re.findall(self.check.warning, output) if self.check.warning else []
            cpu_seconds = usage.ru_utime + usage.ru_stime
            return Result(self.check.name, self.failure(output), self.log, seconds, cpu_seconds, warnings)
        if seconds > self.check.timeout_seconds:
            self.stop()
            return Result(self.check.name, f"stopped after {seconds:.0f} s", self.log, seconds)
        return None

    def failure(self, output: str) -> str | None:
        if self.child.returncode != 0:
            return f"exit code {self.child.returncode}"
        if not re.search(self.check.proof, output):
            return "it ran no test"
        if self.check.forbidden and (found := re.search(self.check.forbidden, output)):
            return found[0]
        return None

    def send(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.child.pid, number)

    def stop(self) -> None:
        self.send(signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.child.wait(GRACE_SECONDS)
        self.send(signal.SIGKILL)
        self.child.wait()


def run_checks(checks: Iterable[Check], jobs: int, logs: Path) -> Iterator[Result]:
    """Runs up to `jobs` checks at a time, and yields their results as they end."""
    waiting = deque(checks)
    running: list[Process] = []
    try:
        while waiting or running:
            while waiting and len(running) < jobs:
                check = waiting.popleft()
                try:
                    running.append(Process(check, logs))
                except OSError as error:
                    yield Result(check.name, f"cannot run {check.command[0]}: {error.strerror}")
            time.sleep(POLL_SECONDS)
            for process in list(running):
                if result := process.poll():
                    running.remove(process)
                    yield result
    finally:
        for process in running:
            process.stop()
