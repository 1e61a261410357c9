"""Requests that go directly to a shard's leader, and what happens if that fails."""

import json

import pytest
from support import ACCEPTED, DROP, problem

# The nodes hash the key `a` of the default namespace to 8079261290825051519.
SHARD_OF_A = 51_519


@pytest.fixture
def cluster(connect, mock):
    """Starts a configured node, whose map names another node as the leader of only the shard of `a`."""

    def start(*script, is_advertised=True, **options):
        def respond(_request):
            urls = [known.url if is_advertised else "http://node-1.invalid", leader.url]
            groups = [[0, None], [SHARD_OF_A, 1], [SHARD_OF_A + 1, 0]]
            leader_map = {"version": "v1", "shards": 100_000, "urls": urls, "groups": groups}
            return (*ACCEPTED[:2], {"Troupe_Leaders": json.dumps(leader_map)})

        leader, known = mock(*script), mock(respond)
        client = connect(known.url, **options)
        client.worker("A").send(1)
        return client, leader, known

    return start


def test_messages_and_starts_go_to_the_leader_of_their_key_or_key_group(cluster):
    client, leader, known = cluster(ACCEPTED)
    client.worker("A", "a").send(1)
    client.worker("B", "{a}1").send(1)
    client.workflow("C", "a").start(1)
    assert len(leader.requests) == 3
    for key in ("b", "{}a", "default", None):
        client.worker("A", key).send(1)
    assert len(leader.requests) == 3
    assert known.requests[-1].headers["Troupe-Leaders"] == "v1"


@pytest.mark.parametrize(
    "failure",
    [DROP, problem(503, "E-unavailable"), problem(429, "E-busy"), problem(401, "E-unknown-client"), (404, b"<html>")],
)
def test_a_leader_that_fails_is_left_out_and_the_request_falls_back_with_its_key(cluster, failure):
    client, leader, known = cluster(failure)
    client.worker("A", "a").send(1)
    assert known.requests[-1].headers["Idempotency-Key"] == leader.requests[0].headers["Idempotency-Key"]
    client.worker("A", "a").send(1)
    assert len(leader.requests) == 1


def test_an_overloaded_leader_gets_the_retry_itself(cluster):
    client, leader, known = cluster((429, {"code": "E-busy", "detail": "E-overloaded: too many requests"}), ACCEPTED)
    client.worker("A", "a").send(1)
    assert (len(leader.requests), len(known.requests)) == (2, 1)


@pytest.mark.parametrize("options", [{"is_advertised": False}, {"leader_routing": False}])
def test_a_client_behind_a_load_balancer_or_without_leader_routing_uses_only_its_urls(cluster, options):
    client, leader, _ = cluster(ACCEPTED, **options)
    client.worker("A", "a").send(1)
    assert leader.requests == []


def test_only_the_first_round_lets_a_node_refuse_a_request_in_favour_of_the_others(connect, mock):
    first, second = mock(problem(503, "E-unavailable"), ACCEPTED), mock(problem(503, "E-unavailable"))
    connect([first.url, second.url]).worker("A", "k").send(1)
    requests = [first.requests[0], second.requests[0], first.requests[1]]
    assert [request.headers["Troupe-Failover"] for request in requests] == ["true", "true", None]
