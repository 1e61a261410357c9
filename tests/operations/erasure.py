#!/usr/bin/env python3
"""Follows docs/operate/erasure.md on three nodes, one of which is down during the erasure.

Each place in which an instance can leave data gets a marker of its own. The drill first finds the markers in every
node's files and in a backup. It then erases the instances with their copies, and no file and no new backup may have a
marker within the documented time. Those of another patient must remain, which shows that the search still works.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import base64
import contextlib
import json
import random
import string
import time
import urllib.parse
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from memory import MemoryGuard
from steps import await_redundancy, check_logs
from testbed import Cluster, Failure, Server, Testbed, main, until

SCRIPT = """
import { actor, emit, instanceKey, queryOf, reactive, remote, service, spawn, step, workflow } from "troupe";

// A client sends these markers backwards, so that each one first exists in the place that it is named after.
const reveal = text => [...text].reverse().join("");

export const Calendar = actor(class {
  reasons = new Map();
  book(patient, reason, answer) { this.reasons.set(patient, reason); return reveal(answer); }
  notify(text) { return text.length; }
  forget(patient) { this.reasons.delete(patient); }
  get patients() { return [...this.reasons.keys()]; }
});

export const Letter = workflow(async ({ result }) => reveal(result));

export const Patient = actor(class {
  notes = {};
  get diagnosis() { return this.notes.source ?? ""; }
  async visit(sent) {
    this.notes = {
      state: reveal(sent.state),
      label: reveal(sent.label),
      source: sent.reactive_value,
      wide: `\\u4e2d${reveal(sent.wide_string)}`,
      bytes: new TextEncoder().encode(reveal(sent.bytes)),
      large: reveal(sent.large_value).padEnd(20_000, "."),
      former: reveal(sent.former_state),
    };
    emit(reveal(sent.output));
    console.log(reveal(sent.console));
    await step("assess", () => reveal(sent.keyed_result), { key: "first" });
    const [reason, notice] = [reveal(sent.call), reveal(sent.one_way_message)];
    await remote(Calendar, "north").book(instanceKey(), reason, sent.reply_of_recipient);
    remote(Calendar, "south", { wait: false }).notify(notice);
    await spawn(Letter, { text: reveal(sent.input_of_child), result: sent.result_of_child });
    return reveal(sent.reply);
  }
  amend() { delete this.notes.former; }
  attach(scan) { return scan.length; }
  reject(text) { throw new Error(reveal(text)); }
}, { labels: patient => ({ label: patient.notes.label }) });

export const Chart = reactive((get, id) => reveal(get(queryOf(Patient, id, "diagnosis"))));

export const Intake = workflow(async ({ result }) => reveal(result));

// No process serves `Laboratory`, so this run keeps an open request.
export const Referral = workflow(async ({ request }) => await service("Laboratory").analyse(reveal(request)));
"""
# The markers that `Patient.visit` takes.
VISIT_PLACES = (
    *("state", "former_state", "label", "wide_string", "bytes", "large_value", "output", "console", "keyed_result"),
    *("reply", "call", "one_way_message", "reply_of_recipient", "input_of_child", "result_of_child", "reactive_value"),
)
OTHER_PLACES = ("message", "large_message", "delayed_message", "dead_letter", "error", "input", "result", "request")
# The raft log, the files of large messages, and the state's tables and value files.
FORMATS = ("log/*", "payloads/*", "state/**/tables/*", "state/**/values/*")
MARKER_CHARACTERS = 64
FRAGMENT_BYTES = 16
# A message of this size has a file of its own, even after compression.
SCAN_BYTES = 300_000
# A minute's pause between two wipes, three minutes for the files of large messages, and a minute for a busy machine.
WIPE_SECONDS = 300
SEARCH_INTERVAL_SECONDS = 5


@dataclass(frozen=True, order=True)
class Marker:
    patient: str
    place: str

    @property
    def text(self) -> str:
        return "".join(random.Random(str(self)).choices(string.ascii_letters + string.digits, k=MARKER_CHARACTERS))

    def __str__(self) -> str:
        return f"{self.patient}: {self.place}"

    def fragments(self) -> Iterator[bytes]:
        """Yields parts of the marker as text, in hexadecimal, and in Base64 at each alignment.

        LZ4 leaves the first copy of random text in a block as it is, except where a few bytes happen to repeat. Parts
        therefore survive compression and the end of a block, even in a reused file whose frames no longer parse.
        """
        plain = self.text.encode()
        for form in (plain, plain.hex().encode(), *(base64.b64encode(plain[skipped:]) for skipped in range(3))):
            # The end of Base64 depends on the bytes that follow.
            for start in range(0, len(form) - FRAGMENT_BYTES - 3, FRAGMENT_BYTES):
                yield form[start : start + FRAGMENT_BYTES]


def markers_of(*patients: str) -> set[Marker]:
    return {Marker(patient, place) for patient in patients for place in (*VISIT_PLACES, *OTHER_PLACES)}


def search(path: Path, markers: Iterable[Marker]) -> dict[Path, set[Marker]]:
    """Returns the markers in a file, or in each file below a directory."""
    fragments = {marker: list(marker.fragments()) for marker in markers}
    found: dict[Path, set[Marker]] = {}
    for file in [path] if path.is_file() else [top / name for top, _, names in path.walk() for name in names]:
        # A running node deletes files.
        with contextlib.suppress(FileNotFoundError):
            # Without zeros, UTF-16 reads like ASCII, and preallocated space takes no time to search.
            data = file.read_bytes().translate(None, b"\0")
            if present := {marker for marker, parts in fragments.items() if any(part in data for part in parts)}:
                found[file] = present
    return found


def describe(markers: Iterable[Marker]) -> str:
    return ", ".join(map(str, sorted(markers)))


def require_present(path: Path, markers: set[Marker]) -> None:
    if missing := markers.difference(*search(path, markers).values()):
        raise Failure(f"the search does not find these markers in {path}: {describe(missing)}")


def require_absent(path: Path, markers: set[Marker]) -> None:
    if found := search(path, markers):
        raise Failure("\n  ".join(["erased data remains:", *(f"{file}: {describe(it)}" for file, it in found.items())]))


def await_wipe(node: Server, markers: set[Marker], since: float) -> None:
    while search(node.directory, markers):
        if time.monotonic() > since + WIPE_SECONDS:
            require_absent(node.directory, markers)
        time.sleep(SEARCH_INTERVAL_SECONDS)
    print(f"{node.name} has no marker after {time.monotonic() - since:.0f} s", flush=True)


def send(cluster: Cluster, instance: str, method: str, *arguments: Any, query: str = "wait=reply") -> str:
    worker, key = instance.split("/")
    path = f"/v1/workers/{worker}/instances/{key}/messages?{query}"
    status, text = cluster.request(cluster.nodes[0], "POST", path, json.dumps({"type": method, "args": arguments}))
    if status not in (200, 202):
        raise Failure(f"{method} of {instance} returned {status}: {text}")
    return text


def plant(cluster: Cluster, patient: str) -> None:
    texts = {marker.place: marker.text for marker in markers_of(patient)}
    hidden = {place: text[::-1] for place, text in texts.items()}
    instance = f"Patient/{patient}"
    visit = {place: hidden[place] for place in VISIT_PLACES} | {"message": texts["message"]}
    if texts["reply"] not in (reply := send(cluster, instance, "visit", visit)):
        raise Failure(f"the visit of {patient} returned {reply}")
    scan = base64.b64encode(random.Random(patient).randbytes(SCAN_BYTES)).decode()
    send(cluster, instance, "attach", scan + texts["large_message"])
    send(cluster, instance, "attach", texts["delayed_message"], query=f"delay_ms={30 * 86_400_000}")
    send(cluster, instance, "reject", hidden["error"], texts["dead_letter"], query="")
    until("the dead letter", lambda: instance in cluster.command("dead-letters", "list"))
    chart = "/v1/reactive/Chart?wait=10000&args=" + urllib.parse.quote(json.dumps([patient]))
    until("the chart", lambda: texts["reactive_value"] in cluster.request(cluster.nodes[0], "GET", chart)[1])
    intake = {"text": texts["input"], "result": hidden["result"]}
    cluster.command("start", "Intake", "--key", patient, "--input", json.dumps(intake), "--wait", "outcome")
    referral = {"request": hidden["request"]}
    cluster.command("start", "Referral", "--key", patient, "--input", json.dumps(referral), "--wait", "turn")


def erase(cluster: Cluster, patient: str) -> None:
    # A recipient keeps its state.
    send(cluster, "Calendar/north", "forget", patient)
    for worker in ("Patient", "Intake", "Referral"):
        print(cluster.command("erase", f"{worker}/{patient}", "--copies", "--force", "--yes"), end="", flush=True)


def back_up(cluster: Cluster, name: str) -> Path:
    path = cluster.testbed.directory / f"{name}.backup"
    cluster.command("backup", "--to", path)
    return path


def require_in_each_format(node: Server, markers: set[Marker]) -> None:
    """Fails if a kind of file has no marker, for example because its compression has changed."""
    files = [file.relative_to(node.data) for file in search(node.data, markers)]
    for pattern in FORMATS:
        if not any(file.full_match(pattern) for file in files):
            raise Failure(f"the search finds no marker in {pattern} of {node.name}, only in {files}")


def drill(cluster: Cluster) -> None:
    script = cluster.testbed.directory / "clinic.js"
    script.write_text(SCRIPT)
    cluster.command("deploy", script)
    # The restarts write ann's data to the state files, whereas eve's may be only in the log and in memory.
    flushed, erased = markers_of("ann"), markers_of("ann", "eve")
    # The erasure of a recipient's history includes the copies of other patients.
    kept = {marker for marker in markers_of("bob") if marker.place not in ("call", "one_way_message")}
    plant(cluster, "ann")
    plant(cluster, "bob")
    for node in cluster.nodes:
        await_redundancy(cluster, node)
        node.stop()
        require_present(node.data, flushed | kept)
        require_in_each_format(node, flushed)
        node.start()
        await_redundancy(cluster, node)
    plant(cluster, "eve")
    require_present(back_up(cluster, "before"), erased | kept)
    print(f"before the erasure, the search finds {len(flushed)} markers on each node and {len(erased)} in a backup")
    # The state files then have a value that the instance no longer refers to.
    send(cluster, "Patient/ann", "amend")

    *present, absent = cluster.nodes
    absent.kill()
    until("the other nodes to be ready", lambda: all(cluster.request(it, "GET", "/readyz")[0] == 200 for it in present))
    erase(cluster, "ann")
    erase(cluster, "eve")
    erased_at = time.monotonic()
    backup = back_up(cluster, "after")
    require_present(backup, kept)
    require_absent(backup, erased)
    print("a backup right after the erasure has no marker", flush=True)
    for node in present:
        await_wipe(node, erased, erased_at)

    require_present(absent.data, flushed)
    absent.start()
    await_wipe(absent, erased, time.monotonic())
    await_redundancy(cluster, absent)
    backup = back_up(cluster, "returned")
    if (patients := json.loads(cluster.command("get", "Calendar/north", "--query", "patients"))) != ["bob"]:
        raise Failure(f"the calendar has the patients {patients}")

    # Stopping writes out what is only in memory, and no file can move during this search.
    for node in cluster.nodes:
        node.stop()
    for path in (backup, *(node.directory for node in cluster.nodes)):
        require_present(path, kept)
        require_absent(path, erased)
    check_logs(cluster)
    print(f"all {len(erased)} markers are gone from every node and a new backup, and {len(kept)} others remain")


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    with MemoryGuard(testbed):
        drill(Cluster(testbed, parser.parse_args().troupe, {"groups": 2}, {}))


if __name__ == "__main__":
    main(test)
