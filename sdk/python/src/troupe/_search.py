"""Evaluates expressions on all instances of a worker, or on the rows of their tables."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypedDict

from troupe._encoding import encode
from troupe._errors import TroupeError
from troupe._exchange import Request
from troupe._steps import Emit, Operation

_PAGE_SIZE = 1000

type Fetch = Callable[[Request], Operation[Any]]


class Scan(TypedDict, total=False):
    """What `search` and `aggregate` scan. An expression is the source of a function, such as `s => s.balance < 0`."""

    table: str
    """The field of a table. The expressions then get its rows instead of the instance."""
    where: str
    at: datetime
    """A past time. Default: now."""


@dataclass(frozen=True)
class Match:
    """An instance, as `NAME/KEY`, or one of its rows, which then has a `key`."""

    instance: str
    key: Any
    value: Any


@dataclass(frozen=True)
class Group:
    """The matches for which `by` has this `value`."""

    value: Any
    count: int
    sum: float


def _page(fetch: Fetch, path: str, scan: Scan, fields: dict[str, str | None]) -> Operation[Any]:
    """A result that lacks some instances would look complete, so those fail the query."""
    body = {
        **fields,
        "where": scan.get("where"),
        "table": {"field": scan["table"]} if "table" in scan else None,
        "at_ms": round(scan["at"].timestamp() * 1000) if "at" in scan else None,
        "limit": _PAGE_SIZE,
    }
    request = Request("POST", f"{path}/query", body=encode(body, "query"), requires="rows", is_read=True)
    page = yield from fetch(request)
    if page.get("threw"):
        raise TroupeError(f"an expression threw for {page['threw_first']}", code="E-query-failed")
    if page.get("gone"):
        raise TroupeError("the history of some instances at that time has been pruned", code="E-gone")
    return page


def search(fetch: Fetch, path: str, select: str | None, scan: Scan) -> Operation[None]:
    cursor = None
    while True:
        page = yield from _page(fetch, path, scan, {"select": select, "cursor": cursor})
        for row in page["rows"]:
            yield Emit(Match(row["instance"], row.get("key"), row["value"]))
        if (cursor := page.get("next")) is None:
            return


def aggregate(fetch: Fetch, path: str, by: str | None, total: str | None, scan: Scan) -> Operation[list[Group]]:
    groups: dict[str, Group] = {}
    cursor = None
    while True:
        page = yield from _page(fetch, path, scan, {"by": by or "() => null", "sum": total, "cursor": cursor})
        for text, count in page.get("groups", {}).items():
            known = groups.get(text) or Group(json.loads(text), 0, 0)
            groups[text] = Group(known.value, known.count + count, known.sum + page.get("sums", {}).get(text, 0))
        if (cursor := page.get("next")) is None:
            return [groups[text] for text in sorted(groups)]
