"""Shows that the oracle reports each kind of harm, and that the sequences are distinct."""

import unittest
from dataclasses import asdict
from unittest import mock

from sequences import Report

# isort: split
from commits import BLOCK_SEEDS, COMMANDS, KINDS, Commit, block, omissions
from customers import Caller, Customers
from ledger import Ledger, Totals

ORDER = {"customer": "ann", "quantity": 2, "tip": 7}
FIRST = {**ORDER, "id": "order-1", "price": 100, "amount": 207, "state": asdict(Totals())}
SECOND = {**FIRST, "id": "order-2", "state": asdict(Totals(cents=207, payments=1, tips=7, last="order-1"))}


def harms(*requests, held=()):
    ledger = Ledger()
    ledger.price = 100
    ledger.expected = {"order-1": ORDER, "order-2": ORDER}
    ledger.held = set(held)
    for key, entry in [("a", FIRST), *requests]:
        ledger.receive(key, entry)
    return [harm.cause for harm in ledger.harms]


def harms_of_unfinished_order(status, may_stop):
    run = {"name": "Order", "key": "order-1", "status": status, "error": {"message": "no such method"}}
    node = mock.Mock()
    node.request.return_value = {"dead_letters": [], "instances": [run]}
    customers = Customers(node, "shop", mock.Mock(), seed=1, log=[])
    customers.expect_payment("order-1", "ann")
    customers.callers["order-1"] = Caller((), (), "order-1", may_stop)
    customers.check_unfinished()
    return [harm.cause for harm in customers.ledger.harms]


class OracleTest(unittest.TestCase):
    def test_accepts_correct_and_resent_entries(self):
        self.assertEqual(harms(("a", FIRST), ("b", SECOND)), [])

    def test_reports_wrong_entries(self):
        for cause, change in {
            "a repeated entry (order)": FIRST,
            "an entry that nobody asked for (refund)": {"id": "refund-order-1"},
            "wrong arguments (order)": {"quantity": 7, "tip": 2},
            "the price of another release (order)": {"price": 900},
            "a wrong amount (order)": {"amount": 205},
            "lost or stale state (order)": {"state": FIRST["state"]},
            "a wrong value in an added field (order)": {"visits": None},
            "a wrong date in an added field (order)": {"age": 10**12},
        }.items():
            self.assertEqual(harms(("b", SECOND | change)), [cause])

    def test_reports_wrong_keys(self):
        self.assertEqual(harms(("a", SECOND)), ["a reused idempotency key (order)"])
        self.assertEqual(harms(("b", FIRST), held=["order-1"]), ["a retry with another idempotency key (order)"])

    def test_work_may_only_be_suspended_and_only_by_a_return(self):
        self.assertEqual(harms_of_unfinished_order("suspended", may_stop=True), [])
        self.assertEqual(harms_of_unfinished_order("suspended", may_stop=False), ["stopped work (order)"])
        self.assertEqual(harms_of_unfinished_order("failed", may_stop=True), ["missing work (order)"])

    def test_fails_on_any_harm_and_on_five_percent_of_refusals(self):
        report = Report()
        report.counts.update({"harmless commits": 100, "harmless commits refused": 4})
        self.assertEqual(report.failures(), [])
        report.counts.update({"harmless commits refused": 1, "harmed sequences": 1})
        self.assertEqual(len(report.failures()), 2)

    def test_sequences_are_distinct_and_have_every_change(self):
        self.assertEqual(len(set(block(0))), BLOCK_SEEDS)
        commits = {str(Commit(kind, omission)) for kind in KINDS for omission in omissions(kind)}
        self.assertEqual({change for changes in block(0)[1:] for change in changes}, {*commits, *COMMANDS})


if __name__ == "__main__":
    unittest.main()
