#!/usr/bin/env python3
"""Tests that the soak test's criterion accepts series that level off and rejects those that grow."""

import contextlib
import io
import math
import random
import unittest

import levelling
import soak

# An hour of samples, as minutes.
MINUTES = [step / 12 for step in range(720)]


def levels_off(shape, resource="memory"):
    noise = random.Random(1)
    values = [shape(minute) + noise.uniform(-5, 5) for minute in MINUTES]
    return levelling.judge(values, soak.TOLERANCES[resource]).levels_off


def sawtooth(minute):
    return minute % 3 * 10


def growing(**rates):
    samples = []
    for minute in MINUTES:
        steady = dict.fromkeys([*soak.TOLERANCES, "records"], 100)
        samples.append({"steady": steady, "other": {name: 100 + rates.get(name, 0) * minute for name in steady}})
    with contextlib.redirect_stdout(io.StringIO()):
        return soak.growing(samples)


class Criterion(unittest.TestCase):
    def test_a_cache_that_fills_levels_off(self):
        self.assertTrue(levels_off(lambda minute: 50 + 10 * min(minute, 20)))
        self.assertTrue(levels_off(lambda minute: 250 - 200 * math.exp(-minute / 8)))

    def test_compaction_and_spikes_level_off(self):
        self.assertTrue(levels_off(lambda minute: 100 + sawtooth(minute)))
        self.assertTrue(levels_off(lambda minute: 900 if minute > 58 else 100))

    def test_recovering_from_a_dip_levels_off_unless_it_overshoots(self):
        self.assertTrue(levels_off(lambda minute: (140, 110, 135)[int(minute / 20)]))
        self.assertFalse(levels_off(lambda minute: (140, 110, 155)[int(minute / 20)]))

    def test_a_leak_of_half_a_mebibyte_per_minute_grows(self):
        self.assertFalse(levels_off(lambda minute: 100 + minute / 2))
        self.assertFalse(levels_off(lambda minute: 100 + minute / 2 + sawtooth(minute)))

    def test_growth_in_steps_or_after_a_quiet_start_grows(self):
        self.assertFalse(levels_off(lambda minute: 100 + 2 ** int(minute / 10)))
        self.assertFalse(levels_off(lambda minute: 100 + 2 * max(0, minute - 40)))

    def test_the_slow_sawtooth_of_the_log_levels_off_unless_its_peaks_rise(self):
        for period in range(8, 21):
            self.assertTrue(levels_off(lambda minute, p=period: 128 + 416 * (minute % p) / p, "disk: log"))
            self.assertFalse(levels_off(lambda minute, p=period: 8 * minute + 416 * (minute % p) / p, "disk: log"))

    def test_too_few_samples_are_not_judged(self):
        with self.assertRaises(ValueError):
            levelling.judge([1] * 14, levelling.Tolerance(1))

    def test_each_resource_of_each_node_is_judged(self):
        self.assertEqual(growing(), [])
        for name in soak.TOLERANCES:
            self.assertEqual(growing(**{name: 4}), [f"{name} of other does not level off"])

    def test_records_excuse_only_their_own_size(self):
        records = soak.MIB / soak.RECORD_BYTES
        self.assertEqual(growing(**{"records": records, "disk: state": 1}), [])
        self.assertEqual(len(growing(**{"records": records, "disk: state": 2})), 1)
        self.assertEqual(len(growing(**{"records": records, "memory": 1})), 1)


if __name__ == "__main__":
    unittest.main()
