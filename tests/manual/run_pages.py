#!/usr/bin/env python3
"""Runs the examples of the README and the manual, and fails if a code block has no test.

Exit code: 0 if all pages pass, 1 if not, 2 for invalid usage.
"""

import argparse
import importlib
import os
import sys
import tempfile
import time
import traceback
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE / "pages"), str(HERE.parent / "operations")]

from markdown import blocks_of  # noqa: E402
from page import TESTS, Page  # noqa: E402
from testbed import ROOT, Failure, Testbed  # noqa: E402

# These have no examples, but their tests generate their content.
GENERATED = ("docs/reference/metrics.md",)


@dataclass
class Report:
    path: str
    blocks: int = 0
    seconds: float = 0
    failure: str = ""
    not_run: list[str] = field(default_factory=list)


def load_tests() -> None:
    for module in sorted((HERE / "pages").glob("test_*.py")):
        importlib.import_module(module.stem)


def pages_to_test() -> list[str]:
    """Decision records are left out, because their code blocks are sketches of a design."""
    files = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    paths = {str(file.relative_to(ROOT)): file for file in files if file.parent.name != "decisions"}
    return [path for path, file in paths.items() if path in GENERATED or blocks_of(file.read_text())]


def check(page: Page) -> None:
    if page.path not in TESTS:
        raise Failure("this page has examples, but no test in tests/manual/pages")
    TESTS[page.path](page)
    if page.unused:
        lines = sorted(block.line for block in page.unused)
        raise Failure(f"the test does not run the blocks at the lines {lines}")


def run_page(path: str, troupe: Path) -> Report:
    started = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="troupe-manual-") as directory:
        testbed = Testbed(Path(directory))
        page = Page(path, troupe, testbed)
        report = Report(path, len(page.blocks))
        try:
            check(page)
        except Failure as failure:
            report.failure = str(failure)
        except Exception:
            report.failure = traceback.format_exc()
        finally:
            page.terminal.close()
            testbed.close()
    report.not_run = [f"{path}:{block.line}: {reason}" for block, reason in page.not_run.items()]
    report.seconds = time.monotonic() - started
    return report


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, help="the binary")
    parser.add_argument("words", nargs="*", help="run only the pages with one of these in their path")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="the number of pages that run at a time")
    options = parser.parse_intermixed_args()
    paths = [path for path in pages_to_test() if any(word in path for word in options.words or [""])]
    if not paths:
        parser.error("no page with examples has such a path")

    reports = []
    with ProcessPoolExecutor(options.jobs, initializer=load_tests) as pool:
        for report in pool.map(run_page, paths, [options.troupe.resolve()] * len(paths)):
            verdict = f"FAILED\n{report.failure}" if report.failure else "ok"
            print(f"{report.path} ({report.seconds:.1f} s): {verdict}", flush=True)
            reports.append(report)
    not_run = [line for report in reports for line in report.not_run]
    for line in not_run:
        print(f"not run: {line}")
    failed = [report.path for report in reports if report.failure]
    ran = sum(report.blocks - len(report.not_run) for report in reports if not report.failure)
    print(f"{ran} examples ran, {len(not_run)} cannot run here, and {len(failed)} of {len(reports)} pages failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
