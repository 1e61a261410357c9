"""The requests of watches, user tokens and pages of a list. Mock nodes produce the responses."""

import asyncio
import json
from dataclasses import dataclass
from datetime import UTC, datetime
from urllib.parse import parse_qsl, urlsplit

import pytest
from support import DROP, HANG, eventually, problem

import troupe

NOW = datetime.now(UTC)


@dataclass
class Card:
    text: str


def view(**fields):
    return 200, fields


def query_of(request):
    return dict(parse_qsl(urlsplit(request.path).query))


def test_a_watch_skips_polls_without_a_change_and_outlasts_an_outage(connect, mock):
    outage = [DROP, (500, b"<html>"), problem(503, "E-unavailable")]
    changes = [view(version="2", value=5), problem(422, "E-query-failed")]
    node = mock(view(version="1"), view(version="1"), view(), *outage, *changes)
    values = connect(node.url, timeout=0.01).workflow("W", "a/b").watch("page", {"size": (1,)}, result_type=int)
    assert (next(values), len(node.requests)) == (None, 1)
    assert next(values) == 5
    with pytest.raises(troupe.TroupeError, match="E-query-failed"):
        next(values)
    assert node.requests[0].path.startswith("/v1/workers/W/instances/a%2Fb/watch/page?")
    assert query_of(node.requests[0]) == {"args": '[{"size":[1]}]', "wait": "20000"}
    assert [query_of(request).get("after") for request in node.requests] == [None, *"1111112"]


def test_get_waits_for_the_first_result_but_gives_up_in_an_outage(connect, mock):
    node = mock(view(), view(version="1", value=5), view(), (200, []), problem(503, "E-unavailable"))
    count = connect(node.url, timeout=0.01).reactive("Count", ["a"])
    assert count.get() == 5
    assert node.requests[0].path.startswith("/v1/reactive/Count/watch?")
    with pytest.raises(troupe.WaitTimeout):
        count.get(timeout=0)
    with pytest.raises(troupe.TroupeError, match="E-bad-response"):
        count.get()
    with pytest.raises(troupe.Unavailable):
        count.get()


async def test_cancellation_ends_a_watch_that_waits(mock):
    node = mock(HANG)
    async with troupe.AsyncClient(node.url) as client:
        waiting = asyncio.ensure_future(anext(client.actor("W", "k").watch("cards")))
        await eventually(lambda: node.requests)
        waiting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiting


def test_a_token_request_has_the_names_of_the_api_and_its_outcome_is_never_unknown(connect, mock):
    node = mock((200, {"token": "secret", "expires_at_ms": 5000}), problem(500, "E-internal"))
    client = connect(node.url)
    page = {"name": "page", "args": [None], "more_args": True}
    others = [{"worker": "B", "key_prefix": "ann/", "output": True}, {"reactive": "Count", "args": [["a"]]}]
    allow = [{"worker": "A", "key": 7, "methods": ["add"], "values": ["cards", page]}, *others]
    issued = client.issue_user_token("ann", allow=allow, claims={"a": 1}, expires_in=1.5, limits={"subscriptions": 3})
    assert (issued.token, issued.expires_at.timestamp(), "secret" in repr(issued)) == ("secret", 5, False)
    assert json.loads(node.requests[0].body) == {
        "user": "ann",
        "claims": {"a": 1},
        "expires_in_ms": 1500,
        "allow": [{"worker": "A", "key": "7", "methods": ["add"], "values": [{"name": "cards"}, page]}, *others],
        "limits": {"subscriptions": 3},
    }
    with pytest.raises(troupe.TroupeError) as caught:
        client.issue_user_token("ann", allow=allow)
    assert (type(caught.value), caught.value.code) == (troupe.TroupeError, "E-internal")


def test_a_page_is_filled_from_short_ones_and_asks_only_for_the_remainder(connect, mock):
    def part(keys, cursor=None):
        return 200, {"instances": [{"key": key} for key in keys], "next": cursor}

    node = mock(part("a", "1"), part("", "2"), part("bc", "3"), part("d"))
    client = connect(node.url)
    plain = {"city": "a&b", "paid": True, "cents": 100.0, "small": 0.00001, "tiny": 1.5e-7}
    labels = plain | {"status": ("open", 1), "priority": {"gte": 3}}
    conditions = {"labels": labels, "where": {"band": "low"}, "sort": "-priority", "page_size": 3}
    assert client.page("W", **conditions) == {"instances": [{"key": key} for key in "abc"], "next": "3"}
    assert client.page("W", cursor="3", **conditions) == {"instances": [{"key": "d"}], "next": None}
    queries = [query_of(request) for request in node.requests]
    positions = [(query["limit"], query.get("cursor")) for query in queries]
    assert positions == [("3", None), ("2", "1"), ("2", "2"), ("3", "3")]
    assert queries[0] == {
        "where": "band=low&city=a%26b&paid=true&cents=100&small=0.00001&tiny=1.5e-7",
        "labels": '{"status":{"in":["open",1]},"priority":{"gte":3}}',
        "sort": "-priority",
        "limit": "3",
    }


@pytest.mark.parametrize("value", [NOW, {1}, b"a", Card("a"), float("nan"), 2**60 + 1, {1: "a"}])
def test_an_argument_that_json_would_change_is_refused_with_its_path(dead_url, value):
    with troupe.Client(dead_url) as client:
        for refused in (
            lambda: client.actor("W", "k").watch("page", 1, {"at": value}),
            lambda: client.reactive("Count", 1, {"at": value}),
            lambda: client.issue_user_token("ann", allow=[{"reactive": "Count", "args": [1, {"at": value}]}]),
        ):
            with pytest.raises(troupe.InvalidValue, match=r"args('\])?\[1\]\['at'\]"):
                refused()


@pytest.mark.parametrize(
    ("grant", "message"),
    [
        ({"worker": "W", "key": None}, "must be a non-empty string"),
        ({"worker": "W", "key_prefix": None}, "must be a string"),
        ({"worker": "W", "key": None, "key_prefix": "a/"}, "exactly one"),
        ({"worker": "W"}, "exactly one"),
        ({"worker": "W", "key": "k", "values": "cards"}, "must be a list"),
        ({"reactive": "Count", "args": None, "more_args": True}, "must be a list"),
        ({"reactive": "Count", "arg": ["a"], "more_args": True}, "is unknown"),
    ],
)
def test_a_grant_that_could_allow_too_much_is_refused(dead_url, grant, message):
    with troupe.Client(dead_url) as client, pytest.raises(troupe.InvalidValue, match=rf"allow\[0\].*{message}"):
        client.issue_user_token("ann", allow=[grant])


def test_invalid_conditions_of_a_list_are_refused(dead_url):
    with troupe.Client(dead_url) as client:
        for due in ({"gte": NOW}, {"gte": None}, {"gte": float("nan")}, {"min": 1}, {}, NOW, None, [None]):
            with pytest.raises(troupe.InvalidValue, match=r"labels\['due'\]"):
                client.page(labels={"due": due})
        with pytest.raises(troupe.InvalidValue, match="needs a worker"):
            client.page(sort="due")
