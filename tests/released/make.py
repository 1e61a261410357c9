#!/usr/bin/env python3
"""Records a release for `check.py`, from its binary and the checkout that it was built from. See README.md.

  make.py --troupe BINARY --source CHECKOUT --format NAME     data, into format-NAME
  make.py --troupe BINARY --source CHECKOUT --surface NAME    the surface, into surface-NAME

Needs `xz`, GNU `tar` and `libfaketime`. The nodes' clocks are set to the year 2100, so that no retention period has
expired when the data is opened.
"""

from __future__ import annotations

import argparse
import functools
import json
import lzma
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

from check import CLUSTER, SURFACES, cases, contents, language, run_case, run_client_command, run_tests, troupe
from compare import HERE, difference, normalized, without_ids
from interfaces import declared, sdk_names
from keys import age_recipient, bearer, secrets_folder, token
from make_async import SAMPLES, SCRIPTS, SERVICES, AsyncData, stable
from nodes import Bus, Client, Node, WebServer, instance, read_headers, until, written_headers
from probe_steps import Probes, Step, ends, path, send, then

FAR = int(datetime(2100, 1, 1, tzinfo=timezone.utc).timestamp() - time.time()) // 60 * 60 + 60
CLOCK = {
    "LD_PRELOAD": "/usr/$LIB/faketime/libfaketimeMT.so.1",
    "FAKETIME": f"+{FAR}",
    "FAKETIME_DONT_FAKE_MONOTONIC": "1",
    "NO_FAKE_STAT": "1",
}
SHARDS = 2
PUBLIC_URL = "https://troupe.example"


def now() -> datetime:
    return datetime.now(timezone.utc) + timedelta(seconds=FAR)


class TreeData:
    """Fills a cluster with command trees in many states, and remembers what their probes need."""

    def __init__(self, client: Client, bus: Bus, web: WebServer) -> None:
        self.client, self.bus, self.web = client, bus, web
        self.repeats: list[Any] = []
        self.purchase: str | None = None
        self.film: str | None = None
        self.charges: dict[str, str] = {}
        bus.serve(f"{SERVICES}.Rates", lambda *_: {"rate": 2})
        bus.subscribe(f"{SERVICES}.Bank", self.bank)
        bus.subscribe(f"{SERVICES}.Studio", self.studio)

    def bank(self, _: Any, reply: str, headers: bytes, payload: bytes) -> None:
        self.charges[json.loads(payload)["for"]] = read_headers(headers)["Idempotency-Key"]
        self.bus.publish(reply, b"", headers=written_headers({"Nats-Service-Error-Code": 503}))

    def studio(self, _: Any, reply: str, __: Any, ___: Any) -> None:
        self.film = reply
        self.bus.publish(reply, b'{"percent":10}', headers=written_headers({"Troupe-Working": "2d"}))

    def deploy(self, folder: Path, names: list[str], base: str = "/v1", **more: Any) -> None:
        files = [{"name": name, "source": (folder / name).read_text(encoding="utf-8")} for name in names]
        self.client.post(f"{base}/programs", {"files": files, **more})

    def send(self, to: str, message: Any, base: str = "/v1") -> Any:
        name, _, key = to.partition("/")
        path = instance(name, key)[3:] if key else f"/workers/{name}"
        return self.client.post(f"{base}{path}/messages?wait=turn", message)

    def start(self, name: str, key: str, base: str = "/v1", **more: Any) -> Any:
        return self.client.post(f"{base}/workers/{name}/instances?wait=turn", {"key": key, **more})

    def repeatable(self, number: int, path: str, message: Any) -> None:
        """Sends a request with an idempotency key, which a probe repeats."""
        details: list[Any] = ["POST", path, message, {"Idempotency-Key": f"request {number}"}]
        self.repeats.append((details, self.client.post(path, message, details[3])["message"]))

    def first_half(self) -> None:
        self.deploy(SURFACES[1] / "examples/exposure", ["exposure.js"])
        own = HERE / "workers"
        self.deploy(own, ["waits.js", "values.js", "ends.js", "outside.js", "first/guide.js"])
        for account in ("a1", "a2", "usd"):
            self.send("Customer", {"type": "OPEN", "customer": "ann", "account": account})
            booking = {
                "type": "BOOK",
                "account": account,
                "amount": 100,
                "currency": "USD" if account == "usd" else "EUR",
            }
            self.send("Account", booking)
        self.send("Desk", {"type": "WATCH", "customer": "ann", "limit": 1000})
        for name in (
            "Resting",
            "Asking",
            "AskingAgain",
            "Patient",
            "Together",
            "Racing",
            "Journey",
            "EachItem",
            "Trying",
            "TryingLater",
            "Parent",
            "Watching",
        ):
            self.start(name, "1")
        for name, message in (
            ("Together", "second"),
            ("Together", "first"),
            ("EachItem", "next"),
            ("Trying", "try"),
            ("TryingLater", "try"),
        ):
            self.send(f"{name}/1", {"type": message})
        self.send("Values", {"value": {"ключ": [1.5, None, "\U0001f469"]}})
        self.send("Values", {"type": "describe"})
        for key in ("1", "2"):
            self.start("Guide", key)
            self.send(f"Guide/{key}", {"type": "on"})
        self.start("Retired", "1")
        self.repeatable(1, "/v1/workers/Account/messages", {"type": "BOOK", "account": "once", "amount": 5})

    def second_half(self) -> None:
        own = HERE / "workers"
        self.deploy(own, ["second/guide.js"])
        self.start("Guide", "3")
        self.client.request("DELETE", "/v1/programs/Retired")
        self.deploy(own, ["second/guide.js", "ends.js"], "/v1/ns/other")
        self.start("Guide", "1", "/v1/ns/other")
        self.send("Tally", {"name": "of other", "amount": 7}, "/v1/ns/other")
        for key, well in (("good", True), ("bad", False), ("open", None)):
            self.start("Errand", key, config={"for": ["Zoë", key]})
            if well is not None:
                self.send(f"Errand/{key}", {"type": "end", "well": well, "with": {"because": key}})
        self.client.request("POST", instance("Errand", "good", "/messages?wait=turn"), {"type": "late"})
        for name in ("Fragile", "Shaken", "GivenUp"):
            self.client.request("POST", f"/v1/workers/{name}/messages?wait=turn", {"name": "x", "amount": 5})
        for key in ("counting", "paused", "killed"):
            self.send("Tally", {"name": key, "amount": 1})
        self.client.post(instance("Tally", "paused", "/pause"))
        for amount in (2, 3):
            self.client.post("/v1/workers/Tally/messages", {"name": "paused", "amount": amount})
        self.client.request("DELETE", instance("Tally", "killed", "?wait=turn"))
        for text in ("one", "two"):
            payload = json.dumps({"paper": "Herald", "text": text}).encode()
            until("a subscriber", functools.partial(self.bus.publish, "news.today", payload))
        self.start("Letter", "1", message={"type": "print", "text": "dear all"})
        for size, letter in ((140_000, "é"), (300_000, "x")):
            self.send("Archive", {"text": letter * size + f" {size}"})
        self.repeatable(2, instance("Tally", "counting", "/messages"), {"amount": 10})

    def flows(self) -> None:
        """Uses the features of semantics version 3."""
        own = HERE / "workers"
        self.deploy(own, ["flows.js", "first/card.js"])
        self.client.post("/v1/schedules/Held/pause")
        for card in ("back", "used"):
            self.send("Card", {"card": card, "points": 3})
        self.deploy(own, ["second/card.js"], migrate={})
        self.send("Card", {"card": "used", "points": 1})
        for parcel, status, city in (
            ("1", "paid", "Zürich"),
            ("2", "paid", "Bern"),
            ("3", "packed", "Bern"),
            ("3", "sent", "Bern"),
        ):
            self.send(
                "Parcel", {"parcel": parcel, "status": status, "city": city, "kilos": 1.5, "urgent": parcel == "1"}
            )
        self.send("Parcel/3", {"type": "end"})
        for name, keys in (("TwoAtATime", "1 2 4 3"), ("OneOfAGroup", "{a}/1 {a}/2 {b}/1"), ("OneAWeek", "1 2")):
            for key in keys.split():
                self.start(name, key)
                time.sleep(0.1)  # Keeps the order of arrival across shards.
        self.client.post(instance("OneOfAGroup", "{a}/2", "/messages"), {"type": "go"})
        self.start("QuietLater", "1", message={"text": "first"})
        self.send("QuietLater/1", {"text": "last"})
        self.start("Early", "1", message={"type": "paid", "cents": 250})
        self.start("Film", "1", config={"reel": 1})
        self.start("Checkout", "1", config={"url": self.web.url})
        for key in ("failed", "cancelled"):
            self.start("Tour", key, config={"about": f"tour {key}"})
        self.send("Tour/failed", {"type": "refused"})
        self.client.request("DELETE", instance("Tour", "cancelled", "?undo=true"))
        self.start("Crew", "1", config=["a", "b", "c", "d"])
        self.send("Clerk/b", {"type": "tell", "answer": "B"})
        self.client.post(
            "/v1/workers/Purse/messages?wait=reply",
            {"purse": "ann", "pay": {"cents": 30}},
            {"Idempotency-Key": "reply"},
        )
        self.send("Purse", {"purse": "ann", "pay": {"cents": 5}})
        self.purchase = self.start("Purchase", "1", config={"purse": "ann", "pay": {"cents": 120}})["message"]
        for message in ({}, {"order": {"amount": 2}}):
            self.client.request("POST", "/v1/workers/Slip/messages?wait=turn", message)
        for name in ("Film", "Checkout"):
            until("progress", functools.partial(self.outbox, name, "1"))

    def outbox(self, name: str, key: str) -> Any:
        return self.client.get(instance(name, key, "/outbox"))["messages"]

    def past(self) -> list[Step]:
        """Returns queries of past states, with the release's responses."""
        asks: list[list[Any]] = [
            ["GET", path(to, "/states")]
            for to in ("Purse/ann", "Card/used", "Tour/failed", "Fragile/x", "Slip/default")
        ]
        asks += [
            ["GET", instance("Purse", "ann", "/search?find=first&show=s%3D%3Es.balance%3C0")],
            ["POST", "/v1/moments", {"story": self.purchase}],
        ]
        answers = [
            self.client.get(url) if method == "GET" else self.client.post(url, *body) for method, url, *body in asks
        ]
        return [{"ask": ask, "answer": stable(answer)} for ask, answer in zip(asks, answers)]


def settled(client: Client) -> Any:
    """Returns the contents of a cluster once they have stopped changing."""
    last: Any = None

    def is_same() -> bool:
        nonlocal last
        before, last = last, without_wording_of_views(stable(contents(client)))
        return bool(before == last)

    until("the cluster to settle", is_same, 60)
    return last


def without_wording_of_views(snapshot: Any) -> Any:
    """Omits what a node derives on request: the progress of calls, and the texts of attempts and unresolved steps."""
    for entry in snapshot["instances"].values():
        for part, omitted in (("calls", {"status"}), ("unresolved", {"message"})):
            if part in entry:
                entry[part] = normalized(entry[part], omitted)
        entry["history"] = [
            normalized(event, {"outcome"}) if event["input"] == "attempt" else event for event in entry["history"]
        ]
    return snapshot


def await_second(second: int) -> None:
    """Waits for that second of a minute, on the nodes' clock."""
    time.sleep((second - now().second) % 60)


def start_timers(tree_data: TreeData, file: str) -> str:
    """Starts timers in every shard, and returns the next minute, in which a schedule is due."""
    tree_data.start("Charge", file, config={"for": file})
    until("a request to the bank", lambda: file in tree_data.charges)
    for key in range(1, 7):
        tree_data.start("Soon", f"{key} of {file}")
    tree_data.start("QuietSoon", file, message={"text": "first"})
    tree_data.send(f"QuietSoon/{file}", {"text": "last"})
    return (now() + timedelta(minutes=1)).strftime("%Y-%m-%dT%H:%M:00Z")


def pack(folder: Path, file: Path) -> None:
    """Writes a sparse archive without user names."""
    tar = [
        "tar",
        "--create",
        "--format=gnu",
        "--sparse",
        "--hole-detection=raw",
        "--sort=name",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--mtime=2026-01-01",
        "--directory",
        str(folder),
        ".",
    ]
    with subprocess.Popen(tar, stdout=subprocess.PIPE) as packing, open(file, "wb") as packed:
        subprocess.run(["xz", "-9e", "-c"], stdin=packing.stdout, stdout=packed, check=True)


class DataRecorder:
    def __init__(self, binary: str, folder: Path, scratch: Path) -> None:
        self.binary, self.target, self.scratch = binary, folder, scratch
        self.expected: dict[str, Any] = {"files": {}, "contents": {}}
        self.nodes: list[Node] = []
        # The data contains this address. The check's own server has another, so its rules never allow this one.
        self.web = WebServer(host="127.0.0.2")
        self.secrets = secrets_folder(scratch / "secrets", self.web.address)
        (scratch / "token").write_text(token(0), encoding="utf-8")

    def launch(self, folder: Path, bus: Bus, count: int, shards: int) -> Client:
        """Starts or restarts the nodes of a folder, and returns a client."""
        folder.mkdir(exist_ok=True)
        variables = {**CLOCK, "TROUPE_PUBLIC_URL": PUBLIC_URL}
        names = [f"node-{number + 1}" for number in range(count)]
        self.nodes = [
            Node(self.binary, str(folder / name), CLUSTER, bus.url, name, count, shards, variables, self.secrets)
            for name in names
        ]
        return [node.await_ready() for node in self.nodes][0].client

    def kill(self) -> None:
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.kill()

    def command(self, *words: str, folder: Path | None = None) -> bytes:
        variables = {
            "TROUPE_URL": f"http://127.0.0.1:{self.nodes[0].port}",
            "TROUPE_TOKEN_FILE": str(self.scratch / "token"),
        }
        return subprocess.run(
            [self.binary, *words], cwd=folder, env=variables, check=True, stdout=subprocess.PIPE
        ).stdout

    def add(self, file: str, snapshot: str, found: Probes) -> None:
        instances = self.expected["contents"][snapshot]["instances"].items()
        verified = [
            [entry["name"], entry["key"]]
            for address, entry in instances
            if address.startswith("default ") and "computed" not in entry
        ]
        if file.startswith(("plain", "cluster")):  # Another file has the same histories, and verifies all of them.
            verified = [
                [name, key]
                for name, key in verified
                if name in (*SAMPLES, "Lottery", "Detector", "Mistakes", "Plan", "Voyage", "Wallet", "Tour", "Card")
            ]
        self.expected["files"][file] = {
            "contents": snapshot,
            "secrets": True,
            "lively": LIMITED if is_backup(file) else [],
            "verify": verified + [[name, file] for name in ("InFlight", "Unanswered", "ShortTimers")],
            "probes": [{"about": about, "steps": steps} for about, steps in found.items()],
        }

    def single(self) -> None:
        """Writes one node with trees and async workers: killed while most turns are only in its log, then backed up."""
        bus, folder, killed, backup = Bus(), self.scratch / "single", "node-killed.tar.xz", "plain.backup.xz"
        trees = TreeData(self.launch(folder, bus, 1, SHARDS), bus, self.web)
        heaps = AsyncData(trees)
        trees.first_half()
        heaps.deploy()
        long = heaps.long_histories()
        settled(trees.client)
        self.nodes[0].stop()
        trees.client = self.launch(folder, bus, 1, SHARDS)
        time.sleep(7)  # A store flushes five seconds after a change.
        await_second(52)
        began = time.monotonic()
        for part in (heaps.begin, trees.flows, trees.second_half, heaps.advance):
            part()
        minutes = {killed: start_timers(trees, killed)}
        heaps.interrupt(killed, with_job=True)
        self.kill()
        if (seconds := time.monotonic() - began) > 4.8:
            raise SystemExit(
                f"the last turns took {seconds:.1f} s and may have been flushed; try again on a quieter machine"
            )
        pack_data(folder, self.target / killed)

        trees.client = self.launch(folder, bus, 1, SHARDS)
        snapshot = self.expected["contents"]["one node"] = settled(trees.client)
        readings = {"past states": trees.past(), **heaps.readings()}
        self.record()
        await_second(55)
        minutes[backup] = start_timers(trees, backup)
        heaps.interrupt(backup, with_job=False)
        (self.target / backup).write_bytes(lzma.compress(self.command("backup", "--to", "-")))
        self.kill()
        for file, minute in minutes.items():
            self.add(
                file,
                "one node",
                {
                    **readings,
                    **heaps.probes(snapshot, file),
                    **long,
                    **flow_probes(trees, file),
                    **probes(snapshot, trees.repeats, file, minute),
                    **limit_probes(file),
                    **late_probes(file, minute),
                },
            )

    def cluster(self) -> None:
        """Writes three nodes with async workers, whose heaps a split has flushed: killed at once, then backed up."""
        bus, folder, killed, backup = Bus(), self.scratch / "cluster", "cluster-3.tar.xz", "encrypted.backup.age"
        tree_data = TreeData(self.launch(folder, bus, 3, 2 * SHARDS), bus, self.web)
        heaps = AsyncData(tree_data)
        heaps.deploy()
        heaps.begin()
        tree_data.client.post("/v1/cluster/split", {"groups": 2})
        time.sleep(10)
        heaps.advance()
        snapshot = self.expected["contents"]["three nodes"] = settled(tree_data.client)
        readings = heaps.readings()
        heaps.interrupt(killed, with_job=True)
        self.kill()
        pack_data(folder, self.target / killed)
        groups = [{"until": "/v1/cluster", "answer": {"groups": [{}, {}]}}]
        self.add(killed, "three nodes", {"two groups": groups, **readings, **heaps.probes(snapshot, killed)})

        tree_data.client = self.launch(folder, bus, 3, 2 * SHARDS)
        if fault := difference(snapshot, settled(tree_data.client)):
            raise SystemExit(f"the cluster has changed: {fault}")
        heaps.interrupt(backup, with_job=False)
        (self.target / backup).write_bytes(self.command("backup", "--to", "-", "--recipient", age_recipient()))
        self.kill()
        # Whether an instance migrates or stays, it must continue with the same results.
        migration = {"a migration to the same scripts, compiled again": [{"migrate": SCRIPTS}]}
        self.add(backup, "three nodes", {**readings, **migration, **heaps.probes(snapshot, backup)})

    def record(self) -> None:
        """Records a test with `troupe record`. Its workers use no random values."""
        folder = self.target / "recorded"
        folder.mkdir()
        shutil.copy(HERE / "workers/async/tasks.js", folder)
        self.command(
            "record", "Voyage/failed", "Gathering/1", "Wallet/restarted", "Foreman/1", "--to", "tasks", folder=folder
        )
        self.expected["recorded"] = passed(self.binary, folder)

    def write(self) -> None:
        """Writes `expected.json`, with one line for each instance and each probe."""

        def lines(value: Any, depth: int) -> str:
            if depth == 0 or not value or not isinstance(value, (dict, list)):
                return json.dumps(value, ensure_ascii=False)
            if isinstance(value, list):
                return "[\n" + ",\n".join(lines(item, depth - 1) for item in value) + "\n]"
            parts = (
                f"{json.dumps(name, ensure_ascii=False)}: {lines(item, depth - 1)}" for name, item in value.items()
            )
            return "{\n" + ",\n".join(parts) + "\n}"

        (self.target / "expected.json").write_text(lines(self.expected, 4) + "\n", encoding="utf-8")


def passed(binary: str, folder: Path) -> dict[str, str]:
    results = run_tests(binary, folder)
    if not results or "failed" in results.values():
        raise SystemExit(f"tests in {folder} do not pass: {results}")
    return results


def pack_data(folder: Path, file: Path) -> None:
    """Packs the nodes' data directories, without their log output."""
    with tempfile.TemporaryDirectory() as aside:
        for log in folder.glob("*.log"):
            shutil.move(str(log), aside)
        pack(folder, file)


def state(contents_: Any, address: str) -> Any:
    return contents_["instances"][f"default {address}"]["state"]


def probes(snapshot: Any, repeats: list[Any], file: str, minute: str) -> Probes:
    """Returns the probes that continue the instances after the data is opened."""

    def next_output(to: str, last: Any) -> Step:
        before = [{"message": entry["message"]} for entry in snapshot["instances"][f"default {to}"]["outbox"]]
        return {"until": path(to, "/outbox"), "answer": {"messages": [*before, {"message": last}]}}

    balance = state(snapshot, "Account/a1")[0]["balance"]
    count = state(snapshot, "Tally/counting")[0]
    description = snapshot["instances"]["default Values/default"]["outbox"][-1]["message"]
    letter = next(letter for letter in snapshot["dead letters"] if letter["to"] == "Fragile/x")
    retry = f"/v1/dead-letters/{letter['shard']}/{letter['number']}/retry"
    go = {"type": "go"}
    return {
        "a request is made again": [
            {"ask": details, "answer": {"duplicate": True, "message": message}} for details, message in repeats
        ],
        "an idempotency key is used for another request": [
            {
                "ask": [*repeats[0][0][:2], {"type": "BOOK", "account": "once", "amount": 6}, repeats[0][0][3]],
                "answer": {"code": "E-idempotency-reused"},
            }
        ],
        "a counter continues": [
            {
                "ask": ["POST", instance("Tally", "counting", "/messages?wait=turn"), {"amount": 1}],
                "answer": {"outcome": {"status": "waiting"}},
            },
            then("Tally/counting", state=[count + 1]),
        ],
        "a delay of days waits": [then("Resting/1", status="waiting")],
        "a call is answered": [
            send("Oracle/all", {"type": "tell", "answer": 42}),
            then("Asking/1", status="completed", result=42),
        ],
        "a wait with a timeout": ends("Patient/1", "in time", go),
        "a parallel": ends("Together/1", ["second", "first", "last"], {"type": "last"}),
        "a race": ends("Racing/1", "the message", go),
        "a saga is undone": [
            *ends("Journey/1", {"stays": "no visa"}, {"type": "refused", "why": "no visa"}),
            {
                "until": instance("Journey", "1", "/outbox"),
                "answer": {
                    "messages": [
                        {"message": {"booked": "flight"}},
                        {"message": {"booked": "hotel"}},
                        {"message": {"cancelled": "hotel"}},
                        {"message": {"cancelled": "flight"}},
                    ]
                },
            },
        ],
        "a forEach": ends("EachItem/1", "all", {"type": "next"}, {"type": "next"}),
        "an attempt that is tried again": ends("Trying/1", "at last", {"type": "try", "works": True}),
        "an attempt in backoff": [then("TryingLater/1", status="waiting")],
        "a child ends": ends("Parent/1", {"status": "completed", "result": "Jo went"}, go),
        "a value that is waited for": [send("Mute/default", go), then("Watching/1", status="completed", result=2)],
        "values are unchanged": [
            send("Values/default", {"type": "describe"}),
            next_output("Values/default", description),
        ],
        "half a character": [
            send("Half/default", {"type": "describe"}),
            {
                "until": instance("Half", "default", "/outbox"),
                "answer": {"messages": [{"message": "text of 7, 357760"}]},
            },
        ],
        "a paused instance": [
            {"ask": ["POST", instance("Tally", "paused", "/resume")]},
            then("Tally/paused", state=[6]),
        ],
        "a daemon after a bad message": [
            send("Shaken/x", {"type": "mend"}),
            then("Shaken/x", state=[{"mended": True}]),
        ],
        "a dead letter is sent again": [
            send("Fragile/x", {"type": "mend"}),
            {"ask": ["POST", retry]},
            then("Fragile/x", state=[{"mended": True, "sum": 5}]),
        ],
        "an ended keyed instance": [
            {"ask": ["POST", "/v1/workers/Tally/messages?wait=turn", {"name": "killed", "amount": 9}]},
            then("Tally/killed", status="waiting", state=[9]),
        ],
        "the first version of a program": ends("Guide/1", ["first", "first again"], {"type": "end"}),
        "the second version of a program": ends("Guide/3", ["second"], {"type": "end"}),
        "an undeployed worker": ends("Retired/1", "still here", {"type": "end"}),
        "large messages": [
            send("Archive/default", {"type": "list"}),
            next_output("Archive/default", ["140007: ééééé 140000", "300007: xxxxx 300000"]),
        ],
        "a reader of a reactive function": [
            {"ask": ["POST", "/v1/workers/Account/messages", {"type": "BOOK", "account": "a1", "amount": 2000}]},
            next_output("Desk/ann", {"type": "ABOVE", "exposure": balance + 2000 + 100 + 200}),
        ],
        "a subscription": [
            {"publish": ["news.tomorrow", {"paper": "Herald", "text": "three"}]},
            then("Ear/Herald", state=[["one", "two", "three"]]),
        ],
        "a program on the bus sends": [
            {
                "request": [
                    f"troupe.{CLUSTER}.default.worker.Account.a2",
                    {"type": "BOOK", "account": "a2", "amount": 1},
                ],
                "answer": {"instance": "Account/a2", "duplicate": False},
            },
            then("Account/a2", state=[{"balance": 101}]),
        ],
        "a message that waits for a service": [
            {"serve": [f"troupe.{CLUSTER}.default.service.Printer", {"pages": 1}]},
            then("Letter/1", status="completed", result={"pages": 1}),
        ],
        "timers": [then(f"Soon/{key} of {file}", status="completed", result="fired") for key in range(1, 7)],
        "a schedule": [then(f"EachMinute/{minute}", status="completed", result="ran")],
    }


def flow_probes(tree_data: TreeData, file: str) -> Probes:
    """Returns the probes for `flows.js`, `card.js` and the access rules in `secrets`."""

    def labelled(where: str, *keys: str) -> Step:
        return {"list": f"/v1/workers/Parcel/instances?where={where}", "answer": list(keys)}

    def asks(digit: int | None, method: str, path: str, body: Any = None, **answer: Any) -> Step:
        return {
            "ask": [method, path, body, {"Authorization": None} if digit is None else bearer(token(digit))],
            "answer": answer,
        }

    def undone(key: str, **view: Any) -> list[Step]:
        entry = [
            *({"booked": what} for what in ("flight", "hotel", "car")),
            *({"cancelled": what} for what in ("car", "hotel", "flight")),
        ]
        return [
            send(f"Clerk/tour {key}", {"type": "tell", "answer": {"cancelled": "hotel"}}),
            then(f"Tour/{key}", **view),
            {
                "until": instance("Tour", key, "/outbox"),
                "answer": {"messages": [{"message": message} for message in entry]},
            },
        ]

    go, end = {"type": "go"}, {"type": "end"}
    webhook = next(request for request in tree_data.web.requests if request["path"] == "/")["body"][
        "notify_url"
    ].removeprefix(PUBLIC_URL)
    return {
        "tokens and rights": [
            asks(0, "GET", "/v1/whoami", name="ann", may=["admin"]),
            asks(1, "GET", "/v1/whoami", name="checkout"),
            asks(2, "GET", instance("Parcel", "1"), status="waiting"),
            asks(3, "GET", "/v1/cluster", name=CLUSTER),
            asks(3, "GET", "/v1/ns/other/programs/Guide", name="Guide"),
            asks(3, "GET", instance("Card", "back"), status="waiting"),
            asks(2, "GET", instance("Card", "back"), code="E-not-allowed"),
            asks(3, "DELETE", "/v1/programs/Card", code="E-not-allowed"),
            asks(9, "GET", "/v1/programs", code="E-unknown-client"),
            asks(None, "GET", "/v1/programs", code="E-unknown-client"),
        ],
        "migrated trees": [
            *ends("Card/back", {"by": "second", "cents": 300}, end),
            *ends("Card/used", {"by": "second", "cents": 400}, end),
        ],
        "labels": [
            labelled("status=paid", "1", "2"),
            labelled("city=Z%C3%BCrich", "1"),
            labelled("city=Bern%26status=sent", "3"),
            labelled("urgent=true", "1"),
            labelled("kilos=1.5", "1", "2", "3"),
            labelled("status=packed"),
            send("Parcel/2", {"status": "sent"}),
            then("Parcel/2", labels={"status": "sent"}),
            labelled("status=paid", "1"),
            labelled("status=sent", "2", "3"),
        ],
        "a query": [{"ask": ["GET", "/v1/workers/Parcel/1/query/heavier?args=%5B1%5D"], "answer": {"value": True}}],
        "a limit of starts": [
            *ends("OneAWeek/1", "began", go),
            {"ask": ["POST", "/v1/workers/OneAWeek/instances", {"key": "3"}]},
        ],
        "a message that came early": ends("Early/1", 250, {"type": "place"}),
        "a service that works for days": [
            {"request": [tree_data.film, {"minutes": 90}], "answer": {"wanted": True}},
            *ends("Film/1", {"minutes": 90}),
        ],
        "a webhook": [
            {"ask": ["POST", webhook, {"paid": True}, {"Authorization": None}]},
            *ends("Checkout/1", {"paid": True}),
            asks(None, "POST", webhook, {"paid": False}, code="E-late-answer"),
        ],
        "a saga that undoes after a failure": undone("failed", status="failed", error={"code": "E0305"}),
        "a saga that undoes after a cancellation": undone("cancelled", status="cancelled"),
        "children that are waited for": [
            *(send(f"Clerk/{task}", {"type": "tell", "answer": task.upper()}) for task in "cad"),
            *ends("Crew/1", ["A", "B", "C", "D"]),
        ],
        "a reply is requested again": [
            {
                "ask": [
                    "POST",
                    "/v1/workers/Purse/messages?wait=reply",
                    {"purse": "ann", "pay": {"cents": 30}},
                    {"Idempotency-Key": "reply"},
                ],
                "answer": {"left": 70},
            }
        ],
        "a request is retried with the same key": [
            {"echo": f"{SERVICES}.Bank"},
            *ends(f"Charge/{file}", {"request": {"for": file}, "key": tree_data.charges[file]}),
        ],
    }


# A restored cluster may exceed a concurrency limit, so queued runs may start at once.
LIMITED = ["TwoAtATime", "OneOfAGroup"]


def is_backup(file: str) -> bool:
    return ".backup" in file


def limit_probes(file: str) -> Probes:
    go = {"type": "go"}
    in_order = [
        {"ask": ["POST", "/v1/workers/TwoAtATime/instances?wait=turn", {"key": "5"}]},
        *ends("TwoAtATime/1", "began", go),
        then("TwoAtATime/4", state=["began"]),
        then("TwoAtATime/3", state=[]),
        *ends("TwoAtATime/2", "began", go),
        then("TwoAtATime/3", state=["began"]),
        then("TwoAtATime/5", state=[]),
    ]
    none_is_lost = [
        *(send(f"TwoAtATime/{key}", go) for key in "1234"),
        *(then(f"TwoAtATime/{key}", result="began") for key in "1234"),
    ]
    return {
        "runs that wait for a permit": none_is_lost if is_backup(file) else in_order,
        "a run that waits in its group, with a message": [
            *ends("OneOfAGroup/{a}/1", "began", go),
            *ends("OneOfAGroup/{a}/2", "began"),
        ],
    }


def late_probes(file: str, minute: str) -> Probes:
    """Returns the probes that run after the timers have fired and the next minute has begun."""
    return {
        "a debounce": [*ends(f"QuietSoon/{file}", "last"), then("QuietLater/1", status="waiting")],
        "runs beyond a limit of starts wait still": [
            then(f"OneAWeek/{key}", status="waiting", state=[]) for key in "23"
        ],
        "a paused schedule": [
            then(f"Held/{minute}", code="E-unknown-instance"),
            {
                "ask": ["GET", "/v1/schedules"],
                "answer": {
                    "schedules": [
                        {"name": name, "paused": name == "Held"} for name in ("EachMinute", "EachYear", "Held")
                    ]
                },
            },
            {"ask": ["POST", "/v1/schedules/Held/resume"], "answer": {"paused": False}},
        ],
    }


VARIABLES = """\
# Besides the variables for the flags of `troupe node` below, there are TROUPE_URL, TROUPE_NAMESPACE,
# TROUPE_TOKEN_FILE, TROUPE_AUTHORITY, TROUPE_CONFIG, TROUPE_LOG, NO_COLOR, SSL_CERT_FILE.
"""

EVERY_SETTING = {
    "cluster": "shop",
    "name": "node-1",
    "bus": "nats://bus.example:4222",
    "direct": "127.0.0.1:7071",
    "direct-advertise": "node-1.example:7071",
    "direct-certificate": "node.pem",
    "direct-key": "key.pem",
    "direct-authority": "authority.pem",
    "data": "data-1",
    "http": "127.0.0.1:7072",
    "expect": "3",
    "shards": "4",
    "otlp": "http://traces.example:4317",
    "http-allow": "api.example.com,*.example.com:8443",
    "log-format": "json",
    "http-hosts": "troupe.example",
    "open": "true",
    "secrets": "secrets-1",
    "round-trip-ms": "80",
    "public-url": PUBLIC_URL,
    "zone": "north",
    "replace-member": "true",
    "groups": "2",
    "split-after": "never",
    "console": "false",
    "trace-url": "https://traces.example/{trace}",
    "backup-to": "s3://backups/shop",
    "backup-schedule": "0 3 * * *",
    "backup-keep": "7",
    "backup-recipients": age_recipient(),
}

# Commands and requests that no earlier surface has, in this order. They run in a namespace of their own.
COMMANDS = [
    ["deploy", "async/commands.js"],
    ["call", "Till/one", "add", "250", "plain text"],
    ["call", "Till/one", "add", "-1"],
    ["send", "Till/one", "add", "50", "--wait", "turn"],
    ["get", "Till/one"],
    ["get", "Till/one", "--query", "euros"],
    *(["start", "Job", "--key", key, "--config", f'"{key}"', "--wait", "turn"] for key in ("done", "fail", "wait")),
    ["start", "Job", "--key", "done", "--attach"],
    ["send", "Job/wait", '{ "type": "early" }', "--wait", "turn"],
    ["mailbox", "Job/wait"],
    ["runs", "Job/done"],
    ["history", "Job/fail"],
    ["problems", "Job"],
    ["versions", "Job"],
    ["list", "Job", "--order", "newest", "--key-prefix", "d"],
    ["list", "Job", "--code", "E0301"],
    ["batch", "pause", "--worker", "Job", "--status", "waiting"],
    ["jobs"],
    ["resume", "Job/wait"],
    ["migrate", "Till"],
    ["start", "Caller", "--key", "stuck", "--config", '{ "service": "Absent" }', "--wait", "turn"],
    ["calls", "answer", "Caller/stuck", "5"],
    ["result", "Caller/stuck", "--wait"],
    ["erase", "Job/fail"],
    ["quota", "set", "--instances", "100"],
    ["quota", "clear"],
    ["kill", "--all", "Till"],
]
BASE = "/v1/ns/async"
REQUESTS: list[list[Any]] = [
    ["GET", f"{BASE}/workers/Job/instances/done/result"],
    ["GET", f"{BASE}/workers/Job/instances/wait/result"],
    ["POST", f"{BASE}/workers/Job/instances?if_exists=attach", {"key": "wait"}],
    ["POST", "/v1/cluster/split", {"dry_run": True}],
]
REJECTED_REQUESTS: list[list[Any]] = [
    ["POST", f"{BASE}/workers/Till/instances/two/messages?wait=reply", {"type": "add", "args": [-1]}],
    ["POST", f"{BASE}/workers/Job/instances", {"key": "wait"}],
    ["POST", f"{BASE}/workers/Job/instances/wait/erase"],
    ["GET", f"{BASE}/workers/Job/instances/fail/result"],
    ["POST", "/v1/webhooks/unknown", {}],
]


def all_help(binary: str, words: Sequence[str] = ()) -> list[str]:
    """Returns the help pages of a command and its subcommands. `debug` lists the commands of its prompt instead."""
    text = troupe(binary, *words, "--help")[1]
    pages = [f"$ troupe {' '.join([*words, '--help'])}\n{text}"]
    commands = re.search(r"^Commands:\n((?: .*\n)+)", text, re.MULTILINE)
    for name in re.findall(r"^  ([a-z][\w-]*)", commands[1], re.MULTILINE) if commands and words != ["debug"] else []:
        if name != "help":
            pages += all_help(binary, [*words, name])
    return pages


def masked(value: Any) -> Any:
    """Drops ids, times and locations, which differ between runs, and descriptive text."""
    changing = {
        "shard",
        "run",
        "at_ms",
        "column",
        "commands",
        "last",
        "last_status",
        "turns_per_second",
        "migrated",
        "moved",
        "unserved",
    }
    changing |= set(re.findall(r'"(\w+_ms)":', json.dumps(value)))
    return without_ids(normalized(stable(value), changing | {"lints", "diagnostics", "notes", "listening", "states"}))


def public_types(text: str, source: Path) -> list[str]:
    """Returns the globals, and the types of `Troupe` that an earlier release, the manual or an example names."""
    text = re.sub(r"^declare namespace Troupe\.Web \{.*?^\}", "", text, flags=re.MULTILINE | re.DOTALL)
    used = " ".join(
        path.read_text(encoding="utf-8") for path in [*source.glob("docs/*.md"), *source.glob("examples/*/*.ts")]
    )
    used += " ".join(re.findall(r"^import .*", text, re.MULTILINE))
    public = {*re.findall(r"Troupe\.\w+", used), *declared((SURFACES[1] / "troupe.d.ts").read_text(encoding="utf-8"))}
    return sorted(name for name in declared(text) if "." not in name or ".".join(name.split(".")[:2]) in public)


def make_surface(binary: str, source: Path, surface: Path) -> None:
    def write(name: str, text: str) -> None:
        (surface / name).parent.mkdir(parents=True, exist_ok=True)
        (surface / name).write_text(text, encoding="utf-8")

    write("help.txt", "\n".join(all_help(binary)))
    write("types.txt", "".join(f"{name}\n" for name in public_types(troupe(binary, "types")[1], source)))
    write("troupe-testing.d.ts", troupe(binary, "types", "--testing")[1])
    write("defaults.toml", troupe(binary, "node", "--name", "node-1", "--print-config")[1])
    variables = {f"TROUPE_{name.upper().replace('-', '_')}": value for name, value in EVERY_SETTING.items()}
    write(
        "settings.toml",
        troupe(binary, "node", "--print-config", environment=variables)[1] + "\n[limits]\nturn_sends = 20000\n",
    )
    write("variables.txt", VARIABLES + "".join(f"{name}={value}\n" for name, value in variables.items()))
    codes = sorted(page.stem for page in (source / "docs/errors").glob("E*.md"))
    program = Path(binary).read_bytes()
    hidden = [code for code in codes if code.encode() not in program]
    remark = ["", "# These have a page but do not occur as text in the binary, so they are not checked.", *hidden]
    write("errors.txt", "\n".join([*(code for code in codes if code not in hidden), *remark]) + "\n")
    write("sdk.txt", "".join(f"{name}\n" for name in sorted(sdk_names(source / "sdk"))))
    shutil.copy(source / "deploy/helm/troupe/values.schema.json", surface)
    copy_scripts(binary, source, surface, write)
    with tempfile.TemporaryDirectory() as folder:
        bus = Bus()
        node = Node(binary, f"{folder}/node-1", CLUSTER, bus.url, shards=SHARDS)
        try:
            client = node.await_ready().client
            write("openapi.json", json.dumps(client.get("/openapi.json"), ensure_ascii=False, indent=1) + "\n")
            entry = []
            for command in COMMANDS:
                words = [
                    *command,
                    "--namespace",
                    "async",
                    *([] if command[0] in ("result", "call") else ["--output", "json"]),
                ]
                code, output = run_client_command(binary, f"http://127.0.0.1:{node.port}", words)
                entry.append({"command": words, "code": code, "output": masked(output)})
            for details in REQUESTS:
                status, answer = client.request(*details)
                entry.append({"ask": details, "status": status, "answer": masked(answer)})
            for details in REJECTED_REQUESTS:
                status, answer = client.request(*details)
                entry.append({"ask": details, "status": status, "code": answer["code"]})
            metrics = client.get("/metrics").splitlines()
            write("metrics.txt", "".join(f"{line[7:]}\n" for line in metrics if line.startswith("# TYPE ")))
            lines = (json.dumps(step, ensure_ascii=False) for step in entry)
            write("commands.json", "[\n" + ",\n".join(lines) + "\n]\n")
        finally:
            node.kill()
            bus.close()


# Language cases that depend on limits or on what is refused, both of which may change.
OMITTED = {"too many waits", "too much state", "invalid arguments", "deep recursion is suspended"}
# Earlier surfaces cover command trees.
IS_STANDARD = re.compile(r"\b(async|class|node_modules)\b")


def copy_scripts(binary: str, source: Path, surface: Path, write: Callable[[str, str], None]) -> None:
    """Copies the examples, the manual's scripts and the language cases that no earlier surface covers."""
    examples = source / "examples"
    for file in sorted([*examples.glob("async/*.ts"), *examples.glob("shop/*.ts")]):
        write(f"examples/{file.relative_to(examples)}", file.read_text(encoding="utf-8"))
    write("tests.json", json.dumps({"examples": passed(binary, surface / "examples")}, indent=1) + "\n")
    for page in [source / "README.md", *sorted((source / "docs").glob("*.md"))]:
        blocks = re.findall(r"^```(js|ts)\n(.*?)^```$", page.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
        for number, (ending, text) in enumerate(blocks, 1):
            name = f"{page.stem.lower()}-{number}.{ending}"
            write(f"documentation/{name}", text)
            if not IS_STANDARD.search(text) or troupe(binary, "check", name, folder=surface / "documentation")[0]:
                (surface / "documentation" / name).unlink()
    earlier = [inputs_of(case) for other in SURFACES if other != surface for _, case in language(other)]
    for page in sorted((source / "tests/lang").glob("*.md")):
        kept_cases = []
        for case in cases(page.read_text(encoding="utf-8")):
            if (
                inputs_of(case) in earlier
                or case["title"] in OMITTED
                or not IS_STANDARD.search(case["script"][1] + " ".join(case["files"]))
            ):
                continue
            now, before = run_case(binary, case)
            if before and not difference(before, now):
                kept_cases.append(as_text(case))
        if kept_cases:
            write(f"language/{page.name}", "\n".join(kept_cases))


def inputs_of(case: Any) -> list[Any]:
    return [case[part] for part in ("script", "files", "messages", "run")]


def as_text(case: Any) -> str:
    ending, script = case["script"]
    blocks = [(ending, script), *((f"js {path}", text) for path, text in case["files"].items())]
    blocks += [(kind, case[kind]) for kind in ("messages", "run", "output") if case[kind]]
    return f"## {case['title']}\n\n" + "\n".join(f"```{kind}\n{text}```\n" for kind, text in blocks)


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--troupe", required=True, type=Path)
    arguments.add_argument("--source", required=True, type=Path)
    what = arguments.add_mutually_exclusive_group(required=True)
    what.add_argument("--format", metavar="NAME", help="such as 5-semantics-3")
    what.add_argument("--surface", metavar="NAME", help="the commit")
    given = arguments.parse_args()
    binary = str(given.troupe.resolve())
    target = HERE / (f"format-{given.format}" if given.format else f"surface-{given.surface}")
    if target.exists():
        arguments.error(f"{target.name} already exists; released data is never regenerated")
    target.mkdir()
    if given.surface:
        make_surface(binary, given.source, target)
        return
    with tempfile.TemporaryDirectory() as scratch:
        recorder = DataRecorder(binary, target, Path(scratch))
        try:
            recorder.single()
            recorder.cluster()
        finally:
            recorder.kill()
    recorder.write()


if __name__ == "__main__":
    main()
