#!/usr/bin/env python3
"""Counts the elections of three nodes under load on a busy machine, and prints a Markdown table.

No node fails, so every election is spurious, or returns leadership after a spurious one. The binaries alternate within
each round, and keep their default timeouts. The counts come from the raft library's log, so they include elections that
the previous leader wins again. Each group has its own elections: to compare binaries, also use the rate per group.

Exit code: 0 if no transfer was lost or repeated, 1 otherwise, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import os
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

from steps import groups, settle
from testbed import Cluster, Failure, Testbed, main
from transfers import Transfers

LOG = {"TROUPE_LOG": "warn,openraft::engine::engine_impl=info"}
STARTED, WON = "::do_elect: new candidate", "::establish_leader"
# It ends by itself, in case the benchmark is killed.
HOG = "import sys, time\nend = time.monotonic() + float(sys.argv[1])\nwhile time.monotonic() < end: pass"
COLUMNS = ["binary", "groups", "elections", "won", "per group and minute", "transfers", "longest wait ms"]


def count(cluster: Cluster, text: str) -> int:
    return sum(node.log.read_text(errors="replace").count(text) for node in cluster.nodes)


def measure(testbed: Testbed, troupe: Path, options: argparse.Namespace) -> list[object]:
    env = {**LOG, **({"TROUPE_GROUPS": str(options.groups)} if options.groups else {})}
    cluster = Cluster(testbed, troupe, {"shards": 16, "round_trip_ms": 40}, env)
    transfers, size = Transfers(cluster, options.rate), len(groups(cluster))
    settle(cluster, size)
    before = [count(cluster, text) for text in (STARTED, WON)]
    if min(before) < size:
        raise Failure(f"the log of {troupe} lacks the first elections, so its wording must have changed")
    transfers.start()
    for number in range(options.hogs):
        testbed.start(f"hog-{number}", [sys.executable, "-c", HOG, str(options.seconds)])
    time.sleep(options.seconds)
    started, won = count(cluster, STARTED) - before[0], count(cluster, WON) - before[1]
    transfers.stop()
    cluster.check_running()
    longest = max((one.acknowledged - one.sent for one in transfers.ledger), default=0)
    rate = started * 60 / options.seconds / (size + 1)
    return [troupe.name, f"{size} + system", started, won, f"{rate:.2f}", transfers.verify(), f"{longest * 1000:.0f}"]


def compare(outer: Testbed, options: argparse.Namespace) -> None:
    print(f"{options.hogs} busy processes on {os.cpu_count()} cores for {options.seconds} s\n")
    print("|", " | ".join(COLUMNS), "|\n|" + " --- |" * len(COLUMNS), flush=True)
    for troupe in options.troupe * options.rounds:
        testbed = Testbed(Path(tempfile.mkdtemp(dir=outer.directory)))
        try:
            print("|", " | ".join(map(str, measure(testbed, troupe, options))), "|", flush=True)
        except Failure:
            testbed.print_logs()
            raise
        finally:
            testbed.close()


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("troupe", type=Path, nargs="+", help="the binaries, as release builds")
    parser.add_argument("--seconds", type=int, default=60, help="the duration of each measurement (default 60)")
    parser.add_argument("--rounds", type=int, default=1, help="the measurements of each binary (default 1)")
    hogs = 16 * (os.cpu_count() or 1)
    parser.add_argument("--hogs", type=int, default=hogs, help="busy processes (default 16 per core)")
    parser.add_argument("--rate", type=int, default=200, help="transfers per second (default 200)")
    parser.add_argument("--groups", type=int, help="the number of groups")
    options = parser.parse_args()
    for path in options.troupe:
        if not path.is_file():
            parser.error(f"{path} is not a file")
    if min(options.seconds, options.rounds, options.rate) < 1 or options.hogs < 0:
        parser.error("--seconds, --rounds and --rate must be positive, and --hogs must not be negative")
    return options


if __name__ == "__main__":
    arguments = read_options()
    main(lambda testbed: compare(testbed, arguments))
