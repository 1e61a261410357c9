import enum
import json
import re
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Any
from uuid import UUID

import pytest
from pydantic import BaseModel, Field, TypeAdapter

import troupe
from troupe._values import decode, encode, milliseconds, validate


class Line(BaseModel, strict=True):
    unit_price: Any = Field(alias="unitPrice")
    at: datetime = datetime(2030, 1, 2, tzinfo=timezone.utc)


@dataclass
class Basket:
    lines: object


class Colour(enum.Enum):
    RED = "red"


def circular():
    value = []
    value.append(value)
    return value


def test_common_types_become_json():
    value = [Basket((Line(unitPrice=2**53),)), UUID(int=1), Decimal("1.10"), Colour.RED, {1}, "1" * 30 + "\n", 1e300]
    data = encode(value, "value")
    assert b"\n" not in data
    assert json.loads(data) == [
        {"lines": [{"unitPrice": 2**53, "at": "2030-01-02T00:00:00Z"}]},
        *(str(UUID(int=1)), "1.10", "red", [1], "1" * 30 + "\n", 1e300),
    ]


@pytest.mark.parametrize(
    ("value", "cause"),
    [
        ({"a": [1, float("nan")]}, "value['a'][1] is NaN"),
        (float("-inf"), "value is -Infinity"),
        (Basket([Line(unitPrice=float("nan"))]), "value['lines'][0]['unit_price'] is NaN"),
        ({"id": 2**53 + 1}, "value['id'] is an integer beyond 2^53"),
        (Line(unitPrice=-(2**64)), "value['unitPrice'] is an integer beyond 2^53"),
        pytest.param([10**5000], "value[0] is an integer beyond 2^53", id="huge"),
        ({"a": object()}, "value['a']: an object of type object has no JSON form"),
        (Line(unitPrice=object()), "object"),
        (Basket, "type"),
        (b"bytes", "base64"),
        (iter([1]), "list_iterator"),
        ({(1, 2): 3}, "keys must be"),
        ("\ud800", "surrogates"),
        (circular(), "circular"),
    ],
)
def test_values_without_an_exact_json_form_are_rejected(value, cause):
    with pytest.raises(troupe.InvalidValue, match=re.escape(cause)):
        encode(value, "value")


def test_everything_that_a_script_can_send_is_read():
    assert validate(TypeAdapter(list[str]), decode(b'["\\ud800"]')) == ["\ud800"]
    deep = decode(b"[" * 250 + b"]" * 250)
    assert validate(TypeAdapter(list[Any]), deep) == deep
    assert validate(TypeAdapter(Line), {"unitPrice": 1, "at": "2031-01-01T00:00:00Z"}).at.year == 2031


def test_durations():
    assert [milliseconds(each) for each in (1.5, "250ms", "2d", timedelta(minutes=1))] == [1500, 250, 172800000, 60000]
    for invalid in (-1, "2 days", "5", float("inf"), float("nan")):
        with pytest.raises(ValueError, match="invalid duration"):
            milliseconds(invalid)
