#!/usr/bin/env python3
"""Checks that the ledger of transfers.py detects each kind of error."""

import math
import unittest

from transfers import Transfer, differences

LEDGER = [Transfer("a", "b", 5, sent=1, acknowledged=2), Transfer("a", "b", 7, sent=3, acknowledged=4)]


def compare(debits, credits, began=math.inf, ended=math.inf, surplus=0):
    paid, received = (sum(LEDGER[number].amount for number in side) for side in (debits, credits))
    accounts = {
        "a": {"balance": -paid, "debits": debits, "credits": []},
        "b": {"balance": received + surplus, "debits": [], "credits": credits},
    }
    return "\n".join(differences(LEDGER, accounts, began, ended))


class Differences(unittest.TestCase):
    def test_exact_accounts_have_none(self):
        self.assertEqual(compare([0, 1], [0, 1]), "")

    def test_lost_and_repeated_messages(self):
        self.assertIn("debited 0 times and credited 0 times", compare([0], [0]))
        self.assertIn("debited 1 times and credited 0 times", compare([0, 1], [0]))
        self.assertIn("debited 1 times and credited 2 times", compare([0, 1], [0, 1, 1]))
        self.assertIn("debited 2 times and credited 2 times", compare([0, 1, 1], [0, 1, 1]))

    def test_order_and_balance(self):
        self.assertIn("out of order", compare([0, 1], [1, 0]))
        self.assertIn("balance of 13 instead of 12", compare([0, 1], [0, 1], surplus=1))

    def test_a_backup_has_a_concurrent_transfer_entirely_or_not_at_all(self):
        self.assertEqual(compare([0], [0], began=2.5, ended=3.5), "")
        self.assertEqual(compare([0, 1], [0, 1], began=2.5, ended=3.5), "")
        self.assertIn("transfer 1", compare([0], [0, 1], began=2.5, ended=3.5))

    def test_a_backup_has_earlier_transfers_and_no_later_ones(self):
        self.assertIn("transfer 0", compare([], [], began=2.5, ended=2.6))
        self.assertIn("transfer 1", compare([0, 1], [0, 1], began=2.5, ended=2.6))


if __name__ == "__main__":
    unittest.main()
