#!/usr/bin/env python3
"""Applies generated sequences of commits, reverts and rollbacks to a running shop. See README.md."""

import argparse
import sys
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))

from commits import BLOCK_SEEDS, FAMILY_SEEDS, changes_of
from dev_node import DevNode
from team import Outcome, Team
from testbed import Testbed, main

REFUSED_SHARE_LIMIT = 0.05


class Report:
    def __init__(self) -> None:
        self.counts: Counter[str] = Counter({"harmed sequences": 0})
        self.examples: dict[str, list[str]] = defaultdict(list)

    def add(self, seed: int, changes: Sequence[str], outcome: Outcome) -> None:
        """Counts an outcome, and prints it if it has the first finding of a cause."""
        self.counts.update(outcome.counts)
        self.counts["sequences"] += 1
        findings = {f"needless refusal: {it.cause}": it for it in outcome.needless_refusals}
        if outcome.harm:
            self.counts["harmed sequences"] += 1
            findings[f"HARM: {outcome.harm.cause}"] = outcome.harm
        example = f"--first-seed {seed} --changes {' '.join(changes)}"
        for cause, finding in findings.items():
            if not self.examples[cause]:
                print(f"\n{cause}\nReproduce it with {example}", *outcome.log, f"=> {finding.detail}", sep="\n")
            self.examples[cause].append(example)

    def print_summary(self) -> None:
        for cause, examples in sorted(self.examples.items()):
            print(f"\n{len(examples)} x {cause}", *sorted(examples, key=len)[:5], sep="\n  ")
        print("", *(f"{count:8} {name}" for name, count in sorted(self.counts.items())), sep="\n")

    def failures(self) -> list[str]:
        failures = ["a sequence did harm"] if self.counts["harmed sequences"] else []
        for category in ("harmless commits", "harmless returns"):
            share = self.counts[f"{category} refused"] / max(self.counts[category], 1)
            if share >= REFUSED_SHARE_LIMIT:
                failures.append(f"{share:.1%} of the {category} were refused")
        return failures


def write_sources(directory: Path, outcome: Outcome) -> None:
    for number, files in enumerate(outcome.sources):
        for name, source in files.items():
            path = directory / str(number) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(source + "\n")


def run_sequences(testbed: Testbed, options: argparse.Namespace) -> None:
    node = DevNode(testbed, options.troupe.resolve())
    report = Report()
    family = None
    count = options.count or (1 if options.changes else BLOCK_SEEDS)
    for index in range(count):
        seed = options.first_seed + index * options.stride
        if family != seed // FAMILY_SEEDS:
            family = seed // FAMILY_SEEDS
            node.reset()
        changes = options.changes or changes_of(seed)
        team = Team(node, seed, changes)
        outcome = team.run()
        report.add(seed, changes, outcome)
        if options.sources:
            write_sources(options.sources / str(seed), outcome)
        if outcome.harm or team.has_stranded_actors:
            # Its unfinished work must not reach the next ledger.
            family = None
        if (index + 1) % 500 == 0:
            print(f"{index + 1} of {count} sequences, {report.counts['harmed sequences']} harmed")
    report.print_summary()
    if failures := report.failures():
        sys.exit(f"FAILED: {'; '.join(failures)}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True, help="the binary")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--count", type=int, help=f"the number of seeds (default: {BLOCK_SEEDS}, or 1 with --changes)")
    parser.add_argument("--stride", type=int, default=1, help="the distance between seeds, for a varied sample")
    parser.add_argument("--changes", nargs="+", help="apply these changes; the seed then selects only the traffic")
    parser.add_argument("--sources", type=Path, help="write the project of each command into this directory")
    return parser.parse_args()


if __name__ == "__main__":
    given = parse_options()
    main(lambda testbed: run_sequences(testbed, given))
