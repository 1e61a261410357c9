#!/usr/bin/env python3
"""Continues steps that a release has left unfinished when it still retried whole functions.

  upgrade.py RELEASED BINARY

RELEASED is a binary of cb662db7. The compatibility check shows that such steps stop. Here an operator also decides,
after which no settled write may have been sent again, and an unsettled one must have kept its key and its contents.
"""

import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "released"))

from check import activate_semantics, resume
from nodes import CLUSTER, SERVICES, Bus, Node, WebServer, instance, read_headers, until, written_headers
from steps import method

RESENDING = {"name": "troupe.project.json", "source": '{"edition": 3, "retries": "requests"}'}
ANSWER = {"action": "answer", "value": "done"}
RESEND = {"action": "resend"}


class Bank:
    """Lists the writes of each instance. `send` fails with the status that `failures` has for that instance."""

    def __init__(self, bus):
        self.bus, self.writes, self.failures = bus, {}, {}
        bus.subscribe(f"{SERVICES}.Bank", self.serve)

    def serve(self, _, reply, headers, payload):
        message = json.loads(payload)
        owner, *details = message["args"]
        status = self.failures.get(owner) if message["type"] == "send" else None
        self.writes.setdefault(owner, []).append(
            {"name": message["type"], "details": details, "key": read_headers(headers)["Idempotency-Key"]}
        )
        self.bus.publish(
            reply,
            b"" if status else b'"done"',
            headers=written_headers({"Nats-Service-Error-Code": status}) if status else b"",
        )

    def names(self, owner):
        return [write["name"] for write in self.writes.get(owner, [])]


class Upgrade(unittest.TestCase):
    released = binary = ""

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        bus, cls.web = Bus(), WebServer()
        for end in (folder.cleanup, bus.close, cls.web.close):
            cls.addClassCleanup(end)
        cls.bank = Bank(bus)
        for binary, prepare in ((cls.released, cls.store), (cls.binary, cls.upgrade)):
            node = Node(
                binary,
                f"{folder.name}/node-1",
                CLUSTER,
                bus.url,
                shards=1,
                environment={"TROUPE_HTTP_ALLOW": cls.web.address},
            )
            cls.addClassCleanup(node.kill)
            cls.client = node.await_ready().client
            cls.addClassCleanup(cls.client.connection.close)
            prepare()
            if prepare == cls.store:
                node.stop()

    @classmethod
    def deploy(cls, name, build, **options):
        source = Path(__file__).with_name(name).read_text(encoding="utf-8")
        file = {"name": name, "source": source.replace("process.env.BUILD", json.dumps(build))}
        cls.client.post("/v1/programs", {"files": [file], **options})

    @classmethod
    def store(cls):
        cls.deploy("upgrade.js", "first")
        cls.deploy("upgrade-resending.js", "first", modules=[RESENDING])
        cls.bank.failures = {
            "refused": 402,
            "unwanted": 402,
            "cancelled": 402,
            "letter": 402,
            "replayed": 503,
            "relinked": 503,
        }
        for key in ("refused", "unwanted", "cancelled"):
            cls.client.ask("POST", instance("Customer", key, "/messages?wait=reply"), method("order"))
        cls.client.ask("POST", instance("Customer", "staff", "/messages?wait=reply"), method("payroll", ["ann", None]))
        # After a refusal, the key of this write is no longer the one that its position gives.
        cls.bank.failures["cancelled"] = 503
        cls.tell("Customer", "cancelled", method("order"))
        until("the second attempt", lambda: cls.bank.names("cancelled").count("send") == 2)
        cls.client.ask("DELETE", instance("Customer", "cancelled", "?undo=true"))
        until("the cancellation", lambda: not cls.view("Customer", "cancelled").get("calls"))
        cls.bank.failures["patient"] = 503
        cls.client.post("/v1/workers/Patient/instances", {"key": "patient"})
        until("the first attempt", lambda: cls.bank.names("patient"))
        cls.tell("Customer", "letter", method("checkout"))
        until("the dead letter", cls.dead_letters)
        for name, key, config in (
            ("Trip", "replayed", False),
            ("Trip", "relinked", True),
            ("Impatient", "aborted", f"{cls.web.url}silent"),
        ):
            cls.client.post(f"/v1/workers/{name}/instances?wait=turn", {"key": key, "config": config})
            until(f"the gate of {name}", lambda name=name, key=key: cls.view(name, key)["state"][0]["isWaiting"])

    @classmethod
    def upgrade(cls):
        until("the newest semantics version", lambda: activate_semantics(cls.client))
        cls.bank.failures = {}
        stored_program = cls.view("Trip", "replayed")["program"]
        cls.deploy("upgrade.js", "next", migrate={"accept": ["order"]})
        until(
            "the migration of the trips",
            lambda: all(cls.view("Trip", key)["program"] != stored_program for key in ("replayed", "relinked")),
        )

    @classmethod
    def view(cls, name, key):
        return cls.client.get(instance(name, key))

    @classmethod
    def tell(cls, name, key, message):
        cls.client.post(instance(name, key, "/messages"), message)

    @classmethod
    def dead_letters(cls):
        return cls.client.get("/v1/dead-letters")["dead_letters"]

    def decide(self, name, key, write, decision):
        def question():
            error = self.view(name, key).get("error") or {}
            return f"Bank.{write}" in error.get("message", "") and error

        self.assertEqual(until(f"the question about {write}", question)["code"], "E0362")
        self.assertFalse(resume(self.client, instance(name, key), decision))

    def finish_order(self, key):
        """Returns the attempts of the last write."""
        self.decide("Customer", key, "reserve", ANSWER)
        self.decide("Customer", key, "send", RESEND)
        ids = until("the order", lambda: self.view("Customer", key)["state"][0]["ids"])
        reserve, pack, *sends = self.bank.writes[key]
        self.assertEqual(
            [reserve["name"], pack["name"], {send["name"] for send in sends}], ["reserve", "pack", {"send"}]
        )
        self.assertEqual({write["details"][0] for write in self.bank.writes[key]}, set(ids))
        return sends

    def test_a_refused_write_of_a_keyed_step_gets_a_new_key(self):
        self.tell("Customer", "refused", method("order"))
        first, second = self.finish_order("refused")
        self.assertNotEqual(second["key"], first["key"])

    def test_another_write_does_not_get_the_key_of_a_completed_one(self):
        self.tell("Customer", "staff", method("payroll", ["bob"]))
        self.decide("Customer", "staff", "pay", RESEND)
        until("the second payment", lambda: len(self.bank.names("staff")) == 2)
        ann, bob = self.bank.writes["staff"]
        self.assertEqual(bob["details"], ["bob"])
        self.assertNotEqual(bob["key"], ann["key"])

    def test_a_write_in_doubt_keeps_its_key(self):
        self.tell("Customer", "cancelled", method("order"))
        _, in_doubt, resent = self.finish_order("cancelled")
        self.assertEqual(resent, in_doubt)

    def test_a_refusal_before_the_first_write_forgets_nothing(self):
        _, answer = self.client.ask(
            "POST", instance("Customer", "unwanted", "/messages?wait=reply"), method("order", False)
        )
        self.assertIn("not wanted", json.dumps(answer))
        self.tell("Customer", "unwanted", method("order"))
        self.assertEqual(len(self.finish_order("unwanted")), 2)

    def test_a_dead_letter_repeats_only_its_refused_write(self):
        (letter,) = self.dead_letters()
        self.client.post(f"/v1/dead-letters/{letter['shard']}/{letter['number']}/retry")
        self.assertEqual(len(self.finish_order("letter")), 2)

    def assert_undone(self, key):
        until("the end of the trip", lambda: self.view("Trip", key)["status"] == "failed")
        self.assertEqual(self.bank.names(key), ["send", "send", "refund"])
        self.assertEqual(self.bank.writes[key][1], self.bank.writes[key][0])

    def test_a_replayed_step_that_has_given_up_is_settled_and_undone(self):
        self.tell("Trip", "replayed", method("go"))
        self.assert_undone("replayed")

    def test_a_relinked_step_that_has_given_up_is_settled_and_undone(self):
        self.tell("Trip", "relinked", method("go"))
        self.decide("Trip", "relinked", "send", RESEND)
        self.assert_undone("relinked")

    def test_a_run_that_already_resends_moves_during_its_backoff(self):
        stored_program = self.view("Patient", "patient")["program"]
        self.deploy("upgrade-resending.js", "next", migrate={"accept": ["order", "keys"]})
        until("the migration", lambda: self.view("Patient", "patient")["program"] != stored_program)
        (call,) = self.view("Patient", "patient")["calls"]
        self.client.post(instance("Patient", "patient", f"/calls/{call['id']}/retry"))
        self.assertEqual(until("the result", lambda: self.view("Patient", "patient").get("result")), "next")
        first, second = self.bank.writes["patient"]
        self.assertEqual(second, first)

    def test_an_aborted_write_outside_steps_keeps_its_key(self):
        self.tell("Impatient", "aborted", method("go"))
        until("the end of the run", lambda: self.view("Impatient", "aborted")["status"] == "completed")
        first, second = (request["headers"]["idempotency-key"] for request in self.web.requests)
        self.assertEqual(second, first)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    Upgrade.released, Upgrade.binary = (str(Path(path).resolve()) for path in sys.argv[1:])
    unittest.main(argv=sys.argv[:1], verbosity=2)
