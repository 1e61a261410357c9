#!/usr/bin/env python3
"""Checks that a binary is compatible with every released version in this directory.

  check.py --troupe BINARY                 everything
  check.py --troupe BINARY --only data     opens and compares the data of each release, and continues its instances
  check.py --troupe BINARY --only surface  commands, routes, settings, types, error codes and scripts

Prints the known changes between releases (`changed.json`), one line for each failure, and the totals.
Exit code: 0 if all checks pass, 1 if not, 2 for invalid usage. Needs Python 3.9 or later and `openssl`.
"""

from __future__ import annotations

import argparse
import functools
import json
import lzma
import re
import shutil
import ssl
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from compare import HERE, abbreviated, difference, with_numbered_keys, without_ids
from hosts import Host, socket_faults
from interfaces import (
    chart_values,
    declared,
    help_pages,
    operation_faults,
    operations,
    option_faults,
    options,
    sdk_names,
)
from keys import age_identity, bearer, issued_token, make_certificates, secrets_folder, token
from nodes import TIMEOUT, Bus, Client, Node, Subscriber, WebServer, instance, read_headers, until, written_headers

CLUSTER = "released"
# Oldest first.
SURFACES = [HERE / "surface", HERE / "surface-5399c47e", HERE / "surface-cbd9366c"]
CHANGED = json.loads((HERE / "changed.json").read_text(encoding="utf-8"))

# Probed but not compared: workers that advance by themselves, and `Half`, which the first release cannot display.
ADVANCING = {"Soon", "EachMinute", "QuietSoon", "Charge", "Half", "ShortTimers", "InFlight", "Unanswered", "Doomed"}
# In probes, this stands for the URL of the check's own web server.
WEB_URL = "(web server)/"
# Limits how many clusters start and are read at once. Probes mostly wait, so they are not limited.
OPENING = threading.Semaphore(4)


class Checks:
    """Counts results and prints failures."""

    def __init__(self, corrected: Iterable[str] = ()) -> None:
        self.lock = threading.Lock()
        self.corrected = set(corrected)
        self.passed = 0
        self.failed = 0

    def note(self, what: str, fault: object) -> None:
        """Counts a check. It has failed if `fault` is true."""
        with self.lock:
            if not fault:
                self.passed += 1
                return
            if f"{what}: {fault}" in self.corrected:
                print(f"corrected: {what}: {fault}", flush=True)
                return
            self.failed += 1
            print(f"{what}: {fault}", flush=True)


# Data


def contents(client: Client) -> dict[str, Any]:
    """Returns the workers, dead letters and instances of a cluster."""
    instances = {}
    for namespace, base in (("default", "/v1"), ("other", "/v1/ns/other")):
        cursor: str | None = ""
        while cursor is not None:
            page = client.get(f"{base}/instances?limit=1000{cursor}")
            for listed in page["instances"]:
                if listed["name"] not in ADVANCING:
                    path = base + instance(listed["name"], listed["key"])[3:]
                    instances[f"{namespace} {listed['name']}/{listed['key']}"] = one_instance(client, path, listed)
            cursor = f"&cursor={page['next']}" if page.get("next") else None
    letters = client.get("/v1/dead-letters?limit=1000")["dead_letters"]
    return {"workers": client.get("/v1/programs")["workers"], "dead letters": letters, "instances": instances}


def one_instance(client: Client, path: str, listed: Any) -> dict[str, Any]:
    """Merges an instance's list entry, view, history and outbox."""
    entry: dict[str, Any] = {**client.get(path), **listed}
    entry["history"] = client.get(f"{path}/history?limit=1000")["events"]
    for event in entry["history"]:
        if event["run"] == entry["run"]:
            del event["run"]
    # A restored cluster is a new incarnation: its output ids keep their numbers but get another prefix.
    messages = client.get(f"{path}/outbox?limit=1000")["messages"]
    entry["outbox"] = [{**message, "id": message["id"].partition("-")[2]} for message in messages]
    return entry


def unpack(archive: Path, folder: Path) -> None:
    # Older versions of Python have no extraction filters.
    safely: dict[str, Any] = {"filter": "data"} if hasattr(tarfile, "data_filter") else {}
    with tarfile.open(archive, "r:xz") as files:
        files.extractall(folder, **safely)


def restore(binary: str, source: Path, folder: Path) -> None:
    words: list[str | Path] = [source]
    piped = b""
    if source.suffix == ".xz":
        words, piped = ["-"], lzma.decompress(source.read_bytes())
    elif source.suffix == ".age":
        (folder / "identity").write_text(age_identity() + "\n", encoding="utf-8")
        words += ["--identity", folder / "identity"]
    command: list[str | Path] = [binary, "restore", *words, "--data", folder / "node-1"]
    subprocess.run(command, env={}, input=piped, check=True, capture_output=True, timeout=2 * TIMEOUT)


def open_data(binary: str, source: Path, folder: Path, bus: Bus, web: WebServer, is_secured: bool) -> list[Node]:
    """Unpacks or restores a file, and starts its nodes."""
    if ".backup" in source.suffixes:
        restore(binary, source, folder)
    else:
        unpack(source, folder)
    names = sorted(path.name for path in folder.iterdir() if path.is_dir())
    secrets = secrets_folder(folder / "secrets", web.address) if is_secured else None
    return [Node(binary, str(folder / name), CLUSTER, bus.url, name, secrets=secrets) for name in names]


def check_data(checks: Checks, binary: str, source: Path, expected: Any, about: Any) -> None:
    name = f"{source.parent.name}/{source.name}"
    nodes = []
    bus, web = Bus(), WebServer()
    with tempfile.TemporaryDirectory() as folder:
        try:
            with OPENING:
                nodes = open_data(binary, source, Path(folder), bus, web, about.get("secrets"))
                for node in nodes:
                    node.await_ready()
                checks.note(f"{name} opens", None)
                compare_contents(checks, name, expected, contents(nodes[0].client))
            until("the newest semantics version", lambda: activate_semantics(nodes[-1].client))
            for probe in json.loads(json.dumps(about["probes"]).replace(WEB_URL, web.url)):
                checks.note(f"{name}, {probe['about']}", run_probe(probe, nodes[-1].client, bus))
            checks.note(f"{name}, histories replay", "; ".join(verification_faults(nodes[0].client, expected, about)))
        except Exception as error:  # Any error counts as a failure of this file.
            output = getattr(error, "stderr", None) or b""
            checks.note(f"{name} opens", f"{type(error).__name__}: {error} {output.decode()}".strip())
        finally:
            for node in nodes:
                node.kill()
            bus.close()
            web.close()


def activate_semantics(client: Client) -> bool:
    """Returns whether the newest version is active, and requests it otherwise. Stored runs must continue under it."""
    cluster = client.get("/v1/cluster")
    newest = max(node["semantics"][1] for node in cluster["nodes"])
    if cluster["semantics"] < newest:
        client.request_once("POST", "/v1/cluster/semantics", {"raise": newest})
    return bool(cluster["semantics"] == newest)


def compare_contents(checks: Checks, name: str, expected: Any, actual: Any) -> None:
    for address, entry in expected["instances"].items():
        there = actual["instances"].get(address)
        checks.note(f"{name}, {address}", difference(entry, there) if there else "it is gone")
    for part in ("workers", "dead letters"):
        checks.note(f"{name}, {part}", difference(expected[part], actual[part]))


def verification_faults(client: Client, expected: Any, about: Any) -> Iterator[str]:
    """Replays the listed histories, or else the longest of each worker, including the steps that the probes added."""
    instances = [
        entry
        for address, entry in expected["instances"].items()
        if address.startswith("default ") and "computed" not in entry
    ]
    longest = {entry["name"]: entry["key"] for entry in sorted(instances, key=lambda entry: entry["step"])}
    for name, key in about.get("verify", longest.items()):
        answer = client.request("GET", instance(name, key, "/verification"))[1]
        if (
            not answer.get("is_whole")
            or answer.get("first_difference") is not None
            or answer.get("is_present") is False
        ):
            yield f"{name}/{key}: {abbreviated(answer)}"


def run_probe(probe: Any, client: Client, bus: Bus) -> str | None:
    """Runs the steps of a probe, and returns the first failure."""
    for step in probe["steps"]:
        (kind, details), answer = next(iter(step.items())), step.get("answer")
        if kind == "ask":
            # With an idempotency key, a message can be repeated after an election.
            key = [{"Idempotency-Key": str(uuid.uuid4())}] if len(details) == 3 and "/messages" in details[1] else []
            status, entry = client.request(*details, *key)
            fault = difference(answer, entry) if answer is not None else rejection(status, entry)
            fault = fault and f"{' '.join(details[:2])}: {status}, {fault}"
        elif kind == "request":
            fault = difference(answer, bus.request(*details))
        elif kind == "publish":
            subject, message = details
            fault = None
            if not until("a subscriber", functools.partial(bus.publish, subject, json.dumps(message).encode())):
                fault = f"{subject} has no subscriber"
        elif kind == "serve":
            subject, reply = details
            bus.serve(subject, functools.partial(lambda reply, *_: reply, reply))
            fault = None
        elif kind == "echo":
            bus.serve(details, lambda request, headers: {"request": request, "key": headers.get("Idempotency-Key")})
            fault = None
        elif kind == "list":
            fault = difference(answer, sorted(one["key"] for one in client.get(details)["instances"]))
        elif kind == "events":
            fault = difference(answer, client.whole_stream(*details))
        elif kind == "frames":
            service, frames = details
            with Host(client, service, running=[frames[0]["id"]]) as host:
                fault = difference(answer, [host.acknowledged(frame) for frame in frames])
        elif kind == "migrate":
            status, entry = client.request(
                "POST", "/v1/programs", {**async_scripts(details, "\nexport const edited = true;\n"), "migrate": {}}
            )
            fault = rejection(status, entry)
        else:
            fault = await_answer(client, details, answer)
        if fault:
            return fault
    return None


def rejection(status: int, body: Any) -> str | None:
    return abbreviated(body) if status >= 300 else None


def async_scripts(names: Iterable[str], edit: str = "") -> dict[str, Any]:
    """Returns the request that deploys scripts of `workers/async`, whose packages become `node_modules`."""
    folder = HERE / "workers/async"
    imported = sorted([folder / "fetches.js", *folder.glob("samples/*"), *folder.glob("packages/*/*")])
    return {
        "files": [
            {"name": Path(name).name, "source": (folder / name).read_text(encoding="utf-8") + edit} for name in names
        ],
        "modules": [
            {
                "name": path.relative_to(folder).as_posix().replace("packages/", "node_modules/"),
                "source": path.read_text(encoding="utf-8"),
            }
            for path in imported
        ],
    }


def await_answer(client: Client, path: str, expected: Any) -> str | None:
    deadline, delay = time.monotonic() + TIMEOUT, 0.02
    while fault := difference(expected, entry := client.request("GET", path)[1]):
        if "result" in expected and entry.get("status") in ("completed", "failed"):
            return f"{fault}: {abbreviated(entry['error'])}" if entry.get("error") else fault
        if time.monotonic() > deadline:
            return f"after {TIMEOUT} s {fault}"
        time.sleep(delay)
        delay = min(2 * delay, 0.5)
    return None


def expected_of(folder: Path) -> Any:
    """Returns the expected contents of a data directory, corrected for numbers that its release printed wrongly."""
    digits = CHANGED["numbers"].get(folder.name, {})
    return json.loads(
        (folder / "expected.json").read_text(encoding="utf-8"), parse_float=lambda text: float(digits.get(text, text))
    )


def check_all_data(checks: Checks, binary: str) -> None:
    with ThreadPoolExecutor(16) as pool:
        jobs = []
        for folder in sorted(HERE.glob("format-*")):
            expected = expected_of(folder)
            for file, about in expected["files"].items():
                snapshot = dict(expected["contents"][about["contents"]])
                snapshot["instances"] = {
                    name: entry
                    for name, entry in snapshot["instances"].items()
                    if entry["name"] not in about.get("lively", [])
                }
                jobs.append(pool.submit(check_data, checks, binary, folder / file, snapshot, about))
            if "recorded" in expected:
                jobs.append(pool.submit(check_tests, checks, binary, folder / "recorded", expected["recorded"]))
        for job in jobs:
            job.result()


# Surface


def troupe(
    binary: str, *words: str | Path, folder: Path | None = None, environment: dict[str, str] | None = None
) -> tuple[int, str]:
    """Returns the exit code and standard output of a command, which runs without the caller's environment."""
    plain = {"PATH": "/usr/bin:/bin", "NO_COLOR": "1", **(environment or {})}
    done = subprocess.run(
        [binary, *words],
        cwd=folder,
        env=plain,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=5 * TIMEOUT,
        check=False,
    )
    return done.returncode, done.stdout.decode("utf-8", "replace")


def run_client_command(binary: str, url: str, words: Iterable[str]) -> tuple[int, Any]:
    """Returns the exit code and JSON output of a command that connects to a node."""
    code, output = troupe(binary, *words, folder=HERE / "workers", environment={"TROUPE_URL": url})
    try:
        return code, json.loads(output)
    except ValueError:
        return code, None


def cases(page: str) -> list[dict[str, Any]]:
    """Parses the cases of a language page: title, script and its extension, other files, messages, flags and output."""
    found: list[dict[str, Any]] = []
    for title, kind, path, body in re.findall(
        r"^#+ ([^\n]*)$|^```(\w+) ?(\S*)\n(.*?)^```$", page, re.MULTILINE | re.DOTALL
    ):
        if title:
            found.append({"title": title, "files": {}, "messages": "", "run": ""})
        elif path:
            found[-1]["files"][path] = body
        else:
            found[-1]["script" if kind in ("js", "ts") else kind] = (kind, body) if kind in ("js", "ts") else body
    return [case for case in found if "script" in case and "output" in case]


def parse_output(output: str) -> Any:
    """Parses the output of `troupe run`. Error messages are dropped, because only their codes are stable."""
    lines = [json.loads(line) for line in output.split("\n") if line.startswith("{")]
    for line in lines:
        if isinstance(line.get("error"), dict):
            line["error"] = {name: value for name, value in line["error"].items() if name in ("code", "value")}
    return with_numbered_keys(lines, {})


def run_case(binary: str, case: Any) -> tuple[Any, Any]:
    """Returns the current and the released output of a case."""
    (ending, script), messages = case["script"], case["messages"]
    with tempfile.TemporaryDirectory() as folder:
        name = (re.findall(r"[A-Za-z0-9]+", case["title"]) or ["case"])[0].lower()
        for path, text in {f"{name}.{ending}": script, "messages.jsonl": messages, **case["files"]}.items():
            file = Path(folder, path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
        words = [word for flag in case["run"].split("\n") for word in flag.strip().split(" ", 1) if word]
        words += ["--messages", "messages.jsonl"] if messages else []
        return parse_output(troupe(binary, "run", f"{name}.{ending}", *words, folder=Path(folder))[1]), parse_output(
            case["output"]
        )


# The errors with which a run fails if the language rejects a value or a command.
REJECTION_CODES = {"E0303", "E0304", "E0306", "E0307", "E0308", "E0309", "E0310", "E0316", "E0318", "E0340"}
# Cases that catch and report such an error. Only their last line is compared.
CATCHING_CASES = {"bind", "an error in the first turn is rolled back"}


def case_fault(title: str, before: Any, now: Any) -> str | None:
    """Compares outputs. A rejected operation may be accepted later, but the output before it must not change."""
    if not before:
        return None
    if title in CATCHING_CASES:
        return difference(before[-1:], now[-1:])
    if (
        before[-1].get("error", {}).get("code") in REJECTION_CODES
        and now
        and now[-1].get("status") in ("completed", "waiting")
    ):
        return difference(before[:-1], now[: len(before) - 1])
    return difference(before, now)


def run_tests(binary: str, folder: Path) -> dict[str, str]:
    """Runs the tests in a directory, and returns the status of each."""
    report = json.loads(
        troupe(binary, "test", ".", "--timeout", str(1000 * TIMEOUT), "--output", "json", folder=folder)[1]
    )
    return {
        f"{Path(file['file']).name}, {' > '.join(test['name'])}": test["status"]
        for file in report["results"]
        for test in file["tests"]
    }


def check_tests(checks: Checks, binary: str, folder: Path, results: dict[str, str]) -> None:
    now = run_tests(binary, folder)
    for test, status in results.items():
        checks.note(f"{folder.relative_to(HERE)}, {test}", difference(status, now.get(test)))


# Codes that may disappear with their cause: compile errors, and errors internal to raft groups.
REMOVABLE_CODES = re.compile(
    r"E0[12]\d\d|E-(group|lives|fence|wrong)-.*|E-shard-(created|identity|replicas)|E-not-leader"
)


@functools.cache
def bytes_of(binary: str) -> bytes:
    return Path(binary).read_bytes()


@functools.cache
def codes_in(binary: str) -> bytes:
    """Returns the parts of a binary that look like error codes, which are much faster to search than all of it."""
    return b" ".join(re.findall(rb"E(?:-[a-z-]+|0\d{3})", bytes_of(binary)))


@functools.cache
def contains_text(binary: str, code: str) -> bool:
    """Returns whether a binary contains a string. Compilers split short strings, so their pieces count too."""
    text, program = code.encode(), bytes_of(binary)
    return (
        text in codes_in(binary) or text in program or (len(text) > 8 and text[:8] in program and text[-4:] in program)
    )


def settings(binary: str, surface: Path, with_variables: bool) -> str:
    """Returns the configuration that a node prints if it gets every setting from a file or from the environment."""
    if not with_variables:
        return troupe(binary, "node", "--config", surface / "settings.toml", "--print-config")[1]
    lines = (surface / "variables.txt").read_text(encoding="utf-8").splitlines()
    given = dict(line.split("=", 1) for line in lines if "=" in line)
    return troupe(binary, "node", "--print-config", environment=given)[1]


def bus_faults(node: Node, bus: Bus) -> Iterator[str]:
    """Uses the subjects and headers of `bus.txt` as a NATS client, and yields the failures."""
    received: dict[str, Any] = {}

    def recorder(what: str) -> Subscriber:
        return lambda _, reply, headers, payload: received.setdefault(
            what, (reply, headers.decode(), json.loads(payload))
        )

    prefix = f"troupe.{CLUSTER}.default"
    bus.subscribe(f"{prefix}.service.Printer", recorder("service"))
    bus.subscribe(f"{prefix}.outbox.Tally.bus", recorder("outbox"))
    for subject in ("worker.Tally", "worker.Tally.bus"):
        answer = bus.request(f"{prefix}.{subject}", {"name": "bus", "amount": 2})
        if "message" not in answer:
            yield f"{subject}: it has no `message`"
        if fault := difference({"duplicate": False}, answer):
            yield f"{subject}: {fault}"
    node.client.post("/v1/workers/Letter/instances", {"key": "bus", "message": {"type": "print", "text": "hello"}})
    try:
        until("a message for the service and one of the outbox", lambda: len(received) == 2)
    except TimeoutError as error:
        yield f"{error}: received {list(received)}"
        return
    if received["outbox"][2] != {"sum": 2}:
        yield f"the outbox has {received['outbox'][2]}"
    for header in (
        "Troupe-Message-Id",
        "Troupe-Causation-Id",
        "Troupe-Correlation-Id",
        "Troupe-Timestamp",
        "traceparent",
    ):
        if f"{header}: " not in received["service"][1]:
            yield f"a message to a service has no header {header}"
    bus.publish(received["service"][0], b'{"pages":2}')
    if fault := await_answer(node.client, instance("Letter", "bus"), {"status": "completed", "result": {"pages": 2}}):
        yield f"the answer of a service: {fault}"


def service_faults(node: Node, bus: Bus, allowed: WebServer, forbidden: WebServer) -> Iterator[str]:
    """Runs a worker that calls the built-in services `Bus` and `Http`, and yields the failures."""
    script = (HERE / "workers/services.js").read_text(encoding="utf-8")
    node.client.post("/v1/programs", {"files": [{"name": "services.js", "source": script}]})
    received: list[tuple[bytes, bytes]] = []
    bus.subscribe("prices.apples", lambda _, __, headers, payload: received.append((headers, payload)))
    wanted = {
        "type": "response",
        "status": 201,
        "url": f"{allowed.url}a",
        "tag": 7,
        "body": {
            "path": "/a",
            "body": {"items": ["é"]},
            "headers": {"x-kind": "fruit", "content-type": "application/json"},
        },
    }
    refused = {"type": "error", "service": "Http", "code": "E-http-not-allowed", "passing": False, "tag": 7}
    for url, result in ((f"{allowed.url}a", wanted), (f"{forbidden.url}b", refused)):
        key = url[-1]
        node.client.post("/v1/workers/Speaker/instances", {"key": key, "message": {"url": url}})
        if fault := await_answer(node.client, instance("Speaker", key), {"status": "completed", "result": result}):
            yield f"Http: {fault}"
    sent = node.client.get(instance("Speaker", "a"))["result"]["body"]["headers"]
    yield from (
        f"Http sends no {name}" for name in ("idempotency-key", "traceparent", "user-agent") if name not in sent
    )
    until("a message of `Bus`", lambda: received)
    if received[0][1] != b'{"cents":125}' or b"kind: fruit" not in received[0][0]:
        yield f"Bus: received {received[0]}"


def reply_faults(node: Node, bus: Bus) -> Iterator[str]:
    """Checks replies to NATS clients and service errors against `bus.txt`, and yields the failures."""
    prefix = f"troupe.{CLUSTER}.default"
    answer = bus.request(f"{prefix}.worker.Purse", {"purse": "bus", "pay": {"cents": 1}}, {"Troupe-Wait": "reply"})
    if fault := difference({"left": 99}, answer):
        yield f"Troupe-Wait: {fault}"
    received: dict[str, str] = {}

    def refuse(_: Any, reply: str, headers: bytes, __: Any) -> None:
        received.update(read_headers(headers))
        bus.publish(
            reply,
            b"",
            headers=written_headers({"Nats-Service-Error-Code": 503 if received.get("Troupe-Attempt") == "1" else 402}),
        )

    bus.subscribe(f"{prefix}.service.Studio", refuse)
    node.client.post("/v1/workers/Film/instances", {"key": "bus", "config": {}})
    if fault := await_answer(node.client, instance("Film", "bus"), {"status": "failed", "error": {"code": "E0330"}}):
        yield f"a retryable error, then a final one: {fault}"
    if received.get("Troupe-Attempt", "1") == "1":
        yield "a request is not retried after a retryable error"
    yield from (
        f"a request to a service has no header {name}"
        for name in ("Idempotency-Key", "Troupe-Deadline")
        if name not in received
    )


def check_commands(checks: Checks, binary: str, node: Node) -> None:
    """Runs each step once. The second surface includes the steps of the first, and later ones have only their own."""
    done = {}
    do: Callable[[], Any]
    for surface in [SURFACES[1], SURFACES[0], *SURFACES[2:]]:
        for step in json.loads((surface / "commands.json").read_text(encoding="utf-8")):
            kind, details = next(iter(step.items()))
            what = f"{kind} {' '.join(map(str, details))}"
            if kind == "command":
                expected = [step["code"], step["output"]]
                do = functools.partial(run_client_command, binary, f"http://127.0.0.1:{node.port}", details)
            elif kind == "stream":
                expected, do = step["events"], functools.partial(node.client.stream, *details)
            else:
                expected = [step["status"], {"code": step["code"]} if "code" in step else step["answer"]]
                do = functools.partial(node.client.request, *details)
            if what not in done:
                done[what] = without_ids(do())
            checks.note(f"{surface.name}, {what}", difference(expected, done[what]))


def check_node(checks: Checks, binary: str) -> None:
    """Checks the commands, routes, metrics and protocols of a running node."""
    bus, allowed, forbidden = Bus(), WebServer(), WebServer()
    with tempfile.TemporaryDirectory() as folder:
        variables = {"TROUPE_LOG": "error", "TROUPE_HTTP_ALLOW": f"127.0.0.1:{allowed.server_port}"}
        node = Node(binary, f"{folder}/node-1", CLUSTER, bus.url, shards=2, environment=variables)
        try:
            node.await_ready()
            check_commands(checks, binary, node)
            given, metrics = operations(node.client.get("/openapi.json")), node.client.get("/metrics")
            for surface in SURFACES:
                for route, places in operations(
                    json.loads((surface / "openapi.json").read_text(encoding="utf-8"))
                ).items():
                    fault = "; ".join(operation_faults(places, given[route])) if route in given else "it is gone"
                    checks.note(f"{surface.name}/openapi.json, {route}", fault)
                for line in (surface / "metrics.txt").read_text(encoding="utf-8").splitlines():
                    checks.note(
                        f"{surface.name}/metrics.txt", None if f"# TYPE {line}\n" in metrics else f"{line} is gone"
                    )
            checks.note("bus.txt", "; ".join([*bus_faults(node, bus), *reply_faults(node, bus)]))
            checks.note("services", "; ".join(service_faults(node, bus, allowed, forbidden)))
            checks.note("service socket", "; ".join(socket_faults(node.client)))
            checks.note("TROUPE_LOG", node.log_tail() and f"the log has more than errors: {node.log_tail()}")
        finally:
            node.kill()
            for server in (bus, allowed, forbidden):
                server.close()


def check_secrets(checks: Checks, binary: str) -> None:
    """Checks the features that need private keys: HTTPS, client certificates, issued tokens and script secrets."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        make_certificates(folder)
        issued = issued_token(folder)
        serving, plain, certified = map(
            ssl.SSLContext, (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT, ssl.PROTOCOL_TLS_CLIENT)
        )
        serving.load_cert_chain(folder / "tls.crt", folder / "tls.key")
        certified.load_cert_chain(folder / "client.crt", folder / "client.key")
        for context in (plain, certified):
            context.load_verify_locations(folder / "ca.crt")
        server = WebServer(serving)
        secrets = secrets_folder(folder / "secrets", server.address)
        for file in ("ca.crt", "tls.crt", "tls.key", "jwks.json"):
            shutil.copy(folder / file, secrets)
        added = troupe(binary, "secrets", "token", secrets, "added", "--may", "status")[1].strip()
        node = Node(
            binary,
            f"{name}/node-1",
            CLUSTER,
            "embedded",
            shards=1,
            environment={"SSL_CERT_FILE": f"{name}/ca.crt"},
            secrets=secrets,
        )
        node.client.tls = plain
        try:
            node.await_ready()
            for who, headers, tls in (
                ("added", bearer(added), plain),
                ("deployer", bearer(issued), plain),
                ("prometheus", {}, certified),
            ):
                checks.note(
                    f"secrets, {who}",
                    difference({"name": who}, Client(node.port, headers, tls).request("GET", "/v1/whoami")[1]),
                )
            (folder / "token").write_text(token(0), encoding="utf-8")
            variables = {
                "TROUPE_URL": f"https://127.0.0.1:{node.port}",
                "TROUPE_AUTHORITY": "ca.crt",
                "TROUPE_TOKEN_FILE": "token",
            }
            shutil.copy(HERE / "workers/secret.js", folder)
            checks.note(
                "secrets, exit code of a deploy",
                difference(0, troupe(binary, "deploy", "secret.js", folder=folder, environment=variables)[0]),
            )
            node.client.post("/v1/workers/Payer/instances", {"key": "1", "config": {"url": server.url}})
            hidden = {"result": {"body": {"headers": {"authorization": "Bearer [secret]"}}}}
            checks.note("secrets, what a script sees", await_answer(node.client, instance("Payer", "1"), hidden))
            checks.note(
                "secrets, what a server gets",
                difference([{"headers": {"authorization": "Bearer only-a-test"}}], server.requests[:1]),
            )
        finally:
            node.kill()
            server.close()


@functools.cache
def printed(binary: str, *words: str) -> tuple[int, str]:
    """Runs a command once for all surfaces."""
    return troupe(binary, *words)


def usage_error_of(binary: str, command: Iterable[str], words: Iterable[str]) -> str:
    """Returns the first line of a command's usage error, if any. `--help` keeps the command from running."""
    done = subprocess.run(
        [binary, *command, *words, "--help"],
        env={},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=60,
        check=False,
    )
    return done.stderr.decode().partition("\n")[0] if done.returncode else ""


def check_help(checks: Checks, binary: str, surface: Path, contains: Callable[[str], bool]) -> None:
    for command, page in help_pages((surface / "help.txt").read_text(encoding="utf-8")).items():
        what = f"{surface.name}/help.txt, {' '.join(['troupe', *command])}"
        code, text = printed(binary, *command, "--help")
        checks.note(what, code and "it is gone")
        if code:
            continue
        usage_error = functools.partial(usage_error_of, binary, command)
        before, now = options(page), options(text)
        for name, option in before.items():
            checks.note(f"{what} {name}", "; ".join(option_faults(name, option, now.get(name), usage_error, contains)))
        checks.note(
            what, "; ".join(f"{name} is required now" for name in now if name not in before and now[name]["needed"])
        )


def check_texts(checks: Checks, binary: str, surface: Path) -> None:
    """Checks help pages, type declarations, settings and error codes."""
    contains = functools.partial(contains_text, binary)
    check_help(checks, binary, surface, contains)
    for file, words in (("troupe.d.ts", ["types"]), ("troupe-testing.d.ts", ["types", "--testing"])):
        names = declared(printed(binary, *words)[1])
        file, read = (file, declared) if (surface / file).exists() else ("types.txt", str.split)
        for name in sorted(read((surface / file).read_text(encoding="utf-8"))):
            checks.note(f"{surface.name}/{file}", None if name in names else f"{name} is gone")
    defaults = printed(binary, "node", "--name", "node-1", "--print-config")[1].splitlines()
    for line in (surface / "defaults.toml").read_text(encoding="utf-8").splitlines():
        checks.note(f"{surface.name}/defaults.toml", None if line in defaults else f"`{line}` is gone or has changed")
    for with_variables in (False, True):
        taken = settings(binary, surface, with_variables).splitlines()
        what = f"{surface.name}/{'variables.txt' if with_variables else 'settings.toml'}"
        checks.note(what, None if taken else "it is rejected")
        text = (surface / "settings.toml").read_text(encoding="utf-8")
        text = text.partition("\n[")[0] if with_variables else text  # Tables have no variables.
        for line in filter(None, text.splitlines()) if taken else []:
            checks.note(what, None if line in taken else f"`{line}` is not accepted")
    codes, _, _ = (surface / "errors.txt").read_text(encoding="utf-8").partition("#")
    for code in codes.split():
        if not REMOVABLE_CODES.fullmatch(code):
            checks.note(f"{surface.name}/errors.txt", None if contains(code) else f"{code} is gone")


def language(surface: Path) -> Iterator[tuple[str, Any]]:
    """Yields the named cases of a surface. If a later release changed a case, its output is that release's."""
    for page in sorted((surface / "language").glob("*.md")):
        for case in cases(page.read_text(encoding="utf-8")):
            name = f"language/{page.name}, {case['title']}"
            if change := CHANGED.get(surface.name, {}).get(name):
                case["output"] = "\n".join(map(json.dumps, change["output"]))
            yield name, case


def check_scripts(checks: Checks, binary: str, surface: Path) -> None:
    """Checks script tests, the manual's scripts and the language cases."""
    for name, results in json.loads((surface / "tests.json").read_text(encoding="utf-8")).items():
        check_tests(checks, binary, surface / name, results)
    files = sorted(file.name for file in (surface / "documentation").iterdir())
    code, output = troupe(binary, "check", *files, "--output", "json", folder=surface / "documentation")
    errors = [
        f"{one['code']} at {one['file']}:{one['start']['line']}"
        for one in json.loads(output)["diagnostics"]
        if one["severity"] == "error"
    ]
    checks.note(
        f"{surface.name}/documentation", (code or errors) and f"it does not compile any more: {', '.join(errors)}"
    )
    found = list(language(surface))
    with ThreadPoolExecutor(2) as pool:
        for (name, case), (now, before) in zip(found, pool.map(lambda job: run_case(binary, job[1]), found)):
            checks.note(f"{surface.name}/{name}", case_fault(case["title"], before, now))


def check_checkout(checks: Checks, source: Path) -> None:
    """Checks the public names of the SDKs and the values of the Helm chart, which are not part of the binary."""
    names, values = sdk_names(source / "sdk"), chart_values(source / "deploy/helm/troupe/values.schema.json")
    for surface in (surface for surface in SURFACES if (surface / "sdk.txt").exists()):
        for name in (surface / "sdk.txt").read_text(encoding="utf-8").splitlines():
            checks.note(f"{surface.name}/sdk.txt", None if name in names else f"{name} is gone")
        faults = operation_faults(chart_values(surface / "values.schema.json"), values)
        checks.note(f"{surface.name}/values.schema.json", "; ".join(fault.removeprefix("request.") for fault in faults))


def run_guarded(check: Callable[..., None], checks: Checks, *details: Any) -> None:
    """Runs a check, and counts an exception as a failure."""
    try:
        check(checks, *details)
    except Exception as error:
        checks.note(check.__name__.replace("_", " "), f"{type(error).__name__}: {error}")


def main() -> int:
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--troupe", required=True, type=Path, metavar="BINARY")
    arguments.add_argument("--only", choices=["data", "surface"])
    arguments.add_argument(
        "--corrected", type=Path, metavar="FILE", help="whole lines of this check that report a corrected result"
    )
    arguments.add_argument(
        "--source",
        type=Path,
        default=HERE.parents[1],
        metavar="CHECKOUT",
        help="for the SDKs and the chart (default: this one)",
    )
    given = arguments.parse_args()
    binary = str(given.troupe.resolve())
    if not given.troupe.is_file():
        arguments.error(f"{given.troupe} does not exist")
    for surface in SURFACES if given.only != "data" else []:
        for name, change in CHANGED.get(surface.name, {}).items():
            print(f"{name}: known since {change['since']} ({change['kind']}): {change['what']}", flush=True)
    checks = Checks(given.corrected.read_text(encoding="utf-8").splitlines() if given.corrected else ())
    jobs = []
    with ThreadPoolExecutor(4) as pool:
        if given.only != "surface":
            jobs.append(pool.submit(run_guarded, check_all_data, checks, binary))
        if given.only != "data":
            parts = (check_scripts, check_texts)
            jobs += [pool.submit(run_guarded, part, checks, binary, surface) for part in parts for surface in SURFACES]
            jobs += [pool.submit(run_guarded, part, checks, binary) for part in (check_node, check_secrets)]
            jobs.append(pool.submit(run_guarded, check_checkout, checks, given.source))
    for job in jobs:
        job.result()
    print(f"{checks.passed} passed, {checks.failed} failed")
    return 1 if checks.failed else 0


if __name__ == "__main__":
    sys.exit(main())
