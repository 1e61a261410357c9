"""Converts Python values to the JSON that workers can represent exactly, or names the part that has no such form."""

import contextlib
import dataclasses
import enum
import json
import math
from collections import deque
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping
from decimal import Decimal
from typing import Any

import pydantic_core
from pydantic import BaseModel

from troupe._errors import InvalidValue

INTEGER_MAX = 2**53
# No node accepts more than these. They also bound the work for a value that contains itself, or one part many times.
_DEPTH_MAX = 256
_BYTES_MAX = 18 * 1024 * 1024
_ITEM_BYTES = 8
_SEQUENCES = (list, tuple, set, frozenset, deque)
_MASK = "**********"
_PATH_PARTS = 12
_SECRET = "is a secret, which pydantic would mask; send `get_secret_value()`, or give the field a serializer"


class _Refusal(Exception):
    """`path` grows, innermost part first, as the exception passes through the containers."""

    def __init__(self, problem: str, code: str = "E-bad-body") -> None:
        self.problem, self.code = problem, code
        self.path: list[object] = []

    def at(self, key: object) -> _Refusal:
        self.path.append(key)
        return self

    def error(self, name: str) -> InvalidValue:
        parts = [f"[{key!r:.60}]" for key in reversed(self.path)]
        path = name + "".join(parts[:_PATH_PARTS]) + ("..." if len(parts) > _PATH_PARTS else "")
        status = 413 if self.code == "E-too-large" else None
        return InvalidValue(f"cannot serialize: {path} {self.problem}", code=self.code, status=status)


def encode(value: object, name: str) -> bytes:
    """Returns a value as one line of JSON. Raises `InvalidValue`, which refers to the value as `name`."""
    try:
        plain = _plain(value, 0, [_BYTES_MAX])
    except _Refusal as refusal:
        raise refusal.error(name) from refusal.__cause__
    except RecursionError:
        raise _Refusal("is circular or nested too deeply").error(name) from None
    try:
        return pydantic_core.to_json(plain)
    except ValueError:
        # As in `decode`, the faster library has a lower limit on nesting.
        return json.dumps(plain, ensure_ascii=False, separators=(",", ":")).encode()


def encode_exactly(value: object, name: str) -> bytes:
    """Like `encode`, but also refuses a value that `encode` would convert, such as a `datetime`, a set or a model."""
    # First, because this also refuses cycles and bounds the size.
    data = encode(value, name)
    try:
        _check_exact(value)
    except _Refusal as refusal:
        raise refusal.error(name) from None
    return data


def _check_exact(value: object) -> None:
    if value is None or isinstance(value, str | int | float):
        return
    if not isinstance(value, Mapping | list | tuple):
        raise _Refusal(f"is an object of type {type(value).__name__}, which JSON would change; convert it first")
    for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
        try:
            if isinstance(value, Mapping) and not isinstance(key, str):
                raise _Refusal("has a key that is not a string, which JSON would change; convert it first")
            _check_exact(item)
        except _Refusal as refusal:
            refusal.at(key)
            raise


def _plain(value: Any, depth: int, budget: list[int]) -> object:
    """Returns a copy that has only JSON's types, and subtracts a lower bound of its size from `budget[0]`."""
    kind = type(value)
    if kind is str:
        budget[0] -= len(value)
        if budget[0] < 0:
            raise _too_large()
        return value if value.isascii() else _text(value)
    if kind is int:
        return value if -INTEGER_MAX <= value <= INTEGER_MAX else _large_integer(value)
    if kind is dict:
        return _object(value.items(), len(value), depth, budget)
    if value is None or kind is bool:
        return value
    if kind is float:
        return _finite(value)
    if isinstance(value, _SEQUENCES):
        return _array(value, depth, budget)
    try:
        if isinstance(value, BaseModel):
            return _model(value, depth, budget)
        if isinstance(value, Mapping):
            return _object(value.items(), len(value), depth, budget)
        return _plain(_simplify(value), depth, budget)
    except (_Refusal, RecursionError):
        raise
    except Exception as error:
        raise _Refusal(f"cannot be converted: {error}") from error


def _too_large() -> _Refusal:
    return _Refusal("makes the value too large; store large data elsewhere and send a reference", "E-too-large")


def _object(items: Iterable[tuple[Any, Any]], count: int, depth: int, budget: list[int]) -> dict[str, object]:
    budget[0] -= count * _ITEM_BYTES
    if budget[0] < 0 or depth >= _DEPTH_MAX:
        raise _too_large() if budget[0] < 0 else _Refusal("is circular or nested too deeply")
    plain: dict[str, object] = {}
    for key, item in items:
        try:
            name = key if type(key) is str and key.isascii() else _key(key)
            if name in plain:
                raise _collision(name)
            budget[0] -= len(name)
            plain[name] = _plain(item, depth + 1, budget)
        except _Refusal as refusal:
            refusal.at(key)
            raise
    return plain


def _array(items: Collection[object], depth: int, budget: list[int]) -> list[object]:
    budget[0] -= len(items) * _ITEM_BYTES
    if budget[0] < 0 or depth >= _DEPTH_MAX:
        raise _too_large() if budget[0] < 0 else _Refusal("is circular or nested too deeply")
    plain: list[object] = []
    try:
        for item in items:
            plain.append(_plain(item, depth + 1, budget))
    except _Refusal as refusal:
        refusal.at(len(plain))
        raise
    return plain


def _collision(name: str) -> _Refusal:
    return _Refusal(f"collides with another key, because both become {name!r:.60}")


def _key(key: object) -> str:
    if isinstance(key, int) and not isinstance(key, bool | enum.Enum) and key.bit_length() < 4096:
        return int.__repr__(key)
    plain = _plain(key, 0, [_BYTES_MAX])
    if isinstance(plain, dict | list):
        raise _Refusal("has an unusable key; keys must be strings, numbers, enums, dates, UUIDs or decimals")
    return plain if isinstance(plain, str) else json.dumps(plain)


def _text(text: str) -> str:
    try:
        text.encode()
    except UnicodeEncodeError as error:
        raise _Refusal(f"has unpaired surrogates, the first at index {error.start}") from None
    return text


def _finite(number: float) -> float:
    if not math.isfinite(number):
        raise _Refusal(f"is {json.dumps(number)}, which JSON cannot represent")
    return number


def _large_integer(number: int) -> int:
    """Accepts the integers that a worker prints with the same digits, which include all that it can return."""
    if abs(number) >= 10**21 or Decimal(repr(float(number))) != number:
        raise _Refusal("is an integer beyond 2^53, which a worker would round; send it as a string")
    return number


def _simplify(value: Any) -> object:
    """Converts one level of a value such as a dataclass, a `datetime` or a `UUID`."""
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, int):
        return int.__int__(value)
    if isinstance(value, float):
        return float.__float__(value)
    if hasattr(type(value), "get_secret_value"):
        raise _Refusal(_SECRET)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, bytes | bytearray | memoryview):
        raise _Refusal("is binary data, which has no JSON form; encode it, for example as base64")
    _refuse_iterator(value)
    with contextlib.suppress(pydantic_core.PydanticSerializationError):
        return pydantic_core.to_jsonable_python(value)
    raise _Refusal(f"is an object of type {type(value).__name__}, which has no JSON form")


def _refuse_iterator(value: object) -> None:
    if isinstance(value, Iterator | AsyncIterator):
        raise _Refusal(f"is an iterator ({type(value).__name__}); send a list, or stream it with `context().emit`")


def _model(model: BaseModel, depth: int, budget: list[int]) -> object:
    """Uses the model's own serializers, but refuses what pydantic's JSON mode would silently replace."""
    fields = _fields(model)
    # First, because JSON mode exhausts iterators, even endless ones.
    has_secrets = _check_fields(fields, None)
    try:
        dumped = model.model_dump(mode="json", by_alias=True)
    except ValueError:
        _plain(fields, depth, budget)  # pydantic does not name the field
        raise
    if has_secrets:
        _check_fields(fields, dumped)
    return _plain(dumped, depth, budget)


def _fields(model: BaseModel) -> object:
    try:
        return model.model_dump(by_alias=True)
    except TypeError:
        # A set of models cannot be dumped as a set of dictionaries.
        return dict(model)


def _check_fields(value: Any, dumped: Any) -> bool:
    """Returns whether `value` has secrets. `dumped` is its JSON form or that of the nearest container, if known."""
    if value is None or isinstance(value, str | int):
        return False
    if isinstance(value, float):
        _finite(value)
        return False
    if isinstance(value, BaseModel):
        return _check_fields(_fields(value), dumped)
    if hasattr(type(value), "get_secret_value"):
        is_intact = dumped is None or value.get_secret_value() in ("", b"", dumped)
        if not is_intact and (dumped == str(value) or _MASK in repr(dumped)):
            raise _Refusal(_SECRET)
        return True
    if not isinstance(value, (dict, *_SEQUENCES)):
        _refuse_iterator(value)
        return False
    if isinstance(value, dict):
        _check_keys(value)
    has_secrets = False
    for key, item in value.items() if isinstance(value, dict) else enumerate(value):
        try:
            has_secrets |= _check_fields(item, _part(dumped, key))
        except _Refusal as refusal:
            refusal.at(key)
            raise
    return has_secrets


def _check_keys(value: dict[object, object]) -> None:
    if all(type(key) is str for key in value):
        return
    names: set[str] = set()
    for key in value:
        if hasattr(type(key), "get_secret_value"):
            raise _Refusal(_SECRET).at(key)
        try:
            [name] = pydantic_core.to_jsonable_python({key: None})
        except (TypeError, ValueError):
            continue  # the field has a serializer for it, or the model cannot be dumped
        if name in names:
            raise _collision(name).at(key)
        names.add(name)


def _part(dumped: Any, key: Any) -> object:
    try:
        return dumped[key] if isinstance(dumped, dict | list) else dumped
    except (LookupError, TypeError):
        return dumped
