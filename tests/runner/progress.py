"""Records the result of each suite of `./test all` with its commit, so that an interrupted run can continue."""

import contextlib
import hashlib
import json
import os
from pathlib import Path

from .checks import ROOT
from .context import Options
from .tools import output_of


def revision(options: Options) -> str:
    """Identifies what is tested: the commit, and a hash of the uncommitted changes, the options and the variables."""
    digest = hashlib.sha256(f"{options}{output_of('git', 'diff', '--binary', 'HEAD')}".encode())
    digest.update(repr(sorted(item for item in os.environ.items() if item[0].startswith("TROUPE_"))).encode())
    untracked = output_of("git", "ls-files", "-z", "--others", "--exclude-standard").split("\0")
    for path in [*(ROOT / name for name in untracked), options.binary]:
        if path and path.is_file():
            digest.update(bytes(path) + path.read_bytes())
    return f"{output_of('git', 'rev-parse', '--short', 'HEAD')}+{digest.hexdigest()[:8]}"


class Progress:
    def __init__(self, path: Path, revision: str) -> None:
        self.path = path
        self.revision = revision
        self.results: dict[str, dict[str, object]] = {}
        # Without a usable file, every suite runs.
        with contextlib.suppress(FileNotFoundError, TypeError, ValueError):
            self.results = dict(json.loads(path.read_text()))

    def has_passed(self, suite: str) -> bool:
        return self.results.get(suite) == {"revision": self.revision, "passed": True}

    def start(self, suites: list[str]) -> None:
        """Begins a new run if the last one is complete."""
        if all(self.has_passed(suite) for suite in suites):
            self.results.clear()

    def record(self, suite: str, has_passed: bool) -> None:
        self.results[suite] = {"revision": self.revision, "passed": has_passed}
        partial = self.path.with_suffix(".partial")
        partial.write_text(json.dumps(self.results, indent=2) + "\n")
        partial.replace(self.path)
