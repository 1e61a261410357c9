"""Holds the nodes of a drill to the memory limit of the Helm chart."""

import contextlib
import threading
from pathlib import Path

from testbed import Failure, Testbed

LIMIT_MIB = 2048
POLL_SECONDS = 0.2


class MemoryGuard:
    """Fails if the peak resident memory of a node exceeds the limit. Unlike a cgroup, it needs no privileges."""

    def __init__(self, testbed: Testbed) -> None:
        self.testbed, self.peak_mib, self.stopped = testbed, 0, threading.Event()
        self.thread = threading.Thread(target=self.watch, daemon=True)

    def sample(self) -> None:
        for server in list(self.testbed.servers):
            # A node that has been killed has no status, or one without the field.
            with contextlib.suppress(OSError, IndexError):
                if server.kind == "node":
                    status = Path(f"/proc/{server.pid}/status").read_text()
                    self.peak_mib = max(self.peak_mib, int(status.partition("VmHWM:")[2].split()[0]) // 1024)

    def watch(self) -> None:
        while not self.stopped.wait(POLL_SECONDS):
            self.sample()

    def __enter__(self) -> MemoryGuard:
        self.thread.start()
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        self.stopped.set()
        self.thread.join()
        self.sample()
        print(f"the largest node used {self.peak_mib} MiB", flush=True)
        if error is None and not 0 < self.peak_mib <= LIMIT_MIB:
            raise Failure(f"expected a peak between 1 and {LIMIT_MIB} MiB")
