"""Long scenarios on one node: a consumer that stops must not make any process buffer without limit."""

import time
from collections.abc import Callable

from testbed import Server

from sdk.servers import Single
from sdk.stage import MIB, Stage, check, check_equal, memory

CHUNK_BYTES = 16 * 1024
READERS = 16


class Growth:
    """Tracks the largest growth in memory of some processes."""

    def __init__(self, **processes: Server) -> None:
        self.processes = processes
        self.initial = {name: memory(process) for name, process in processes.items()}
        self.peak = dict.fromkeys(processes, 0)

    def sample(self) -> None:
        for name, process in self.processes.items():
            self.peak[name] = max(self.peak[name], memory(process) - self.initial[name])

    def check_below(self, **limits: int) -> None:
        print("  memory grew by", ", ".join(f"{size / MIB:.0f} MiB ({name})" for name, size in self.peak.items()))
        for name, limit in limits.items():
            check(self.peak[name] < limit, f"the {name} grew by more than {limit // MIB} MiB")


def wait_for_standstill(stage: Stage, growth: Growth, progress: Callable[[], int]) -> None:
    """Samples memory until `progress` has not changed for three seconds."""
    first_seen: dict[int, float] = {}

    def stands_still() -> bool:
        growth.sample()
        return time.monotonic() - first_seen.setdefault(progress(), time.monotonic()) > 3

    stage.wait("the handler to stop emitting", stands_still, 600)


def paused_instance(stage: Stage, single: Single) -> None:
    count = 32 * MIB // CHUNK_BYTES
    service, client = stage.service(held=True), stage.client("sink", count)
    stage.wait("the handler's first chunk", lambda: service.events("held"))
    single.command("pause", f"Sink/{stage.key}")
    growth = Growth(service=service, node=single.node)
    service.release()
    stage.wait("the handler to continue", lambda: len(service.events("emitted")) > 1)
    wait_for_standstill(stage, growth, lambda: len(service.events("emitted")))

    emitted = len(service.events("emitted")) * CHUNK_BYTES
    check(emitted < MIB, f"the handler emitted {emitted} bytes to a paused instance")
    growth.check_below(service=16 * MIB, node=16 * MIB)
    single.command("resume", f"Sink/{stage.key}")
    done = stage.finish(client, 600)
    check_equal([done["emitted"], done["received"]], [count] * 2, "chunks emitted and received")
    check_equal(len(service.events("emitted")), count, "chunks emitted by all executions")


def stalled_readers(stage: Stage, single: Single) -> None:
    count = 96 * MIB // CHUNK_BYTES
    service, client = stage.service(held=True), stage.client("stall", count, READERS, held=True)
    stage.wait("every reader to stall", lambda: service.events("held") and client.events("held"))
    growth = Growth(service=service, node=single.node, client=client)
    service.release()

    def has_emitted_all() -> bool:
        growth.sample()
        return len(service.events("emitted")) == count

    # The output is stored, so readers do not slow the handler down.
    stage.wait("the handler to emit all chunks", has_emitted_all, 600)
    wait_for_standstill(stage, growth, lambda: len(service.events("emitted")))
    # The node also needs write buffers and caches for the output. A copy for each reader would be 1,536 MiB.
    growth.check_below(service=64 * MIB, client=32 * MIB, node=384 * MIB)
    client.release()
    check_equal(stage.finish(client, 600)["received"], count, "chunks read after the stall")


SCENARIOS: dict[str, Callable[[Stage, Single], None]] = {
    "paused-instance": paused_instance,
    "stalled-readers": stalled_readers,
}
