"""Which requests are retried, and which error results. Mock nodes produce the faults."""

import json
import pickle
import time
from datetime import datetime

import pytest
from support import ACCEPTED, DROP, HANG, PATIENCE, problem

import troupe

UNKNOWN = problem(503, "E-outcome-unknown")
REQUEST_ID = "Troupe-Request-Id"
STREAM = {"Content_Type": "text/event-stream"}
RUN = (202, {"instance": "W/k", "run": "r1", "status": "waiting"})


def event(number):
    data = json.dumps({"id": f"0-{number}", "at_ms": 1, "message_id": "m", "message": number})
    return f"id: 0-{number}\ndata: {data}\n\n".encode()


@pytest.fixture
def no_cuts(monkeypatch):
    """On a busy machine, an immediate failure can take long enough to look like a proxy's timeout."""
    monkeypatch.setattr("troupe._exchange._CUT_SECONDS", float("inf"))


def test_retries_keep_their_key_across_nodes(connect, mock, dead_url):
    first, second = mock(DROP, UNKNOWN), mock(problem(429, "E-busy"), ACCEPTED)
    worker = connect([dead_url, first.url, second.url]).worker("W", "k")
    assert worker.send(1)["message"] == "m1"
    keys = {request.headers["Idempotency-Key"] for request in first.requests + second.requests}
    assert (len(first.requests), len(second.requests), len(keys)) == (2, 2, 1)
    worker.send(2)
    assert len(first.requests) == 2, "the client stays with the node that works"
    assert second.requests[-1].headers["Idempotency-Key"] not in keys


@pytest.fixture
def then_sleep(monkeypatch):
    """Returns a function that makes the machine sleep for some hours during a response."""
    real_time, slept = time.time, []
    monkeypatch.setattr(time, "time", lambda: real_time() + 3600 * sum(slept))
    return lambda hours, response: lambda request: slept.append(hours) or response


def test_a_write_in_doubt_is_not_repeated_once_its_key_may_be_forgotten(connect, mock, then_sleep):
    node = mock(then_sleep(22, DROP), then_sleep(2, DROP), ACCEPTED)
    with pytest.raises(troupe.OutcomeUnknown, match="too old") as caught:
        connect(node.url).worker("W", "k").send(1)
    assert (len(node.requests), caught.value.idempotency_key) == (2, None)


def test_a_write_that_was_turned_away_is_repeated_after_any_time(connect, mock, then_sleep):
    node = mock(then_sleep(48, problem(429, "E-busy")), ACCEPTED)
    assert connect(node.url).worker("W", "k").send(1)["message"] == "m1"


def test_a_write_goes_to_another_node_if_a_disk_is_full(connect, mock):
    nodes = [mock(problem(507, "E-disk-full")).url, mock(ACCEPTED).url]
    assert connect(nodes).worker("W", "k").send(1)["message"] == "m1"


def test_a_decision_is_not_repeated_once_it_may_have_been_applied(connect, mock):
    node = mock(problem(503, "E-not-ready"), DROP, RUN)
    with pytest.raises(troupe.OutcomeUnknown, match="describe"):
        connect(node.url).workflow("W", "k").resume(resend=True)
    assert len(node.requests) == 2


@pytest.mark.long
def test_a_node_that_hangs_leaves_time_for_the_next(connect, mock):
    assert connect([mock(HANG).url, mock(ACCEPTED).url], timeout=2).worker("W").send(1)["message"] == "m1"


@pytest.mark.long
def test_retry_after_is_honoured(connect, mock):
    node = mock(problem(429, "E-busy", Retry_After="1"), ACCEPTED)
    connect(node.url).worker("W").send(1)
    assert node.requests[1].at - node.requests[0].at >= 1


LATER = {"Retry_After": "3600"}


@pytest.mark.parametrize(
    ("script", "kind", "code"),
    [
        ([problem(429, "E-busy", **LATER)], troupe.Unavailable, "E-busy"),
        ([problem(503, "E-not-ready", **LATER)], troupe.Unavailable, "E-not-ready"),
        ([problem(503, "E-unavailable", **LATER)], troupe.Unavailable, "E-unavailable"),
        ([problem(507, "E-disk-full", **LATER)], troupe.Unavailable, "E-disk-full"),
        ([problem(401, "E-unknown-client")], troupe.TroupeError, "E-unknown-client"),
        ([(404, b"<html>")], troupe.TroupeError, "E-bad-response"),
        ([(200, b"<html>")], troupe.TroupeError, "E-bad-response"),
        ([(200, {"ok": True})], troupe.TroupeError, "E-bad-response"),
        ([DROP, problem(413, "E-too-large")], troupe.TroupeError, "E-too-large"),
        ([DROP, problem(409, "E-running")], troupe.TroupeError, "E-running"),
        ([DROP, problem(503, "E-not-ready", **LATER)], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([DROP, problem(401, "E-unknown-client")], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([UNKNOWN, problem(429, "E-busy", **LATER)], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([problem(409, "E-outcome-unknown")], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([(504, b"a proxy's page", LATER)], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([(408, b"a proxy's page", LATER)], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([(524, b"a proxy's page", LATER)], troupe.OutcomeUnknown, "E-outcome-unknown"),
        ([(500, b"a proxy's page")], troupe.OutcomeUnknown, "E-outcome-unknown"),
    ],
)
def test_the_error_says_whether_a_write_may_have_been_applied(connect, mock, script, kind, code):
    node = mock(*script)
    with pytest.raises(troupe.TroupeError) as caught:
        connect(node.url).worker("W", "k").send(1)
    assert (type(caught.value), caught.value.code, len(node.requests)) == (kind, code, len(script))
    if kind is troupe.OutcomeUnknown:
        assert caught.value.idempotency_key == node.requests[0].headers["Idempotency-Key"]
    assert vars(pickle.loads(pickle.dumps(caught.value))) == vars(caught.value)


def test_an_unreachable_node_is_named_and_nothing_was_applied(connect, dead_url):
    worker = connect(dead_url, timeout=0.1).worker("W", "k")
    for operation in (worker.start, worker.describe, lambda: worker.call(1)):
        with pytest.raises(troupe.Unavailable, match=f"cannot connect to {dead_url}"):
            operation()


def test_a_read_is_never_of_unknown_outcome(connect, mock):
    with pytest.raises(troupe.Unavailable):
        connect(mock(DROP, (503, UNKNOWN[1], LATER)).url).worker("W", "k").describe()


def test_a_call_continues_by_message_id(connect, mock, no_cuts):
    node = mock(ACCEPTED, (200, {"status": "applied"}), DROP, (200, {"status": "applied", "reply": None}))
    assert connect(node.url).worker("W", "k").call(1) is None
    assert [(r.command, r.path) for r in node.requests[1:]] == [("GET", "/v1/messages/m1?wait=reply")] * 3


def test_an_accepted_call_is_never_reported_as_not_applied(connect, mock, no_cuts):
    with pytest.raises(troupe.OutcomeUnknown) as caught:
        connect(mock(ACCEPTED, problem(503, "E-unavailable", **LATER)).url).worker("W", "k").call(1)
    assert caught.value.message_id == "m1"


def test_output_resumes_after_the_last_complete_event(connect, mock):
    first = mock(RUN, (200, event(0) + b":\n\n" + event(1)[:-5], STREAM))
    second = mock((200, (event(1) + b'event: end\ndata: {"status":"failed"}\n\n').replace(b"\n", b"\r\n"), STREAM))
    run = connect([first.url, second.url]).worker("W", "k").attach()
    assert [item.value for item in run.output()] == [0, 1]
    assert "after=0-0" in second.requests[0].path


def test_output_reports_gaps_and_malformed_events(connect, mock):
    run = connect(mock(RUN, (200, event(0), STREAM), problem(410, "E-gone")).url).worker("W", "k").attach()
    assert list(run.sse())[1:] == [b'event: error\ndata: {"code":"E-gone","message":"the detail of E-gone"}\n\n']
    for operation in (run.sse, lambda: list(run.output())):
        with pytest.raises(troupe.TroupeError, match="E-gone"):
            operation()
    run = connect(mock(RUN, (200, b"data: {\n\n", STREAM)).url).worker("W", "k").attach()
    with pytest.raises(troupe.TroupeError, match="malformed event"):
        list(run.output())


END = b'event: end\ndata: {"status":"completed"}\n\n'


def test_output_never_skips_events_silently(connect, mock):
    tail = (200, event(7) + END, {**STREAM, "Troupe_Output_Gap": "0-7"})
    run = connect(mock(RUN, tail).url).worker("W", "k").attach()
    for operation in (run.sse, lambda: list(run.output())):
        with pytest.raises(troupe.TroupeError, match="E-gone.*0-7.*skip_missing"):
            operation()
    assert [item.value for item in run.output(skip_missing=True)] == [7]
    run = connect(mock(RUN, (200, event(0) + event(2), STREAM), (200, event(2), STREAM)).url).worker("W", "k").attach()
    with pytest.raises(troupe.TroupeError, match="E-gone.*between the events 0-0 and 0-2"):
        list(run.output())


def test_output_survives_a_page_in_the_middle_of_an_event(connect, mock):
    node = mock(RUN, (200, event(0) + event(1)[:20] + b"<html>\n\n", STREAM), (200, event(1) + END, STREAM))
    assert [item.value for item in connect(node.url).worker("W", "k").attach().output()] == [0, 1]


def test_a_foreign_or_truncated_response_is_not_used(connect, mock, no_cuts):
    def own(body):
        return lambda request: (200, body, {"Troupe_Message": "m1", REQUEST_ID: request.headers[REQUEST_ID]})

    node = mock((200, "foreign", {"Troupe_Message": "m0", REQUEST_ID: "other"}), own(b'"mi'), own("mine"))
    assert connect([node.url, node.url + "/b", node.url + "/c"]).worker("W", "k").call(1) == "mine"
    assert len({request.headers[REQUEST_ID] for request in node.requests}) == 3
    assert len({request.headers["Idempotency-Key"] for request in node.requests}) == 1


def cut(response):
    """A proxy's reaction to a request that has been open for a while."""
    return lambda request: time.sleep(0.25) or response


def test_a_call_continues_with_shorter_waits_after_a_cut(connect, mock):
    turn = {"outcome": {"status": "waiting"}}
    node = mock(cut((504, b"<html>")), (202, ACCEPTED[1] | turn), (200, {"status": "applied", "reply": 5}))
    assert connect(node.url).worker("W", "k").call(1) == 5
    first, probe, poll = node.requests
    assert probe.path.endswith("wait=commit") and probe.headers["Troupe-Expect-Reply"] == "true"
    assert probe.headers["Idempotency-Key"] == first.headers["Idempotency-Key"]
    assert first.headers["Prefer"] is None and 0 < float(poll.headers["Prefer"].removeprefix("wait=")) < 30


@pytest.mark.long
@pytest.mark.parametrize("how", [DROP, (408, b""), (502, b""), (524, b""), (200, b"<html>"), UNKNOWN])
def test_waits_outlast_cuts_even_if_the_node_ignores_prefer(connect, mock, how):
    pending = (200, {"status": "applied", "outcome": {"status": "waiting"}})
    node = mock(*[cut(how), pending] * 2, (200, {"status": "applied", "reply": 5}))
    assert connect(node.url, timeout=0.01).message("m1").reply() == 5
    node = mock(RUN, *[cut(how), RUN] * 2, (200, {"status": "completed", "result": 6}))
    assert connect(node.url, timeout=0.1).worker("W", "k").attach(timeout=PATIENCE).result() == 6


@pytest.mark.long
def test_a_dead_cluster_behind_a_proxy_ends_a_wait(connect, mock):
    run = connect(mock(RUN, cut((504, b"<html>"))).url, timeout=0.5).worker("W", "k").attach(timeout=PATIENCE)
    with pytest.raises(troupe.Unavailable):
        run.result()
    with pytest.raises(troupe.OutcomeUnknown):
        run.worker.call(1)


@pytest.mark.parametrize("url", ["127.0.0.1:7070", "nats://x", "http://", "http://x:port", "http://a:pw@x", "", []])
def test_an_invalid_url_is_rejected(url):
    with pytest.raises(troupe.TroupeError, match="invalid node URL") as caught:
        troupe.Client(url)
    assert "pw" not in str(caught.value)


def test_invalid_arguments_send_nothing(connect, mock):
    node = mock(ACCEPTED)
    client = connect(node.url)
    for operation, cause in [
        (lambda: client.worker("W", "").start(), "key must be a non-empty string"),
        (lambda: client.worker("W", 7).send(1), "key must be a non-empty string"),
        (lambda: client.worker("W").describe(), "needs an instance"),
        (lambda: client.worker("W").send(1, idempotency_key="a\nb"), "idempotency_key"),
        (lambda: client.worker("W").call({"a": float("nan")}), "NaN"),
        (lambda: client.worker("W", "k").query("q", "x" * 2**17), "do not fit into a URL"),
        (lambda: client.worker("W").send(1, delay=-1), "invalid duration"),
        (lambda: client.worker("W").send(1, delay=1, wait="turn"), "only one of"),
        (lambda: client.worker("W").submit(1, at=datetime(2030, 1, 1)), "time zone"),
        (lambda: client.worker("W").start(deliver=True), "needs a `message`"),
        (lambda: client.answer("17"), "not an address"),
    ]:
        with pytest.raises(troupe.InvalidValue, match=cause):
            operation()
    assert node.requests == []
