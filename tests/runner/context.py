"""The options and the results of one run of a suite."""

import os
import re
import shutil
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from .checks import Check, Result, run_checks
from .tools import CORES, TARGET, build

PROGRESS_SECONDS = 30
FAILURE_LINES = 40
# The line at which a Rust test or `troupe test` explains a failure. Logs or other tests may follow it.
FAILURE = re.compile("panicked at|✗")


@dataclass(frozen=True)
class Options:
    # The binary to test, instead of one that Cargo builds.
    binary: Path | None = None
    # Only the checks with one of these in their name run.
    filters: Sequence[str] = ()
    is_full_size: bool = False
    drill_arguments: Sequence[str] = ()


class Context:
    def __init__(self, suite: str, options: Options, logs: Path = TARGET / "test-logs") -> None:
        self.options = options
        self.results: list[Result] = []
        self.logs = logs / suite.replace(" ", "-")
        shutil.rmtree(self.logs, ignore_errors=True)
        self.logs.mkdir(parents=True)

    def troupe(self, profile: str = "dev") -> Path:
        """Returns the binary under test, and makes it that of the tests that start nodes."""
        binary = self.options.binary or build("troupe", profile)
        os.environ["TROUPE_TEST_BINARY"] = str(binary)
        return binary

    def troupe_with_launcher(self, profile: str = "dev") -> Path:
        """Also builds the program through which tests in Python and TypeScript start their clusters."""
        binary = self.troupe(profile)
        if "TROUPE_TEST_LAUNCHER" not in os.environ:
            os.environ["TROUPE_TEST_LAUNCHER"] = str(build("local-cluster"))
        return binary

    def run(self, *checks: Check, jobs: int = CORES) -> None:
        """Runs checks, by default one on each core."""
        filters = self.options.filters
        selected = [check for check in checks if not filters or any(text in check.name for text in filters)]
        reported_at = time.monotonic()
        for count, result in enumerate(run_checks(selected, jobs, self.logs), start=1):
            self.record(result)
            if len(selected) <= 20 and not result.failure:
                print(f"ok  {result.name} ({result.seconds:.0f} s)")
            elif len(selected) > 20 and (count == len(selected) or time.monotonic() > reported_at + PROGRESS_SECONDS):
                print(f"{count} of {len(selected)} tests have run")
                reported_at = time.monotonic()

    def run_alone(self, *checks: Check) -> None:
        self.run(*checks, jobs=1)

    def record(self, result: Result) -> None:
        self.results.append(result)
        with (self.logs / "times.txt").open("a") as times:
            times.write(f"{result.seconds:.2f} {result.cpu_seconds:.2f} {result.name}\n")
        if result.failure:
            print_failure(result, FAILURE_LINES)


def print_failure(result: Result, lines: int) -> None:
    print(f"FAILED: {result.name}: {result.failure}")
    if result.log:
        output = [line for line in result.log.read_text(errors="replace").splitlines() if line.strip()]
        start = next((at for at, line in enumerate(output) if FAILURE.search(line)), max(0, len(output) - lines))
        for line in output[start : start + lines]:
            print(f"  | {line[:300]}")
        print(f"  log: {result.log}")
