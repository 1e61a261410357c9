"""A `troupe dev` process with temporary data, which cannot outlive the process that started it."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from troupe._errors import TroupeError

type StrPath = str | os.PathLike[str]

_START_SECONDS = 120
# A watchdog shares the node's process group, and kills the group when its standard input closes. That happens however
# this process ends, even by SIGKILL, which no exit handler would see.
_WATCHED = 'exec 3<&0; (read -r _ <&3; kill -s KILL 0) & exec "$@" 3<&- </dev/null'


class Node:
    def __init__(self, scripts: Sequence[StrPath], args: Sequence[str], binary: StrPath | None) -> None:
        wanted = os.fspath(binary or os.environ.get("TROUPE_BINARY") or "troupe")
        found = shutil.which(wanted)
        if found is None:
            hint = "put `troupe` on the PATH, or set TROUPE_BINARY to its location"
            raise TroupeError(f"cannot find the executable {wanted!r}", code="E-setting", hint=hint)
        self.url = ""
        self.binary = os.path.abspath(found)
        self._args = [*map(os.path.abspath, scripts), *args]
        self._directory = tempfile.TemporaryDirectory(prefix="troupe-test-")
        self._log = Path(self._directory.name, "stderr")
        self._process: subprocess.Popen[bytes] | None = None
        # A developer's own settings, such as TROUPE_DATA or TROUPE_NAMESPACE, must not affect a test.
        self._variables = {k: v for k, v in os.environ.items() if not k.startswith("TROUPE_") or k == "TROUPE_LOG"}

    def start(self) -> None:
        """Starts the node and waits until its scripts are deployed. A restart keeps the port and the data."""
        if self._process is not None:
            raise RuntimeError("the node is already running")
        address, events = self.url.partition("://")[2] or "127.0.0.1:0", Path(self._directory.name, "stdout")
        data = os.path.join(self._directory.name, "data")
        command = [self.binary, "dev", *self._args, "--http", address, "--data", data, "--output", "json"]
        with events.open("wb") as stdout, self._log.open("ab") as stderr:
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", _WATCHED, "troupe", *command],
                stdin=subprocess.PIPE,
                stdout=stdout,
                stderr=stderr,
                env=self._variables,
                start_new_session=True,
            )
        try:
            self.url = self._await_ready(self._process, events)
        except BaseException:
            self.kill()
            raise

    def _await_ready(self, process: subprocess.Popen[bytes], events: Path) -> str:
        deadline = time.monotonic() + _START_SECONDS
        while process.poll() is None and time.monotonic() < deadline:
            for event in map(json.loads, events.read_bytes().split(b"\n")[:-1]):
                if event["event"] == "ready":
                    return str(event["url"])
                if event["event"] == "failed":
                    raise TroupeError(f"the scripts were not deployed:\n{self.logs()}", code="E-script")
            time.sleep(0.01)
        status = process.returncode
        problem = f"was not ready after {_START_SECONDS} s" if status is None else f"exited with status {status}"
        raise TroupeError(f"the node {problem}:\n{self.logs()}", code="E-not-ready")

    def deploy(self, scripts: Sequence[StrPath]) -> None:
        command = [self.binary, "deploy", *map(os.path.abspath, scripts), "--url", self.url]
        done = subprocess.run(command, capture_output=True, encoding="utf-8", env=self._variables, check=False)
        if done.returncode != 0:
            raise TroupeError(f"the scripts were not deployed:\n{done.stdout}{done.stderr}", code="E-script")

    def logs(self) -> str:
        return self._log.read_text("utf-8", errors="replace")

    def kill(self) -> None:
        process, self._process = self._process, None
        if process is not None:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
            process.communicate()

    def close(self) -> None:
        self.kill()
        self._directory.cleanup()
