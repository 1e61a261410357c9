"""The kinds of commits, and the sequence of changes that a seed stands for."""

import functools
import random
from dataclasses import dataclass

ROUTINE = (
    "price",
    "log-line",
    "date-field",
    "key-field",
    "counter-field",
    "rename-class",
    "move-file",
    "split-entry",
    "rename-variable",
    "computed-variable",
    "optional-parameter",
    "rename-parameter",
    "add-method",
    "add-worker",
    "remove-worker",
    "self-deletion",
)
PARAMETER_CHANGES = ("insert-parameter", "reorder-parameters")
PAYMENT_CHANGES = ("rename-method", *PARAMETER_CHANGES)
CONVERSIONS = ("convert-field", "reshape-field", "remove-field")
NEEDING_DECISIONS = (*PAYMENT_CHANGES, *CONVERSIONS, "rename-scheduled", "rename-field", "rename-step", "rename-worker")
KINDS = ROUTINE + NEEDING_DECISIONS
COMMANDS = ("rollback", "revert", "redeploy", "reset")

# The seeds of a family use the same kinds of commits, so that their node can reuse programs and plans.
FAMILY_SEEDS = 50
FAMILY_KINDS = 3
# The sequences of a block are distinct.
BLOCK_SEEDS = 10_000


@dataclass(frozen=True)
class Commit:
    kind: str
    # The part that the author has omitted: "no-decision", "no-revert" or nothing.
    omission: str = ""

    @property
    def is_decided(self) -> bool:
        return self.omission != "no-decision"

    def __str__(self) -> str:
        return f"{self.kind}:{self.omission}" if self.omission else self.kind


# A state of the repository: the commits since the first release.
Version = tuple[Commit, ...]


def kinds_of(version: Version) -> set[str]:
    return {commit.kind for commit in version}


def parse_commits(change: str) -> Version:
    """Parses a change such as `price+rename-field:no-decision`."""
    commits = tuple(Commit(*word.split(":", 1)) for word in change.split("+"))
    for commit in commits:
        if commit.kind not in KINDS or commit.omission not in omissions(commit.kind):
            raise ValueError(f"unknown change `{commit}`; expected one of {', '.join(KINDS + COMMANDS)}")
    return commits


def omissions(kind: str) -> list[str]:
    if kind in CONVERSIONS:
        return ["", "no-decision", "no-revert"]
    return ["", "no-decision"] if kind in NEEDING_DECISIONS else [""]


def changes_of(seed: int) -> tuple[str, ...]:
    return block(seed // BLOCK_SEEDS)[seed % BLOCK_SEEDS]


@functools.cache
def block(number: int) -> list[tuple[str, ...]]:
    rng = random.Random(number)
    # The first sequence has every kind, so that even the shortest run covers them.
    sequences: dict[tuple[str, ...], None] = {("+".join(KINDS), "rollback"): None}
    for end in range(FAMILY_SEEDS, BLOCK_SEEDS + 1, FAMILY_SEEDS):
        kinds = [NEEDING_DECISIONS[(end // FAMILY_SEEDS) % len(NEEDING_DECISIONS)]]
        kinds += rng.sample([kind for kind in KINDS if kind not in kinds], FAMILY_KINDS - 1)
        attempts = 0
        while len(sequences) < end:
            # Earlier families may have taken the short sequences.
            length = rng.choice((2, 3, 3, 4)) + attempts // (10 * FAMILY_SEEDS)
            sequences[generate(rng, kinds, length)] = None
            attempts += 1
    return list(sequences)


def generate(rng: random.Random, kinds: list[str], length: int) -> tuple[str, ...]:
    """Returns `length` changes, each of which alters the deployed source."""
    changes: list[str] = []
    head: Version = ()
    releases = [head]
    for _ in range(length):
        if head != releases[-1] and rng.random() < 0.5:
            changes.append("reset")
            head = releases[-1]
        choices = [kind for kind in kinds if kind not in kinds_of(head) and kind not in kinds_of(releases[-1])]
        choices += ["rollback"] * 2 if len(releases) > 1 else []
        choices += ["redeploy"] if head != releases[-1] else ["revert"] if head else []
        change = rng.choice(choices)
        if change == "revert":
            head = head[:-1]
        elif change in kinds:
            head += (Commit(change, rng.choice(omissions(change))),)
            change = str(head[-1])
        releases = releases[:-1] if change == "rollback" else [*releases, head]
        changes.append(change)
    return tuple(changes)
