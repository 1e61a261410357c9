"""Parses and validates the JSON that workers send, and converts durations."""

import functools
import json
import math
import re
from datetime import timedelta
from fractions import Fraction
from typing import Any, TypeAlias, TypeVar

import pydantic_core
from pydantic import TypeAdapter, ValidationError

from troupe._encoding import INTEGER_MAX
from troupe._errors import UnexpectedValue

T = TypeVar("T", default=Any)
Input = TypeVar("Input", default=Any)
Result = TypeVar("Result", default=Any)
ResultType: TypeAlias = type[T] | TypeAdapter[T] | None
type Duration = float | timedelta | str
"""Seconds, a `timedelta`, or a string such as `"90m"`, `"1h30m"` or `"2 days"`."""

_UNITS_MS = {
    "w|wks?|weeks?": Fraction(604_800_000),
    "d|days?": Fraction(86_400_000),
    "h|hrs?|hours?": Fraction(3_600_000),
    "m|mins?|minutes?": Fraction(60_000),
    "s|secs?|seconds?": Fraction(1000),
    "ms|msecs?|millis?|milliseconds?": Fraction(1),
    "us|usecs?|micros?|microseconds?": Fraction(1, 1000),
    "ns|nsecs?|nanos?|nanoseconds?": Fraction(1, 1_000_000),
}
# A comma before exactly three digits may separate thousands.
_NUMBER = r"\d+(?:\.\d*|,\d{1,2}|,\d{4,})?|\.\d+"
_DURATION = r"\+?" + "".join(rf"(?:({_NUMBER}) ?(?:{names})(?:(?:,? )?(?=\d)|\Z))?" for names in _UNITS_MS)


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
        total = _parse_duration(duration)
    else:
        total = (duration.total_seconds() if isinstance(duration, timedelta) else duration) * 1000
    if not 0 <= total <= INTEGER_MAX:
        raise ValueError(f'invalid duration {duration!r}; expected seconds, a timedelta or a string such as "90m"')
    return round(total)


def _parse_duration(text: str) -> float:
    """Returns whole milliseconds, rounded as a node rounds them, or NaN."""
    match = re.fullmatch(_DURATION, text)
    if not match or not any(match.groups()):
        return math.nan
    parts = zip(match.groups("0"), _UNITS_MS.values(), strict=True)
    total = sum(Fraction(number.replace(",", ".")) * size for number, size in parts)
    return math.ceil(total) if re.fullmatch(r"[\d.]+(ms|[smhdw])", text) else math.floor(total)
