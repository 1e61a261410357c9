"""A reader's terminal: one Bash process that keeps its directory, its variables and its background jobs."""

from __future__ import annotations

import contextlib
import os
import select
import shlex
import signal
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from testbed import Failure

COMMAND_SECONDS = 300


@dataclass(frozen=True)
class Outcome:
    status: int
    stdout: str
    stderr: str


class Shell:
    def __init__(self, directory: Path, logs: Path, environment: Mapping[str, str]) -> None:
        self.logs = logs
        self.count = 0
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(
            ["bash", "--norc", "-o", "pipefail"],
            cwd=directory,
            env=environment,
            stdin=pipe,
            stdout=pipe,
            text=True,
            start_new_session=True,
        )
        # If this process is killed, the shell's input closes, and its jobs must not outlive it.
        self.execute("trap 'kill $(jobs -p)' EXIT")

    def execute(self, command: str) -> Outcome:
        # A background job keeps writing to the files of its command, so each command has its own.
        self.count += 1
        stdout = self.logs / f"{self.count}.stdout"
        stderr = self.logs / f"{self.count}.stderr"
        line = f"eval {shlex.quote(command)} </dev/null >{stdout} 2>{stderr}; echo $?"
        print(line, file=self.process.stdin, flush=True)
        statuses = self.process.stdout
        if statuses is None or not select.select([statuses], [], [], COMMAND_SECONDS)[0]:
            raise Failure(f"$ {command}\ndid not finish in {COMMAND_SECONDS} s")
        if not (status := statuses.readline()):
            raise Failure(f"$ {command}\nended the shell")
        return Outcome(int(status), stdout.read_text(errors="replace"), stderr.read_text(errors="replace"))

    def close(self) -> None:
        """Ends the shell and its background jobs."""
        # The processes of a project have their own groups, so `troupe dev` needs a signal that lets it stop them.
        with contextlib.suppress(Failure, OSError):
            self.execute("kill $(jobs -p); wait")
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def shows(output: str, expected: str) -> bool:
    """Returns whether `output` contains `expected`, in which `…` matches any text.

    Whitespace is ignored, because the width of a column depends on its values.
    """
    remainder = "".join(output.split())
    for part in "".join(expected.split()).split("…"):
        position = remainder.find(part)
        if position < 0:
            return False
        remainder = remainder[position + len(part) :]
    return True
