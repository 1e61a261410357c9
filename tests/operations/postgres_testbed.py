"""A PostgreSQL server, and the programs that use it through this checkout's SDKs."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
from pathlib import Path

from testbed import HOST, ROOT, Failure, Testbed, run, tool, until
from typescript_sdk import COMPILER, link_sdk

SOURCES = ROOT / "tests/sdk/programs/postgres"
DRIVERS = Path(os.environ.get("TROUPE_TEST_CACHE", ROOT / "tests/.cache"), "postgres")
PYTHON = DRIVERS / "venv/bin/python"


class Postgres:
    def __init__(self, testbed: Testbed, *settings: str) -> None:
        self.programs, port = tool("postgres.sh").parent, next(testbed.ports)
        self.url = f"postgres://postgres@{HOST}:{port}/postgres"
        self.variables = {"DATABASE_URL": self.url, "PYTHONPATH": str(ROOT / "sdk/python/src")}
        data, user = testbed.directory / "database", []
        data.mkdir()
        # The server refuses to run as root.
        if os.geteuid() == 0:
            testbed.directory.chmod(0o711)
            shutil.chown(data, "nobody")
            user = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
        run(*user, self.programs / "initdb", "--auth=trust", "-U", "postgres", "--encoding=UTF8", "--no-sync", data)
        options = ["-D", str(data), "-h", HOST, "-p", str(port), "-k", "", *settings]
        self.server = testbed.start("postgres", [*user, self.programs / "postgres", *options])
        until("the database", self.is_ready)

    def sql(self, text: str) -> list[str]:
        return run(self.programs / "psql", self.url, "--no-psqlrc", "-At", "-c", text).splitlines()

    def is_ready(self) -> bool:
        with contextlib.suppress(Failure):
            return bool(self.sql("SELECT 1"))
        return False

    def stop(self) -> None:
        # Unlike SIGKILL, this ends all of its processes and frees their shared memory. It also needs a recovery.
        self.server.send_signal(signal.SIGQUIT)
        self.server.wait()

    def crash(self) -> None:
        self.stop()
        self.server.start()
        until("the database", self.is_ready)


def compiled(testbed: Testbed, name: str) -> Path:
    """Type-checks a TypeScript program against the drivers and the SDK, and returns its JavaScript file."""
    project = testbed.directory / "project"
    link_sdk(project)
    for package in (DRIVERS / "node_modules").iterdir():
        (project / "node_modules" / package.name).symlink_to(package.resolve())
    for source in SOURCES.glob("*.mts"):
        shutil.copy(source, project)
    run(COMPILER, "--strict", "--skipLibCheck", "--module", "nodenext", name, cwd=project)
    return (project / name).with_suffix(".mjs")
