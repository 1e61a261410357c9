"""The conditions of a list of instances, and their query parameters."""

import math
from collections.abc import Mapping, Sequence
from datetime import datetime
from decimal import Decimal
from typing import Any, Literal, TypedDict
from urllib.parse import quote, urlencode

from troupe._encoding import encode
from troupe._errors import InvalidValue

type LabelValue = str | float | bool


class LabelRange(TypedDict, total=False):
    """The bounds of a label. Numbers compare as numbers."""

    gt: str | float
    gte: str | float
    lt: str | float
    lte: str | float


class Filter(TypedDict, total=False):
    """The conditions of `list` and `page`."""

    status: (
        Literal["waiting", "paused", "suspended", "backing-off", "completed", "failed", "killed", "cancelled"]
        | Literal["idle", "sleeping", "calling", "queued", "retrying", "deadlocked"]
    )
    labels: Mapping[str, LabelValue | Sequence[LabelValue] | LabelRange]
    """For each label, the required value, a list of allowed values, or a range."""
    where: Mapping[str, str]
    """Required labels, as text."""
    key_prefix: str
    since: datetime
    before: datetime
    program: str
    code: str
    """The code of the instance's last error."""
    order: Literal["address", "newest", "oldest"]
    sort: str
    """The label to sort by, with `-` before it for descending order. Needs a worker, and omits instances without it."""
    page_size: int


def list_query(worker: str | None, conditions: Filter) -> dict[str, Any]:
    query: dict[str, Any] = dict(conditions)
    if worker is None and query.get("sort") is not None:
        raise InvalidValue("`sort` needs a worker", code="E-bad-request")
    query["limit"] = query.pop("page_size", None)
    required = list(dict(query.get("where") or {}).items())
    others = {}
    for name, given in (query.get("labels") or {}).items():
        if _is_label_value(given):
            required.append((name, _label_text(given)))
        else:
            others[name] = _condition(f"labels[{name!r}]", given)
    query["where"] = urlencode(required, quote_via=quote) or None
    query["labels"] = encode(others, "labels") if others else None
    for name in ("since", "before"):
        if moment := query.pop(name, None):
            query[f"{name}_ms"] = round(moment.timestamp() * 1000)
    return query


def _is_label_value(value: object) -> bool:
    return isinstance(value, str | int) or (isinstance(value, float) and math.isfinite(value))


def _label_text(value: LabelValue) -> str:
    """Returns a value as JavaScript prints it, which is how a node stores a label."""
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    if value == 0:
        return "0"
    digits = Decimal(repr(float(value))).normalize()
    return format(digits, "f" if 1e-6 <= abs(value) < 1e21 else "e")


def _condition(path: str, given: object) -> object:
    """Refuses a `datetime`, whose text a numeric label would not match, and `None`, which is no bound."""
    if isinstance(given, list | tuple):
        for index, value in enumerate(given):
            if not _is_label_value(value):
                raise _invalid(f"{path}[{index}] must be a string, a finite number or a boolean")
        return {"in": given}
    if not isinstance(given, Mapping) or not given or not given.keys() <= LabelRange.__optional_keys__:
        raise _invalid(f"{path} must be a value, a list of values, or a range with gt, gte, lt or lte")
    for bound, value in given.items():
        if not _is_label_value(value) or isinstance(value, bool):
            raise _invalid(f"{path}[{bound!r}] must be a string or a finite number; convert it or leave it out")
    return given


def _invalid(message: str) -> InvalidValue:
    return InvalidValue(message, code="E-bad-request")
