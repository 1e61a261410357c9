"""The threads that run `def` handlers.

`ThreadPoolExecutor` does not fit: the interpreter joins its threads at exit, so a stuck handler would outlast the
grace period, and it wakes the event loop once for each result.
"""

import asyncio
import contextlib
import queue
import threading
from collections import deque
from collections.abc import Callable

type Job = Callable[[], Callable[[], None]]
"""Runs in a thread and never raises. The function that it returns then runs on the event loop."""


class Threads:
    """Daemon threads, started on demand. The node limits the number of concurrent jobs."""

    def __init__(self, loop: asyncio.AbstractEventLoop, name: str) -> None:
        self._loop = loop
        self._name = name
        self._jobs: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._results: deque[Callable[[], None]] = deque()
        self._is_awake = False
        self._started = 0
        self._busy = 0

    def submit(self, job: Job) -> None:
        if self._busy == self._started:
            threading.Thread(target=self._work, name=f"troupe-{self._name}-{self._started}", daemon=True).start()
            self._started += 1
        self._busy += 1
        self._jobs.put(job)

    def close(self) -> None:
        for _ in range(self._started):
            self._jobs.put(None)

    def _work(self) -> None:
        while job := self._jobs.get():
            self._results.append(job())
            if not self._is_awake:
                self._is_awake = True
                # The loop is closed if the handler has outlived its host.
                with contextlib.suppress(RuntimeError):
                    self._loop.call_soon_threadsafe(self._collect)

    def _collect(self) -> None:
        self._is_awake = False
        while self._results:
            self._busy -= 1
            self._results.popleft()()
