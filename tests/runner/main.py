"""Runs the requested suites, and prints the summary."""

import os
import signal
import textwrap
import time
from dataclasses import dataclass

from .arguments import Request, read_request
from .checks import Result
from .context import Context, print_failure
from .drills import DRILLS
from .progress import Progress, revision
from .suites import SUITES, Suite
from .tools import TARGET, SetupError

# Other variables with the prefix TROUPE_ are settings, which could direct a test at the developer's own cluster.
TEST_VARIABLES = ("TEST", "CASES", "CHAOS", "CONSOLE_BUILD", "DIFFERENTIAL", "FUZZ", "SCRIPTS", "SIMULATION", "UPDATE")
# Such a test passes as long as the product has the fault that it describes.
KNOWN_FAULT = "known_fault_"


@dataclass(frozen=True)
class Report:
    suite: str
    results: list[Result]
    seconds: float
    cpu_seconds: float


def cpu_seconds() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def run_suite(name: str, suite: Suite, context: Context) -> Report:
    print(f"\n== {name}")
    started = time.monotonic()
    cpu_before = cpu_seconds()
    try:
        suite(context)
    except SetupError as error:
        context.record(Result(f"the set-up of {name}", str(error)))
    else:
        for text in context.options.filters or [""]:
            if not any(text in result.name for result in context.results):
                context.record(Result(name, f"no test has `{text}` in its name"))
    return Report(name, context.results, time.monotonic() - started, cpu_seconds() - cpu_before)


def totals(results: list[Result]) -> str:
    failed = sum(1 for result in results if result.failure)
    expected = sum(1 for result in results if not result.failure and KNOWN_FAULT in result.name)
    text = f"{len(results) - failed - expected} passed, {failed} failed"
    return f"{text}, {expected} expected to show a known fault" if expected else text


def summarize(reports: list[Report], requested: list[str]) -> int:
    """Prints the summary, and returns the exit code."""
    print("\n== summary")
    for report in reports:
        print(f"{report.suite:24}{report.seconds:5.0f} s, {report.cpu_seconds:5.0f} CPU-s   {totals(report.results)}")
    results = [result for report in reports for result in report.results]
    failures = [result for result in results if result.failure]
    for result in results:
        for warning in result.warnings:
            print(f"WARNING: {result.name}: {warning}")
    # CI may show only the end of the output.
    for result in failures:
        print_failure(result, lines=6)
    others = ", ".join(name for name in SUITES if name not in requested)
    text = f"Other suites, for `./test NAME`: {others}. `./test --help` describes them and the drills."
    print(textwrap.fill(text, 110, break_on_hyphens=False))
    print(totals(results))
    return 1 if failures else 0


def run(request: Request) -> int:
    progress = Progress(TARGET / "test-results.json", revision(request.options)) if request.is_resumable else None
    if progress:
        progress.start(request.suites)
    reports = []
    for name in request.suites:
        if progress and progress.has_passed(name):
            print(f"{name} has already passed on {progress.revision}; delete {progress.path} to run it again")
            continue
        suite = SUITES.get(name) or DRILLS[name.removeprefix("drill ")].run
        report = run_suite(name, suite, Context(name, request.options))
        reports.append(report)
        if progress:
            progress.record(name, not any(result.failure for result in report.results))
    return summarize(reports, request.suites)


def main(arguments: list[str]) -> int:
    request = read_request(arguments)
    for name in list(os.environ):
        if name.startswith("TROUPE_") and not name.removeprefix("TROUPE_").startswith(TEST_VARIABLES):
            del os.environ[name]
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    # Checks have their own process groups, so only the runner can stop them.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    try:
        return run(request)
    except SetupError as error:
        print(f"FAILED: {error}")
        return 1
    except KeyboardInterrupt:
        print("\ninterrupted")
        return 130
