"""The host's side of the service socket protocol for one service. The state outlives individual sockets."""

import asyncio
import contextvars
import json
import threading
import time
from collections import deque
from typing import Any

from troupe import _forks, _tracing
from troupe._errors import TroupeError
from troupe._execution import Execution, logger
from troupe._service import Service
from troupe._threads import Threads
from troupe._values import decode

_MESSAGE_BYTES = 256 * 1024


class Session:
    """Turns received frames into executions, and queues the frames to send."""

    def __init__(self, service: Service, concurrency: int) -> None:
        self.service = service
        self.loop = asyncio.get_running_loop()
        self.loop_thread = threading.get_ident()
        self.forks = _forks.count
        self.threads = Threads(self.loop, service.name)
        self.variables = contextvars.copy_context()
        self.condition = threading.Condition()
        self.max_bytes = 0
        self.is_traced = False
        self.is_welcome = False
        self.welcomes = 0
        self.has_output = asyncio.Event()
        self.changed = asyncio.Event()
        """Set when the session may have finished draining."""
        self._concurrency = concurrency
        self._is_connected = False
        self._is_draining = False
        self._is_drain_confirmed = False
        self._output: deque[bytes] = deque()
        self._seq = 0
        self._unacknowledged: dict[int, tuple[Execution, bytes, bytes]] = {}
        self._endings: dict[str, int] = {}
        """The `seq` of each request's unacknowledged answer, error or deferral."""
        self._by_id: dict[str, Execution] = {}
        self._by_key: dict[str, list[Execution]] = {}
        """The running execution of each key, followed by those that wait for it."""

    def connected(self) -> None:
        self._is_connected, self._is_drain_confirmed = True, False
        concurrency = 0 if self._is_draining else self._concurrency
        hello = {"type": "hello", "version": 1, "concurrency": concurrency, "running": list(self._by_id)}
        self.send(json.dumps(hello).encode())
        for execution in self._by_id.values():
            if not execution.cancelled:
                execution.heartbeat(repeat_progress=True)
        for _, _, frame in self._unacknowledged.values():
            self.send(frame)
        if self._is_draining:
            self.drain()

    def disconnected(self) -> None:
        self._is_connected = self.is_welcome = False
        self._output.clear()
        self.changed.set()

    def drain(self) -> None:
        self._is_draining = True
        self.send(b'{"type":"drain"}')

    def is_drained(self) -> bool:
        return not (self._by_key or self._unacknowledged) and (self._is_drain_confirmed or not self._is_connected)

    def abandon(self) -> list[asyncio.Task[None]]:
        """Cancels the remaining handlers, whose requests the node retries. Returns their tasks."""
        executions = [execution for queue in self._by_key.values() for execution in reversed(queue)]
        if count := len(executions) + len(self._endings):
            logger.warning("%s: abandoning %d unfinished or unacknowledged request(s)", self.service.name, count)
        for execution in executions:
            self._cancel(execution)
        self.threads.close()
        return [execution.task for execution in executions if execution.task]

    def send(self, frame: bytes) -> None:
        if self._is_connected:
            if not self._output:
                self.has_output.set()
            self._output.append(frame)

    def send_reliably(self, execution: Execution, kind: bytes, fields: bytes) -> int:
        seq = self._seq = self._seq + 1
        frame = b'{"type":"%b","id":%b,"seq":%d,%b}' % (kind, execution.id_json, seq, fields)
        self._unacknowledged[seq] = execution, kind, frame
        self.send(frame)
        return seq

    def forget(self, seq: int) -> None:
        self._unacknowledged.pop(seq, None)

    def next_message(self) -> bytes:
        """Removes queued frames and returns them as one message, which is empty if there are none."""
        output, frames, size = self._output, list[bytes](), 0
        while output and (not frames or size + len(output[0]) < _MESSAGE_BYTES):
            frames.append(output.popleft())
            size += len(frames[-1]) + 1
        return b"\n".join(frames)

    def send_heartbeats(self) -> None:
        now = time.monotonic()
        for execution in self._by_id.values():
            if execution.heartbeat_at <= now and not execution.cancelled:
                execution.heartbeat()

    def receive(self, message: bytes) -> None:
        """Handles the frames of one message. Raises `TroupeError` for a fault or a malformed frame."""
        self.is_traced, now = _tracing.is_enabled(), time.monotonic()
        for line in message.split(b"\n"):
            if not line:
                continue
            try:
                frame = decode(line)
                kind = frame["type"]
                if kind == "request":
                    self._requested(Execution(self, frame, now))
                elif kind == "ack":
                    self._acknowledged(frame)
                else:
                    self._control(kind, frame)
            except (ValueError, KeyError, TypeError) as error:
                problem = f"the node sent a malformed frame ({error!r}): {line[:120].decode(errors='replace')}"
                raise TroupeError(problem, code="E-bad-frame") from error
        if self._is_draining:
            self.changed.set()

    def _control(self, kind: str, frame: dict[str, Any]) -> None:
        if kind == "cancel":
            if execution := self._by_id.get(frame["id"]):
                self._cancel(execution)
        elif kind == "welcome":
            self.max_bytes, self.is_welcome = int(frame["max_bytes"]), True
            self.welcomes += 1
        elif kind == "drain":
            self._is_drain_confirmed = True
        elif kind == "fault":
            raise TroupeError(f"the node closed the socket: {frame['detail']}", code=frame["code"])

    def _requested(self, execution: Execution) -> None:
        running = self._by_id.get(execution.id)
        if running is not None and not running.cancelled:
            running.heartbeat()
            return
        if (seq := self._endings.get(execution.id)) is not None:
            _, kind, frame = self._unacknowledged[seq]
            if kind == b"answer":
                self.send(frame)
                return
            del self._unacknowledged[seq], self._endings[execution.id]
        self._by_id[execution.id] = execution
        if queue := self._by_key.get(execution.key):
            queue.append(execution)
        else:
            self._by_key[execution.key] = [execution]
            execution.start()

    def _acknowledged(self, frame: dict[str, Any]) -> None:
        entry = self._unacknowledged.pop(frame["seq"], None)
        if entry is None:
            return
        execution, kind, _ = entry
        if error := frame.get("error"):
            logger.error(
                "%s: the node rejected the %s for key %s: %s", self.service.name, kind.decode(), execution.key, error
            )
        if kind != b"chunks":
            del self._endings[execution.id]
        elif frame["wanted"] and not error:
            execution.batch_acknowledged()
        else:
            execution.cancel()

    def _cancel(self, execution: Execution) -> None:
        execution.cancel()
        if not execution.is_started:
            self.finished(execution, None)

    def finished(self, execution: Execution, ending: tuple[bytes, bytes] | None) -> None:
        # If the request was repeated after a cancellation, its slot now belongs to the newer execution.
        if self._by_id.get(execution.id) is execution:
            del self._by_id[execution.id]
            if ending is None:
                self.send(b'{"type":"release","id":%b}' % execution.id_json)
            else:
                self._endings[execution.id] = self.send_reliably(execution, *ending)
        queue = self._by_key[execution.key]
        queue.remove(execution)
        if not queue:
            del self._by_key[execution.key]
        elif not queue[0].is_started:
            queue[0].start()
        if self._is_draining:
            self.changed.set()
