"""Compares current results with released ones, ignoring added fields and the wording of messages."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Set
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent

# Fields that may change when data is migrated, or that depend on the time and node of a request.
VOLATILE_FIELDS = {"program", "effects_hash", "node", "next", "next_run"}

# Messages whose wording may change: by their location, or individually if a script returned them as values.
WORDED_PLACE = re.compile(r"\b(notes|remarks)\[\d+\]$")
WORDED = {
    line for line in (HERE / "worded.txt").read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")
}
# Such a message must keep its error type and code.
MARKS = re.compile(r"^[A-Z][a-z]+Error\b|(?<=^\[)E[\w-]+")

# The generated key of a child, or of a run started by a message without a key.
GENERATED_KEY = re.compile(r"/~?[0-9a-f]{16,32}\b")


def difference(expected: Any, actual: Any, place: str = "") -> str | None:
    """Returns the first difference between `expected` and `actual`, or None. `actual` may have more fields."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name, value in expected.items():
            if name not in actual:
                return f"{place or 'it'} has no `{name}`"
            if fault := difference(value, actual[name], f"{place}.{name}" if place else name):
                return fault
        return None
    if isinstance(expected, list) and isinstance(actual, list):
        if len(expected) != len(actual):
            return f"{place or 'it'} has {len(actual)} items instead of {len(expected)}"
        faults = (difference(value, actual[at], f"{place}[{at}]") for at, value in enumerate(expected))
        return next((fault for fault in faults if fault), None)
    if expected == actual and isinstance(expected, bool) == isinstance(actual, bool):
        return None
    if isinstance(expected, str) and isinstance(actual, str) and is_equivalent_text(expected, actual, place):
        return None
    return f"{place or 'it'} is {abbreviated(actual)} instead of {abbreviated(expected)}"


def is_equivalent_text(expected: str, actual: str, place: str) -> bool:
    if expected in WORDED or WORDED_PLACE.search(place):
        return bool(actual) and all(mark in actual for mark in MARKS.findall(expected))
    return bool(expected == normalized(actual))


def abbreviated(value: Any) -> str:
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= 120 else f"{text[:120]}…"


def normalized(value: Any, also: Set[str] = frozenset()) -> Any:
    """Drops volatile fields and runtime error messages, and replaces long strings with their length and hash."""
    if isinstance(value, dict):
        # The message of a migration is a program hash.
        ours = {"message"} if str(value.get("code")).startswith("E-") or value.get("input") == "moved" else set()
        return {
            name: normalized(item, also) for name, item in value.items() if name not in VOLATILE_FIELDS | also | ours
        }
    if isinstance(value, list):
        return [normalized(item, also) for item in value]
    if isinstance(value, str) and len(value) > 200:
        digest = hashlib.sha256(value.encode("utf-8", "surrogatepass")).hexdigest()
        return f"{len(value)} characters, {digest[:32]}"
    return value


def without_ids(value: Any) -> Any:
    """Masks ids, which differ between runs."""
    return json.loads(re.sub(r"\b[0-9a-f]{32,64}\b", "(id)", json.dumps(value)))


def with_numbered_keys(value: Any, numbers: dict[str, int]) -> Any:
    """Numbers generated keys by their first occurrence, so that only their equality is compared."""
    if isinstance(value, dict):
        return {name: with_numbered_keys(value[name], numbers) for name in sorted(value)}
    if isinstance(value, list):
        return [with_numbered_keys(item, numbers) for item in value]
    if isinstance(value, str) and value not in WORDED:
        return GENERATED_KEY.sub(lambda key: f"/(key {numbers.setdefault(key[0], len(numbers) + 1)})", value)
    return value
