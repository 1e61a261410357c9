"""The request for a token with which a page connects.

A missing or misspelled part of a grant could allow more than intended, so it is an error.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, NotRequired, Required, TypedDict

from troupe._encoding import encode_exactly
from troupe._errors import InvalidValue
from troupe._values import Duration, milliseconds


class ValueGrant(TypedDict):
    """Allows a query with exactly `args`, or with `more_args` all arguments that start with them."""

    name: str
    args: NotRequired[Sequence[object]]
    more_args: NotRequired[bool]


class WorkerGrant(TypedDict, total=False):
    """What a user may do with the instance that has `key`, or with all whose key starts with `key_prefix`."""

    worker: Required[str]
    key: str | int
    key_prefix: str
    """Must end with a separator, such as `/`."""
    methods: Sequence[str]
    values: Sequence[str | ValueGrant]
    """Getters and queries. A plain name allows one without arguments."""
    output: bool
    presence: bool


class ReactiveGrant(TypedDict):
    """Allows a reactive function with exactly `args`, or with `more_args` all arguments that start with them."""

    reactive: str
    args: NotRequired[Sequence[object]]
    more_args: NotRequired[bool]


type UserGrant = WorkerGrant | ReactiveGrant


class UserLimits(TypedDict, total=False):
    """The limits of each connection."""

    message_bytes: int
    frames_per_second: int
    subscriptions: int


@dataclass(frozen=True)
class UserToken:
    """A token for a page. Its `repr` leaves out the token, which must not reach a log."""

    token: str = field(repr=False)
    expires_at: datetime


def encode_request(
    user: str,
    allow: Sequence[UserGrant],
    claims: Mapping[str, object] | None,
    expires_in: Duration | None,
    limits: UserLimits | None,
) -> bytes:
    request: dict[str, object] = {
        "user": _text(user, "user"),
        "allow": [_grant(grant, f"allow[{index}]") for index, grant in enumerate(_list(allow, "allow"))],
    }
    if claims is not None:
        request["claims"] = claims
    if limits is not None:
        request["limits"] = _fields(limits, "limits", UserLimits)
    if expires_in is not None:
        try:
            request["expires_in_ms"] = milliseconds(expires_in)
        except (TypeError, ValueError) as error:
            raise InvalidValue(f"expires_in: {error}", code="E-bad-request") from None
    return encode_exactly(request, "request")


def _grant(given: object, path: str) -> dict[str, Any]:
    if isinstance(given, Mapping) and "reactive" in given:
        return _with_arguments(_fields(given, path, ReactiveGrant), path, "reactive")
    grant = _fields(given, path, WorkerGrant)
    _text(grant.get("worker"), f"{path}['worker']")
    if ("key" in grant) == ("key_prefix" in grant):
        raise _invalid(path, "must have exactly one of key and key_prefix")
    if "key" in grant:
        grant["key"] = str(grant["key"]) if type(grant["key"]) is int else _text(grant["key"], f"{path}['key']")
    elif not isinstance(grant["key_prefix"], str):
        raise _invalid(f"{path}['key_prefix']", "must be a string")
    _list(grant.get("methods", []), f"{path}['methods']")
    if "values" in grant:
        values = enumerate(_list(grant["values"], f"{path}['values']"))
        grant["values"] = [_value(value, f"{path}['values'][{index}]") for index, value in values]
    return grant


def _value(given: object, path: str) -> dict[str, Any]:
    if isinstance(given, str):
        return {"name": given}
    return _with_arguments(_fields(given, path, ValueGrant), path, "name")


def _with_arguments(grant: dict[str, Any], path: str, name: str) -> dict[str, Any]:
    _text(grant.get(name), f"{path}[{name!r}]")
    _list(grant.get("args", []), f"{path}['args']")
    return grant


def _fields(given: object, path: str, shape: type) -> dict[str, Any]:
    """Returns a copy of a mapping that has only the keys of a `TypedDict`."""
    if not isinstance(given, Mapping):
        raise _invalid(path, "must be a dict")
    for name in given:
        if name not in shape.__annotations__:
            raise _invalid(f"{path}[{name!r}]", f"is unknown; expected {', '.join(shape.__annotations__)}")
    return dict(given)


def _list(given: object, path: str) -> Sequence[object]:
    if not isinstance(given, list | tuple):
        raise _invalid(path, "must be a list")
    return given


def _text(given: object, path: str) -> str:
    if not isinstance(given, str) or not given:
        raise _invalid(path, "must be a non-empty string")
    return given


def _invalid(path: str, problem: str) -> InvalidValue:
    return InvalidValue(f"{path} {problem}", code="E-bad-request")
