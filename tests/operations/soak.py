#!/usr/bin/env python3
"""Runs three nodes under a steady workload, and checks that their use of memory, descriptors and disk levels off.

levelling.py describes the criterion. The raft log and the deduplication windows take about a quarter of an hour to
fill at the default load, so a run of less than 45 minutes, or with less load, may find that they still grow. Needs
Linux and 4 GiB of disk. Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import contextlib
import json
import os
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import levelling
from levelling import Tolerance
from testbed import Bucket, Cluster, Failure, Server, Testbed, Unavailable, main, run, tool, until
from workload import Service, Workload

MIB = 1 << 20
SAMPLE_SECONDS = 5
BACKUPS_KEPT = 3
# An election on a busy machine can interrupt one of the 30 backups, which is then retried.
BACKUP_FAILURES_MAX = 3
# The disk space of a record that outlives the test by design: a message record (7 days) or an idempotency key (1 day).
RECORD_BYTES = 200

Sample = dict[str, float]

# The growth that counts as noise. Sizes are in MiB.
TOLERANCES = {
    "memory": Tolerance(8, 0.05),
    # The number of open state files follows compaction, so they are judged apart from sockets and other files.
    "fds: state": Tolerance(16),
    "fds: other": Tolerance(5),
    "threads": Tolerance(4),
    # The log grows to 16 segments of 32 MiB and is then compacted, about every 13 minutes.
    "disk: log": Tolerance(64, level=max),
    "disk: state": Tolerance(4, 0.05),
    "disk: other": Tolerance(2, 0.1),
    "history": Tolerance(2, 0.1),
    "instances": Tolerance(20, 0.1),
}


def directory_mib(directory: Path) -> float:
    """Returns the allocated size of the files in a directory, which may change meanwhile."""
    blocks = 0
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.stat(os.path.join(parent, name)).st_blocks
    return blocks * 512 / MIB


def memory_mib(process: Path) -> float:
    """Returns resident and swapped memory without the binary's pages, whose eviction would hide a leak."""
    fields = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    return sum(int(fields[name].split()[0]) for name in ("RssAnon", "RssShmem", "VmSwap")) / 1024


def descriptors(process: Path) -> list[str]:
    targets = []
    for link in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(link))
    return targets


def cpu_seconds(process: int) -> float:
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def sample(cluster: Cluster, workload: Workload) -> dict[str, Sample]:
    """Measures each node. The kernel's figures are used where it has them, so a wrong metric cannot hide a leak."""
    metrics = {node.name: cluster.metrics(node) for node in cluster.nodes}
    # Each node counts the instances of the shards that it leads, but stores them all.
    instances = sum(own.get("troupe_instances", 0) for own in metrics.values())

    def measure(node: Server) -> Sample:
        process, own = Path(f"/proc/{node.pid}"), metrics[node.name]
        parts = {path.name: directory_mib(path) for path in node.data.iterdir()}
        targets = descriptors(process)
        state_files = sum(target.startswith(str(node.data.resolve() / "state")) for target in targets)
        return {
            "memory": memory_mib(process),
            "fds: state": state_files,
            "fds: other": len(targets) - state_files,
            "threads": len(os.listdir(process / "task")),
            "disk: log": parts.pop("log"),
            "disk: state": parts.pop("state"),
            "disk: other": sum(parts.values()),
            "history": own["troupe_history_bytes"] / MIB,
            "instances": instances,
            "records": own["troupe_message_records"] + workload.counts["add_with_key"],
        }

    return {node.name: measure(node) for node in cluster.nodes}


def growing(samples: Sequence[Mapping[str, Sample]]) -> list[str]:
    """Prints the verdict on each series, and returns the names of those that do not level off."""
    found = []
    print(f"{'':22}{'earlier':>14}{'last third':>12}{'growth':>9}{'allowed':>9}")
    for name, tolerance in TOLERANCES.items():
        for node in samples[0]:
            verdict = levelling.judge([each[node][name] for each in samples], tolerance)
            if name == "disk: state":
                before, after = levelling.levels([each[node]["records"] for each in samples])
                verdict = verdict._replace(allowed=verdict.allowed + (after - before) * RECORD_BYTES / MIB)
            earlier, last, allowed = verdict
            figures = f"{earlier:14.1f}{last:12.1f}{last - earlier:+9.1f}{allowed:9.1f}"
            print(f"{name:14}{node:8}{figures}{'' if verdict.levels_off else '  GROWS'}")
            if not verdict.levels_off:
                found.append(f"{name} of {node} does not level off")
    return found


def shortfalls(workload: Workload, seconds: float) -> list[str]:
    """An idle cluster levels off too, so the result counts only if the load was applied."""
    counts, found = workload.counts, []
    for action, rate in workload.rates().items():
        done, planned = counts[action.__name__], int(rate * workload.load * seconds)
        if done < 0.8 * planned:
            found.append(f"{action.__name__} ran {done} times instead of {planned}")
    if counts["streams"] < 0.9 * counts["abandon_stream"]:
        found.append(f"only {counts['streams']} of {counts['abandon_stream']} streams opened")
    if counts["unanswered"] > 0.01 * sum(counts.values()):
        found.append(f"{counts['unanswered']} requests were rejected or not answered")
    return found


def backup_settings(testbed: Testbed, seconds: float) -> dict[str, object]:
    identity = testbed.directory / "backup.key"
    keygen = tool("tool.sh", "age").with_name("age-keygen")
    run(keygen, "-o", identity)
    return {
        "backup_to": f"s3://{Bucket.NAME}/soak",
        "backup_schedule": f"{max(round(seconds / 30), 30)}s",
        "backup_keep": BACKUPS_KEPT,
        "backup_recipients": [run(keygen, "-y", identity).strip()],
    }


def check_backups(cluster: Cluster, bucket: Bucket) -> None:
    def is_current() -> bool:
        # A backup in progress counts as missed.
        return all(cluster.metrics(node)["troupe_backups_missed"] <= 1 for node in cluster.nodes)

    until("a current backup", is_current)
    until(f"exactly {BACKUPS_KEPT} backups in the bucket", lambda: len(bucket.objects("soak")) == BACKUPS_KEPT)
    failures = sum(cluster.metrics(node)["troupe_backup_failures_total"] for node in cluster.nodes)
    print(f"the newest {BACKUPS_KEPT} backups remain; {failures:.0f} attempts failed")
    if failures > BACKUP_FAILURES_MAX:
        raise Failure("too many backup attempts failed")


def watch(cluster: Cluster, workload: Workload, seconds: float, out: Path) -> list[dict[str, Sample]]:
    samples, start = [], time.monotonic()
    with out.open("w", buffering=1) as file:
        for due in range(SAMPLE_SECONDS, int(seconds) + 1, SAMPLE_SECONDS):
            time.sleep(max(0, start + due - time.monotonic()))
            cluster.check_running()
            workload.check()
            samples.append(sample(cluster, workload))
            print(json.dumps({"seconds": round(time.monotonic() - start), "nodes": samples[-1]}), file=file)
            if due % 300 == 0:
                figures = ", ".join(f"{name} {value:.0f}" for name, value in samples[-1]["node-1"].items())
                print(f"{due // 60} min, node-1: {figures}", flush=True)
    return samples


def soak(testbed: Testbed, options: argparse.Namespace) -> None:
    if not Path("/proc/self/status").exists():
        raise Unavailable("soak: not available: measuring the nodes requires Linux")
    seconds, service = options.minutes * 60, Service()
    # With two groups, workers send messages both within a group and between groups.
    settings: dict[str, object] = {"groups": 2, "http_allow": [service.address], "history_mib": 32}
    bucket = None if options.no_backups else Bucket(testbed)
    if bucket:
        bucket.create()
        settings.update(backup_settings(testbed, seconds))
    cluster = Cluster(testbed, options.troupe, settings, bucket.variables if bucket else {})
    workload = Workload(cluster, service, options.load)
    workload.start(workload.rates())
    samples = watch(cluster, workload, seconds, options.out or Path(os.devnull))
    workload.stop()

    cpu = time.process_time() + sum(cpu_seconds(server.pid) for server in testbed.servers)
    print(f"all processes used {cpu / seconds:.2f} cores; sizes are in MiB")
    print(", ".join(f"{name} {count}" for name, count in sorted(workload.counts.items())))
    problems = growing(samples) + shortfalls(workload, seconds)
    workload.verify()
    print(f"the ledger of {len(workload.ledger)} instances matches; {workload.counts['unanswered']} unknown outcomes")
    if bucket:
        check_backups(cluster, bucket)
    if problems:
        raise Failure("\n  ".join(["the soak test", *problems]))


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary, preferably a release build")
    parser.add_argument("--minutes", type=float, default=60, help="the duration (default 60)")
    parser.add_argument("--load", type=float, default=1, help="a factor for all request rates (default 1)")
    parser.add_argument("--out", type=Path, help="a file for the samples, one JSON object per line")
    parser.add_argument("--no-backups", action="store_true", help="run without an S3 server and scheduled backups")
    options = parser.parse_args()
    if not options.troupe.is_file():
        parser.error(f"--troupe: {options.troupe} is not a file")
    if options.minutes < 2 or options.load <= 0:
        parser.error("--minutes must be at least 2, and --load positive")
    return options


if __name__ == "__main__":
    arguments = read_options()
    main(lambda testbed: soak(testbed, arguments))
