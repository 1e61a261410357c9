import enum
import itertools
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
from pydantic import BaseModel, Field, Secret, SecretBytes, SecretStr, TypeAdapter, field_serializer

import troupe
from troupe._encoding import encode
from troupe._values import decode, milliseconds, validate


class Line(BaseModel, strict=True):
    unit_price: Any = Field(alias="unitPrice")
    at: datetime = datetime(2030, 1, 2, tzinfo=UTC)


@dataclass
class Basket:
    lines: object


class Colour(enum.Enum):
    RED = "red"


class Login(BaseModel, frozen=True):
    password: SecretStr


class Team(BaseModel):
    logins: set[Login] = set()


class Lazy(BaseModel):
    numbers: Iterable[int]


class Revealed(BaseModel):
    token: SecretStr
    hidden: SecretStr = Field(SecretStr("h"), exclude=True)
    note: str = "**********"

    @field_serializer("token", when_used="json")
    def reveal(self, token):
        return token.get_secret_value()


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


def test_keys_large_numbers_and_revealed_secrets_are_sent():
    keys = {date(2026, 3, 4): 1, UUID(int=1): 2, Colour.RED: 3, 2**70: 4, None: 5, True: 6, 1.5: 7, Decimal("2.0"): 8}
    expected = ["2026-03-04", str(UUID(int=1)), "red", str(2**70), "null", "true", "1.5", "2.0"]
    assert list(json.loads(encode(keys, "value"))) == expected
    assert json.loads(encode(Revealed(token="t"), "value")) == {"token": "t", "note": "**********"}
    subclasses = [type("Sub", (kind,), {})(value) for kind, value in [(str, "s"), (int, 1), (float, 0.5)]]
    assert encode(subclasses, "value") == b'["s",1,0.5]'
    assert encode([10**18, -1152921504606847000], "value") == b"[1000000000000000000,-1152921504606847000]"


@pytest.mark.parametrize(
    ("value", "cause"),
    [
        ({"a": [1, float("nan")]}, "value['a'][1] is NaN"),
        (float("-inf"), "value is -Infinity"),
        (Basket([Line(unitPrice=float("nan"))]), "value['lines'][0]['unitPrice'] is NaN"),
        ({"id": 2**53 + 1}, "value['id'] is an integer beyond 2^53"),
        (Line(unitPrice=-(2**64)), "value['unitPrice'] is an integer beyond 2^53"),
        pytest.param([10**5000], "value[0] is an integer beyond 2^53", id="huge"),
        ({"a": object()}, "value['a'] is an object of type object"),
        (Line(unitPrice=object()), "object"),
        (Basket, "type"),
        (b"bytes", "base64"),
        (iter([1]), "list_iterator"),
        ({(1, 2): 3}, "keys must be"),
        ("\ud800", "surrogates"),
        (circular(), "circular"),
        ([2**60], "value[0] is an integer beyond 2^53"),
        ({"a": ["\ud800"]}, "value['a'][0] has unpaired surrogates"),
        ({"a": {"\ud800": 1}}, "value['a']['\\ud800'] has unpaired surrogates"),
        (Line(unitPrice=["\ud800"]), "value['unitPrice'][0] has unpaired surrogates"),
        ([SecretStr("s")], "value[0] is a secret"),
        ({SecretStr("s"): 1}, "is a secret"),
        (Basket([Login(password="s")]), "value['lines'][0]['password'] is a secret"),
        (Line(unitPrice={1: [SecretBytes(b"s")]}), "value['unitPrice'][1][0] is a secret"),
        (Line(unitPrice=Secret[int](5)), "value['unitPrice'] is a secret"),
        (Team(logins={Login(password="s")}), "value['logins'][0]['password'] is a secret"),
        (Lazy(numbers=itertools.count()), "value['numbers'] is an iterator"),
        ({"a": {1: 1, "1": 2}}, "value['a']['1'] collides"),
        (Line(unitPrice={Colour.RED: 1, "red": 2}), "value['unitPrice']['red'] collides"),
        (Line(unitPrice=[b"\xff"]), "value['unitPrice'][0] is binary data"),
        ({"results": [ValueError("full")]}, "value['results'][0] is an object of type ValueError"),
        (Line(unitPrice=[ValueError("full")]), "value['unitPrice'][0] is an object of type ValueError"),
        (Line(unitPrice=circular()), "circular"),
        pytest.param({"files": ["x" * 2**20] * 10**5}, "value['files'][17] makes the value too large", id="100 GB"),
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
    vectors = json.loads((Path(__file__).parents[3] / "tests/durations.json").read_text())
    assert {text: milliseconds(text) for text in vectors["valid"]} == vectors["valid"]
    for invalid in (-1, float("inf"), float("nan"), *vectors["invalid"]):
        with pytest.raises(ValueError, match="invalid duration"):
            milliseconds(invalid)


def test_none_stays_none_and_an_undefined_argument_selects_the_default():
    shop = troupe.Service("Shop")
    shop.handler(lambda a=1, b=2, c=3: [a, b, c], name="run")
    handler = shop._handlers["run"]
    handler.prepare()
    assert handler.invoke({"type": "run", "args": [None, None, 0], "omitted": [1]}, None) == [None, 2, 0]
