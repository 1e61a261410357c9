"""The part of the data that uses semantics version 4: async workers, classes, jobs, indexes and streams."""

from __future__ import annotations

import functools
import json
from typing import TYPE_CHECKING, Any

from check import CLUSTER, WEB_URL, async_scripts
from compare import HERE, normalized
from hosts import DAY_MS, Host
from keys import webhook_request
from nodes import Client, read_headers, until
from probe_steps import Probes, Step, ends, method, output, path, replies, send, then

if TYPE_CHECKING:
    from make import TreeData

SERVICES = f"troupe.{CLUSTER}.default.service"
SCRIPTS = ["heaps.js", "tasks.js"]
# What the samples return in Node.js.
SAMPLES = json.loads((HERE / "workers/async/samples.json").read_text(encoding="utf-8"))
CATALOG_ITEMS = 400
DOOMED = 8


class AsyncData:
    """Suspends the workers of `workers/async`, and builds the probes that continue them."""

    def __init__(self, tree_data: TreeData) -> None:
        self.tree_data, self.web = tree_data, tree_data.web
        self.send, self.start = tree_data.send, tree_data.start
        self.keys: dict[str, str] = {}
        self.requests: dict[str, str] = {}
        self.jobs: dict[str, str] = {}
        self.repeats: list[Step] = []
        self.earlier_run: str | None = None
        tree_data.bus.serve(f"{SERVICES}.Keys", lambda _, headers: {"key": headers["Idempotency-Key"]})
        tree_data.bus.subscribe(f"{SERVICES}.Silent", self.note_key)

    @property
    def client(self) -> Client:
        return self.tree_data.client

    def note_key(self, _: Any, __: Any, headers: bytes, payload: bytes) -> None:
        self.keys[json.loads(payload)["from"]] = read_headers(headers)["Idempotency-Key"]

    def job(self, name: str, kind: str, **request: Any) -> None:
        self.jobs[name] = route = f"/v1/{kind}/{self.client.post(f'/v1/{kind}', request)['id']}"
        until(f"the job {name}", lambda: self.client.get(route)["status"] == "completed")

    def sent(self, to: str) -> Any:
        return until(f"output of {to}", lambda: self.client.get(path(to, "/outbox"))["messages"])

    def deploy(self) -> None:
        self.client.post("/v1/programs", async_scripts([*SCRIPTS, "first/plans.js"]))

    def long_histories(self) -> Probes:
        """Starts the workers that are expensive to check, and returns their probes."""
        for name in ("Ticker", "Hub", "Fan"):
            self.start(name, "1")
        until("a long history", lambda: self.client.get(path("Ticker/1"))["state"] == [{"ticks": 260}])
        return {
            "many open calls": [*ends("Hub/1", "Fan/1", "go"), *ends("Fan/1", list(range(0, 132, 2)))],
            "a heap in history": [
                {
                    "ask": ["GET", path("Ticker/1", "/states?at=259")],
                    "answer": {"steps": [{"state": [{"ticks": 258}]}]},
                },
                *ends("Ticker/1", 260, "go"),
            ],
        }

    def begin(self) -> None:
        for name in (
            "Doubting",
            *SAMPLES,
            "Lottery",
            "Detector",
            "Mistakes",
            "Gathering",
            "Contest",
            "Foreman",
            "Observer",
            "LongTimers",
            "Attempting",
            "Polling",
            "Plan",
            "Outdated",
        ):
            self.start(name, "1")
        for name, keys in (("Voyage", "open failed cancelled"), ("Chore", "done fail wait erased")):
            for key in keys.split():
                self.start(name, key, config=key)
        for name, key in (("Fetched", "1"), ("Fetching", "answered"), ("Fetching", "aborted")):
            self.start(name, key, config=self.web.url)
        for key, cents in (("ann", 70), ("bo", 500), ("paused", 1), ("restarted", 2), ("selected", 3)):
            self.send(f"Wallet/{key}", method("deposit", cents))
        self.send("Catalog/1", method("fill", CATALOG_ITEMS))
        self.send("Member/1", method("pay", 2))
        self.send("Plan/1", "a")

    def advance(self) -> None:
        client = self.client
        for name in (*SAMPLES, "Lottery", "Detector", "Mistakes"):
            self.send(f"{name}/1", 8)
        for message in ("first", "late", "kept", "second"):
            self.send("Gathering/1", message)
        self.send("Voyage/failed", "go")
        client.request("DELETE", path("Voyage/cancelled", "?undo=true"))
        for body in ({"add": {"n": 1}}, {}):
            client.request("POST", path("Gauge/default", "/messages?wait=turn"), body)
        for number in (3, 200, CATALOG_ITEMS):
            self.send("Catalog/1", method("put", number, number + 1000))
        client.request("POST", path("Wallet/ann", "/messages?wait=reply"), method("deposit", -1))
        for name, cents in (("depositLater", 20), ("deposit", 10)):
            self.requests[name] = client.post(
                path("Wallet/ann", "/messages"), method(name, cents), {"Troupe-Expect-Reply": "true"}
            )["message"]
        self.operate()
        self.serve()
        for to in ("Doubting/1", "Fetched/1"):
            self.sent(to)
        for to in ("Fetching/answered", "Fetching/aborted"):
            until("a backoff", functools.partial(self.is_backing_off, to))

    def is_backing_off(self, to: str) -> bool:
        return bool(self.client.get(path(to))["calls"][0]["status"] == "backing-off")

    def operate(self) -> None:
        """Runs migrations, batches, and requests that must take effect only once."""
        client = self.client
        client.post("/v1/programs", async_scripts(["second/plans.js"]))
        for name in ("Plan", "Member", "Outdated"):
            self.job(name, "migrations", worker=name)
        self.send("Plan/1", "b")
        self.job("pause", "batches", action="pause", instances=["Wallet/paused"])
        self.job("selection", "batches", action="kill", filter={"worker": "Wallet", "key_prefix": "sel"}, dry_run=True)
        client.post(path("Wallet/paused", "/messages"), method("deposit", 5))
        client.post(path("Wallet/restarted", "/restart"))
        client.post(path("Chore/erased", "/erase"))
        client.post("/v1/ns/other/quota", {"instances": 1000})
        self.earlier_run = client.get(path("Chore/done"))["run"]
        start: list[Any] = [
            "POST",
            "/v1/workers/Chore/instances?wait=turn",
            {"key": "done", "config": "again"},
            {"Idempotency-Key": "start"},
        ]
        for request in (start, webhook_request("delivery-1", {"cents": 4})):
            self.repeats.append(
                {"ask": request, "answer": {"duplicate": True, "message": client.post(*request[1:])["message"]}}
            )

    def serve(self) -> None:
        with Host(self.client, "Model") as host:
            for key in ("streamed", "deferred"):
                self.start("Chat", key, config=key)
                self.requests[key] = host.receive(type="request", body=key)["id"]
            host.acknowledged(self.chunks(0, "a", "b"))
            for key in ("streamed", "deferred"):
                host.acknowledged({"type": "defer", "id": self.requests[key], "for_ms": 2 * DAY_MS})

    def chunks(self, offset: int, *chunks: str) -> dict[str, Any]:
        return {"type": "chunks", "id": self.requests["streamed"], "stream": 5, "offset": offset, "chunks": chunks}

    def interrupt(self, file: str, with_job: bool) -> None:
        """Starts the work that is in progress when the nodes are killed or the backup is taken."""
        before = len(self.web.requests)
        self.start("InFlight", file, config=file)
        self.start("Unanswered", file, config=self.web.url)
        for key in range(DOOMED if with_job else 0):
            self.start("Doomed", str(key))
        until("requests in flight", lambda: file in self.keys and len(self.web.requests) > before)
        self.start("ShortTimers", file)
        if with_job:
            self.requests[file] = self.client.post("/v1/batches", {"action": "cancel", "filter": {"worker": "Doomed"}})[
                "id"
            ]

    def readings(self) -> Probes:
        """Returns read-only probes, with the release's responses."""

        def read(*routes: str) -> list[Step]:
            return [{"ask": ["GET", route], "answer": stable(self.client.get(route))} for route in routes]

        return {
            "finished jobs": read(*self.jobs.values()),
            "indexes": read(
                "/v1/workers/Wallet/instances?order=newest",
                "/v1/workers/Wallet/instances?order=oldest&where=rich=false",
                "/v1/instances?order=newest&status=paused",
                "/v1/workers/Chore/instances?code=E0301",
                "/v1/problems?worker=Chore",
                "/v1/dead-letters/counts?to=Gauge",
            ),
            "activity": read("/v1/activity?worker=Chore&from_ms=4102444800000"),
            "versions, runs and mailboxes": read(
                "/v1/programs/Outdated/versions", path("Chore/done", "/runs"), path("Gathering/1", "/mailbox")
            ),
            "past states of heaps": read(
                *(path(to, "/states") for to in ("Lottery/1", "Member/1", "Wallet/restarted"))
            ),
            "a quota": [{"ask": ["GET", "/v1/ns/other/quota"], "answer": {"limits": {"instances": 1000}}}],
            "an erased instance": [then("Chore/erased", code="E-unknown-instance")],
        }

    def probes(self, snapshot: Any, file: str) -> Probes:
        def stored(to: str) -> Any:
            return snapshot["instances"][f"default {to}"]

        def first_output(to: str) -> Any:
            return stored(to)["outbox"][0]["message"]

        def attaches(key: str) -> Step:
            request = ["POST", "/v1/workers/Chore/instances?if_exists=attach", {"key": key, "config": "another"}]
            return {"ask": request, "answer": {"created": False, "run": stored(f"Chore/{key}")["run"]}}

        def rich(*keys: str) -> Step:
            return {"list": "/v1/workers/Wallet/instances?order=newest&where=rich=true", "answer": list(keys)}

        parts = ["flight", "hotel", "car"]
        undone = [*(f"book {part}" for part in parts), *(f"undo {part}" for part in reversed(parts)), "finally"]
        call = stored("Fetching/answered")["calls"][0]["id"]
        items = CATALOG_ITEMS + 2
        found: Probes = {
            "the services return": [{"echo": f"{SERVICES}.{name}"} for name in ("Keys", "Silent")],
            **{
                f"the samples of {name}": ends(f"{name}/1", results, 200_000, "go") for name, results in SAMPLES.items()
            },
            "random values of the past": ends("Lottery/1", {**first_output("Lottery/1"), "distinct": True}, "go"),
            "globals that a package detected and installed": ends(
                "Detector/1", {**first_output("Detector/1"), "installed": ["polyfill", 2]}, "go"
            ),
            "errors of the engine": ends(
                "Mistakes/1", [*["TypeError"] * 3, "SyntaxError", "RangeError", "TypeError"], "go"
            ),
            "async sagas": [
                send("Latch/sagas", method("open")),
                *ends("Voyage/open", "no visa for open", "go"),
                *ends("Voyage/failed", "no visa for failed"),
                then("Voyage/cancelled", status="cancelled"),
                *(output(f"Voyage/{key}", *undone) for key in ("open", "failed", "cancelled")),
            ],
            "Promise.all and Promise.race": ends("Gathering/1", [["second", "go"], "late", "kept"], "go"),
            "race": ends("Contest/1", ["go", ["a", "b"]], "go"),
            "forEach with children": [send("Latch/children", method("open")), *ends("Foreman/1", [10, 20, 30, 40])],
            "waitForValue": [send("Gauge/default", {"add": {"n": 4}}), *ends("Observer/1", {"n": 6})],
            "distant timers": ends("LongTimers/1", [], "go"),
            "attempt keeps its idempotency key": ends("Attempting/1", {"tries": 2, "keys": 1}, "go"),
            "new steps get new keys, and named steps keep theirs": ends("Polling/1", {"polls": 4, "named": 1}, "go"),
            "a call with an unknown outcome keeps its key": ends("Doubting/1", {"key": self.keys["Doubting"]}, "go"),
            "an unread response": ends(
                "Fetched/1",
                [[201, "application/json", route, {"cents": 5}] for route in ("/first", "/second")],
                WEB_URL,
            ),
            "an open fetch is answered": [
                {
                    "ask": [
                        "POST",
                        path("Fetching/answered", f"/calls/{call}/answer"),
                        {"status": 200, "body": '{"paid":true}'},
                    ]
                },
                *ends("Fetching/answered", [200, {"paid": True}]),
            ],
            "an open fetch is aborted": ends("Fetching/aborted", {"reason": "enough"}, "enough"),
            "a stream of chunks": [
                {
                    "frames": [
                        "Model",
                        [
                            self.chunks(0, "a", "b"),
                            self.chunks(2, "c"),
                            {"type": "answer", "id": self.requests["streamed"], "stream": 5, "value": "abc"},
                        ],
                    ],
                    "answer": [{"wanted": True}] * 3,
                },
                *ends("Chat/streamed", "abc"),
                {
                    "events": [path("Chat/streamed", f"/outbox?run={stored('Chat/streamed')['run']}")],
                    "answer": [
                        ["message", {"message": ["a", "b"]}],
                        ["message", {"message": ["c"]}],
                        ["end", {"result": "abc"}],
                    ],
                },
            ],
            "a deferred reply": [
                {"ask": ["POST", f"/v1/services/Model/requests/{self.requests['deferred']}/answer", "later"]},
                *ends("Chat/deferred", "later"),
            ],
            "a suspended handler and the one behind it": [
                rich("bo"),
                send("Latch/wallet", method("open")),
                then("Wallet/ann", state=[{"cents": 100}]),
                rich("ann", "bo"),
                *(
                    {"ask": ["GET", f"/v1/messages/{self.requests[name]}?wait=reply"], "answer": {"reply": cents}}
                    for name, cents in (("depositLater", 90), ("deposit", 100))
                ),
                {"ask": ["GET", "/v1/workers/Wallet/ann/query/entries"], "answer": {"value": [70, 20, 10]}},
            ],
            "a paused class": [
                {"ask": ["POST", path("Wallet/paused", "/resume")]},
                then("Wallet/paused", state=[{"cents": 6}]),
            ],
            "a restart inherits a stored object": [
                {"ask": ["POST", path("Wallet/restarted", "/restart"), None, {"Idempotency-Key": "restart"}]},
                replies("Wallet/restarted", method("deposit", 1), 3),
                {"ask": ["GET", "/v1/workers/Wallet/restarted/query/entries"], "answer": {"value": [2, 1]}},
            ],
            "a segmented instance": [
                send("Catalog/1", method("put", items - 1, items - 1)),
                replies(
                    "Catalog/1", method("totals"), {"items": items, "whole": items, "prices": sum(range(items)) + 3000}
                ),
            ],
            "migrated instances": [
                *ends("Plan/1", "second: a+b+c, 2 since", "c", "go"),
                output("Plan/1", "second undo"),
                replies("Member/1", method("pay", 1), [300, 2]),
            ],
            "an instance on an earlier program": ends("Outdated/1", ["first", "go"], "go"),
            "starts and webhooks take effect once": [
                *self.repeats,
                *map(attaches, ("done", "fail", "wait")),
                *ends("Chore/done", "again"),
                *ends("Chore/wait", "wait", "go"),
                {"ask": webhook_request("delivery-2", {"cents": 1})},
                then("Wallet/hooked", state=[{"cents": 5}]),
            ],
            "the result of an earlier run": [
                {"ask": ["GET", path("Chore/done", f"/result?run={self.earlier_run}")], "answer": {"result": "done"}}
            ],
            "the selection of a dry run": [
                {
                    "ask": [
                        "POST",
                        "/v1/batches",
                        {"action": "kill", "selection": self.jobs["selection"].rpartition("/")[2]},
                    ]
                },
                then("Wallet/selected", status="killed"),
            ],
            "a call in flight keeps its key": ends(f"InFlight/{file}", {"key": self.keys[file]}),
            "a fetch in flight": ends(f"Unanswered/{file}", ["TypeError", "E-http-not-allowed"]),
            "async timers": ends(f"ShortTimers/{file}", [["timeout", "interval", "sleep", "otherwise"], True]),
        }
        if file in self.requests:
            found["an interrupted job"] = [
                {
                    "until": f"/v1/batches/{self.requests[file]}",
                    "answer": {"status": "completed", "succeeded": DOOMED, "failed": 0},
                },
                *(then(f"Doomed/{key}", status="cancelled") for key in range(DOOMED)),
            ]
        return found


def stable(value: Any) -> Any:
    """Omits sizes, descriptive text, and details that depend on the time of the request."""
    return normalized(
        value, {"size", "stacks", "waits_at", "note", "why", "remedy", "deadlock", "trace", "next_retry_ms"}
    )
