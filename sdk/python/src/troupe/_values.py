"""Converts between Python values and the JSON that workers can represent exactly."""

import dataclasses
import functools
import json
import math
import re
from collections.abc import Iterator, Mapping
from datetime import timedelta
from typing import Any, TypeAlias

import pydantic_core
from pydantic import BaseModel, TypeAdapter, ValidationError
from typing_extensions import TypeVar

from troupe._errors import InvalidValue, UnexpectedValue

T = TypeVar("T", default=Any)
ResultType: TypeAlias = type[T] | TypeAdapter[T] | None
Duration: TypeAlias = float | timedelta | str
"""Seconds, a `timedelta`, or a string such as `"90m"` or `"2d"`."""

_INTEGER_MAX = 2**53
# Any integer beyond 2^53 has this many digits, so most values need no walk in Python.
_MANY_DIGITS = re.compile(rb"\d{16}")
_UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000}


def _simplify(value: object) -> object:
    """Converts a value that `json` does not know, such as a model, a `datetime` or a `UUID`."""
    if isinstance(value, BaseModel):
        # In JSON mode pydantic would silently replace some NaNs with null.
        if _find_problem(value.model_dump(), "", floats_only=True):
            raise ValueError("it contains a number that is not finite")
        return value.model_dump(mode="json", by_alias=True)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, set | frozenset):
        return list(value)
    if isinstance(value, bytes | bytearray | memoryview):
        raise TypeError("binary data has no JSON form; encode it, for example as base64")
    if not isinstance(value, Iterator):
        try:
            return pydantic_core.to_jsonable_python(value)
        except pydantic_core.PydanticSerializationError:
            pass
    raise TypeError(f"an object of type {type(value).__name__} has no JSON form")


_dumps = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_simplify).encode


def _find_problem(value: object, path: str, *, floats_only: bool = False) -> str | None:
    """Describes the first part of a value that cannot be sent."""
    if isinstance(value, float):
        return None if math.isfinite(value) else f"{path} is {json.dumps(value)}, which JSON cannot represent"
    if isinstance(value, dict | list | tuple | set | frozenset):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if problem := _find_problem(item, f"{path}[{key!r}]", floats_only=floats_only):
                return problem
        return None
    if floats_only or value is None or isinstance(value, str):
        return None
    if isinstance(value, int):
        return f"{path} is an integer beyond 2^53; send it as a string" if abs(value) > _INTEGER_MAX else None
    if isinstance(value, BaseModel) and (problem := _find_problem(value.model_dump(), path, floats_only=True)):
        return problem
    try:
        return _find_problem(_simplify(value), path)
    except (TypeError, ValueError) as error:
        return f"{path}: {error}"


def encode(value: object, name: str) -> bytes:
    """Returns a value as one line of JSON. Raises `InvalidValue`, which refers to the value as `name`."""
    try:
        data = _dumps(value).encode()
        problem = _find_problem(value, name) if _MANY_DIGITS.search(data) else None
    except (TypeError, ValueError, RecursionError) as error:
        try:
            problem = _find_problem(value, name) or f"{name}: {error}"
        except RecursionError:
            problem = f"{name} is circular or nested too deeply"
    if problem:
        raise InvalidValue(f"cannot serialize: {problem}", code="E-bad-body")
    return data


def decode(data: bytes) -> Any:
    """Parses JSON. Raises `ValueError`."""
    try:
        return pydantic_core.from_json(data)
    except ValueError:
        # The faster parser rejects deep nesting and unpaired surrogates, both of which a script can produce.
        return json.loads(data)


def validate(adapter: TypeAdapter[T], value: object) -> T:
    """Validates parsed JSON by pydantic's rules for JSON, under which even a strict model reads dates from strings."""
    try:
        return adapter.validate_json(pydantic_core.to_json(value))
    except pydantic_core.PydanticSerializationError:
        pass
    except ValidationError as error:
        if error.errors()[0]["type"] != "json_invalid":
            raise
    # As in `decode`: the value is deeply nested or has an unpaired surrogate.
    return adapter.validate_python(value)


def describe(error: ValidationError, name: str) -> str:
    """Summarizes a validation error in one line, without the input, which may be confidential."""
    parts = [f"{'.'.join(map(str, (name, *item['loc'])))}: {item['msg']}" for item in error.errors()[:10]]
    return "; ".join(parts)


@functools.lru_cache(maxsize=256)
def _adapter(annotation: Any) -> TypeAdapter[Any]:
    return TypeAdapter(annotation)


def adapter_for(result_type: Any) -> TypeAdapter[Any] | None:
    """Prepares a `result_type`. Call this before a write, so that an unusable type fails without an effect."""
    return result_type if result_type is None or isinstance(result_type, TypeAdapter) else _adapter(result_type)


def convert(value: Any, adapter: TypeAdapter[Any] | None, name: str) -> Any:
    """Returns a received value as the type that the caller asked for. Raises `UnexpectedValue`."""
    if adapter is None:
        return value
    try:
        return validate(adapter, value)
    except ValidationError as error:
        unexpected = UnexpectedValue(f"does not match result_type: {describe(error, name)}", code="E-bad-response")
        unexpected.value = value
        raise unexpected from error


def milliseconds(duration: Duration) -> int:
    """Converts a duration. Raises `ValueError` if it is negative or malformed."""
    if isinstance(duration, str):
        match = re.fullmatch(r"(\d+(?:\.\d+)?)(ms|[smhdw])", duration)
        total = float(match[1]) * _UNITS_MS[match[2]] if match else math.nan
    else:
        total = (duration.total_seconds() if isinstance(duration, timedelta) else duration) * 1000
    if not 0 <= total <= _INTEGER_MAX:
        raise ValueError(f'invalid duration {duration!r}; expected seconds, a timedelta or a string such as "90m"')
    return round(total)
