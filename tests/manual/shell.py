"""A reader's terminal: one Bash process that keeps its directory, its variables and its background jobs."""

import contextlib
import os
import re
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


def pattern_of(expected: str) -> str:
    """`…` matches any text. Whitespace is ignored, because the width of a column depends on its values."""
    return ".*?".join(r"\s*".join(map(re.escape, "".join(part.split()))) for part in expected.split("…"))


def contains(output: str, expected: str) -> bool:
    return re.search(pattern_of(expected), output, re.DOTALL) is not None


def has_lines(output: str, expected: str) -> bool:
    """Returns whether `expected` is empty, or matches whole consecutive lines of `output`."""
    pattern = rf"^\s*{pattern_of(expected)}\s*$"
    return not expected.strip() or re.search(pattern, output, re.DOTALL | re.MULTILINE) is not None
