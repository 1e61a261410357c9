"""Judges whether a series of samples levels off.

The first third of a series is warm-up, in which caches, logs and retention windows fill. The series levels off if the
median of its last third exceeds that of the higher of the earlier thirds by no more than a tolerance. Returning to an
earlier level is not growth: the allocator keeps a varying share of the memory that backups have freed.

Medians ignore spikes, and the sawtooth of compaction, provided that its period is well below a third of the run. A
slower sawtooth is judged by its peaks instead, which requires a whole period in each third.

A steady leak fails if it exceeds the tolerance per third of the run. A smaller leak passes.
"""

import statistics
from collections.abc import Callable, Sequence
from typing import NamedTuple

SAMPLES_MIN = 15

Statistic = Callable[[Sequence[float]], float]


class Tolerance(NamedTuple):
    """Allows growth by `absolute`, or by the share `relative` of the earlier level if that is more."""

    absolute: float
    relative: float = 0
    level: Statistic = statistics.median


class Verdict(NamedTuple):
    earlier: float
    last: float
    allowed: float

    @property
    def levels_off(self) -> bool:
        return self.last - self.earlier <= self.allowed


def levels(values: Sequence[float], level: Statistic = statistics.median) -> tuple[float, float]:
    """Returns the higher level of the first two thirds of equally spaced samples, and the level of the last third."""
    if len(values) < SAMPLES_MIN:
        raise ValueError(f"{len(values)} samples are too few to judge; at least {SAMPLES_MIN} are needed")
    third = len(values) // 3
    return max(level(values[:third]), level(values[-2 * third : -third])), level(values[-third:])


def judge(values: Sequence[float], tolerance: Tolerance) -> Verdict:
    earlier, last = levels(values, tolerance.level)
    return Verdict(earlier, last, max(tolerance.absolute, tolerance.relative * earlier))
