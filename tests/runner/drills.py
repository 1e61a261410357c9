"""The drills, which put optimized nodes through an incident or an operation at a realistic size."""

import os
from dataclasses import dataclass
from pathlib import Path

from .checks import Check
from .context import Context
from .tools import install

TIMEOUT_SECONDS = 24 * 3600


@dataclass(frozen=True)
class Drill:
    description: str
    # The words of the command, in which {troupe} is the binary and {modules} the directory of the npm packages.
    command: str
    # The options that make it take minutes. Without them, it has its full size.
    reduced: str = ""

    def run(self, context: Context) -> None:
        install("nats", "packages")
        troupe = context.troupe_with_launcher("release")
        modules = Path(os.environ["TROUPE_TEST_PACKAGES"]).with_name("node_modules")
        command = [word.format(troupe=troupe, modules=modules) for word in self.command.split()]
        if not context.options.is_full_size:
            command += self.reduced.split()
        command += context.options.drill_arguments
        print(f"$ {' '.join(command)}\nIts output goes to {context.logs}.")
        context.run_alone(Check(self.description, command, timeout_seconds=TIMEOUT_SECONDS))


def script(name: str) -> str:
    return f"python3 -u tests/operations/{name}.py --troupe {{troupe}}"


DRILLS = {
    "demo": Drill("The demo as a release build", "{troupe} demo"),
    "resize": Drill("Growing to nine nodes and shrinking, with splits and kills", script("resize")),
    "upgrade": Drill("A rolling upgrade from the last release, without a hold", script("upgrade")),
    "rollback": Drill("A held upgrade, and a return to the last release", script("rollback")),
    "payments": Drill("Payments through leader kills, a bug and a restore", script("payments")),
    "subscriptions": Drill("Twenty deploys of a subscription application", script("subscriptions")),
    "migration": Drill("Migrations through node kills, and of long and busy loops", script("migration_drill")),
    "stalled-turn": Drill("A turn that stalls all replicas, and its quarantine", script("stalled_turn")),
    "metering": Drill("CPU time against metered cost", script("metering")),
    "instructions": Drill(
        "The instructions of calls and steps against their baseline; needs valgrind",
        "python3 -u tests/bench/instructions.py {troupe} --check",
    ),
    "deploys": Drill("The storage and the delay that deploys cause", script("deploys")),
    "edits": Drill("Harmful and harmless edits against stored state", "node tests/operations/edits/run.mjs {troupe}"),
    "sequences": Drill(
        "Generated commits and rollbacks, checked against a ledger",
        "python3 -u tests/sequences/sequences.py --troupe {troupe}",
        "--count 200 --stride 50",
    ),
    "recovery": Drill("Recovery from the newest copy", script("recovery_drill")),
    "restores": Drill("A paused restore from an unreliable bucket", script("restores")),
    "streaming-agents": Drill("Agents through kills and a migration", script("streaming_agents"), "--agents 200"),
    "live": Drill("Two browsers through a kill, a deploy and outages", "node tests/live/run.mjs {troupe} --drill"),
    "libraries": Drill("remark, LangGraph and Mastra through a kill of all nodes", script("libraries")),
    "agent-sizes": Drill("Agents at large sizes", "node tests/agent/sizes/run.mjs {troupe}", "--only tenth"),
    "large-data": Drill(
        "Maintenance of many workflows and documents; needs root, and with --full 50 GB",
        script("large_data"),
        "--workflows 20000 --gigabytes 0.25",
    ),
    "tables": Drill(
        "A large table through a kill, a new index, a lost node, a split and a restore; with --full 1 GB",
        script("large_tables"),
        "--rows 100000",
    ),
    "vendor-sdks": Drill("Vendor SDKs with secrets", "node tests/platform/sdks/run.mjs {troupe} {modules}"),
    "postgres": Drill("Orders in PostgreSQL through crashes", script("postgres_orders"), "--orders 2000"),
    "postgres-sizes": Drill(
        "The cost of a transaction as its table grows; with --full 3 GB",
        "python3 -u tests/operations/postgres_sizes.py",
        "--rows 1000 1000000",
    ),
    "secret-rotation": Drill("The rotation of a secret under load", script("secret_rotation")),
    "erasure": Drill("Erased markers in the files of three nodes and in backups", script("erasure")),
    "exhaustion": Drill("Full disks, few descriptors, slow readers and a lost quorum", script("exhaustion")),
    "partial-failures": Drill("Hung disks, partitions and overload, also in pairs", script("partial_failures")),
    "neighbours": Drill("Latency beside a worker that computes without end", script("neighbours")),
    "soak": Drill("An hour of load, in which memory and disk use must level off", script("soak")),
}
