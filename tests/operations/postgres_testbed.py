"""A PostgreSQL server, and the programs that use it through this checkout's SDKs."""

import contextlib
import os
import shutil
import signal
from pathlib import Path

from testbed import HOST, ROOT, Failure, Testbed, Unavailable, run, tool, until
from typescript_sdk import COMPILER, link_sdk

SOURCES = ROOT / "tests/sdk/programs/postgres"
DRIVERS = Path(os.environ.get("TROUPE_TEST_CACHE", ROOT / "tests/.cache"), "postgres")
PYTHON = DRIVERS / "venv/bin/python"
# PostgreSQL and PgBouncer refuse to run as root.
UNPRIVILEGED = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"] if os.geteuid() == 0 else []


class Postgres:
    def __init__(self, testbed: Testbed, *settings: str) -> None:
        self.programs, self.port = tool("postgres.sh").parent, next(testbed.ports)
        self.url = f"postgres://postgres@{HOST}:{self.port}/postgres"
        self.variables = {"DATABASE_URL": self.url, "PYTHONPATH": str(ROOT / "sdk/python/src")}
        data = testbed.directory / "database"
        data.mkdir()
        if UNPRIVILEGED:
            testbed.directory.chmod(0o711)
            shutil.chown(data, "nobody")
        initdb = self.programs / "initdb"
        run(*UNPRIVILEGED, initdb, "--auth=trust", "-U", "postgres", "--encoding=UTF8", "--no-sync", data)
        options = ["-D", str(data), "-h", HOST, "-p", str(self.port), "-k", "", *settings]
        self.server = testbed.start("postgres", [*UNPRIVILEGED, self.programs / "postgres", *options])
        until("the database", self.is_ready)

    def sql(self, text: str, url: str | None = None) -> list[str]:
        return run(self.programs / "psql", url or self.url, "--no-psqlrc", "-At", "-c", text).splitlines()

    def is_ready(self, url: str | None = None) -> bool:
        with contextlib.suppress(Failure):
            return bool(self.sql("SELECT 1", url))
        return False

    def stop(self) -> None:
        # Unlike SIGKILL, this ends all of its processes and frees their shared memory. It also needs a recovery.
        self.server.send_signal(signal.SIGQUIT)
        self.server.wait()

    def crash(self) -> None:
        self.stop()
        self.server.start()
        until("the database", self.is_ready)


def start_pgbouncer(testbed: Testbed, database: Postgres) -> str:
    """Starts PgBouncer in transaction mode, with fewer server connections than a client's pool, and returns its URL."""
    program = shutil.which("pgbouncer", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        raise Unavailable("install PgBouncer (pgbouncer)")
    port, settings = next(testbed.ports), testbed.directory / "pgbouncer.ini"
    settings.write_text(f"""[databases]
postgres = host={HOST} port={database.port} user=postgres
[pgbouncer]
listen_addr = {HOST}
listen_port = {port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 3
server_round_robin = 1
""")
    settings.chmod(0o644)
    testbed.start("pgbouncer", [*UNPRIVILEGED, program, settings])
    url = f"postgres://postgres@{HOST}:{port}/postgres"
    until("PgBouncer", lambda: database.is_ready(url))
    return url


def compiled(testbed: Testbed, name: str) -> Path:
    """Type-checks a TypeScript program against the drivers and the SDK, and returns its JavaScript file."""
    project = testbed.directory / "project"
    if not project.exists():
        link_sdk(project)
        for package in (DRIVERS / "node_modules").iterdir():
            (project / "node_modules" / package.name).symlink_to(package.resolve())
        for source in SOURCES.glob("*.mts"):
            shutil.copy(source, project)
    run(COMPILER, "--strict", "--skipLibCheck", "--module", "nodenext", name, cwd=project)
    return (project / name).with_suffix(".mjs")
