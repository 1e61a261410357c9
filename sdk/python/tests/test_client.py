"""Both clients against a real node."""

import asyncio
from datetime import timedelta
from typing import Protocol

import pytest
from pydantic import BaseModel, TypeAdapter
from support import unique

import troupe


class Statement(BaseModel):
    owner: str
    cents: int


def test_a_repeated_start_attaches_to_the_run(client):
    echo = client.worker("Echo", unique())
    first = echo.start({"n": 1})
    assert first.created and first.result() == {"n": 1}
    second = echo.start({"n": 2})
    assert (second.created, second.id, second.result()) == (False, first.id, {"n": 1})
    third = echo.start({"n": 3}, again=True)
    assert third.created and third.id != first.id and third.result() == {"n": 3}
    assert echo.attach().id == third.id


def test_a_start_without_a_key_gets_one(client):
    run = client.worker("Echo").start("hello")
    assert run.result() == "hello"
    assert run.worker.describe()["key"] == run.key
    assert list(run.output()) == []


def test_start_again_rejects_a_running_instance(client):
    ticker = client.worker("Ticker", unique())
    ticker.start(0)
    with pytest.raises(troupe.TroupeError) as caught:
        ticker.start(0, again=True)
    assert (type(caught.value), caught.value.code, caught.value.status) == (troupe.TroupeError, "E-running", 409)


@pytest.mark.parametrize("key", ["a/b?c#d%2F e+", "..", ".", "zürich ☃"])
def test_keys_are_encoded(client, key):
    run = client.worker("Echo", key).start(key)
    assert (run.key, run.result(), run.worker.describe()["key"]) == (key, key, key)


def test_handlers_queries_and_stubs(client):
    class Account(Protocol):
        def statement(self, owner: str = "nobody") -> Statement: ...

    account = client.worker("Account", unique())
    assert account.handlers.deposit(5) == 5
    assert account.call({"type": "deposit", "args": [2]}) == 7
    assert account.query("doubled", result_type=int) == 14
    assert account.handlers.statement("ann", result_type=Statement) == Statement(owner="ann", cents=7)
    assert account.stub(Account).statement(owner="bob") == Statement(owner="bob", cents=7)
    assert account.stub(Account).statement().owner == "nobody"
    assert account.handlers.deposit(0, result_type=TypeAdapter(int | None)) == 7


def test_an_idempotency_key_applies_a_write_once(client):
    account, key = client.worker("Account", unique()), unique()
    assert [account.handlers.deposit(5, idempotency_key=key) for _ in range(2)] == [5, 5]
    with pytest.raises(troupe.TroupeError, match="E-idempotency-reused"):
        account.handlers.deposit(6, idempotency_key=key)


def test_a_reply_of_another_type_is_kept_in_the_error(client):
    with pytest.raises(troupe.UnexpectedValue, match="reply.owner: Input should be a valid string") as caught:
        client.worker("Account", unique()).handlers.statement(5, result_type=Statement)
    assert caught.value.value == {"owner": 5, "cents": 0}


def test_a_number_that_a_worker_returned_can_be_sent_back(client):
    numbers = client.worker("Echo", unique()).start([1e18, 2.0**60, 1.2345e20, 1e21]).result()
    assert client.worker("Echo", unique()).start(numbers).result() == numbers


def test_a_reply_can_be_awaited_later_by_another_client(env, client):
    account = client.worker("Account", unique())
    message = account.handlers.reach.submit(5)
    with pytest.raises(troupe.WaitTimeout):
        message.reply(timeout=0)
    account.handlers.deposit(7)
    assert (env.client.message(message.id).reply(), message.reply(result_type=float)) == (7, 7.0)
    assert (message.status(), message.cancel()) == ("applied", False)
    with pytest.raises(troupe.WorkerFailed, match="no funds"):
        account.handlers.reject.submit().reply()


def test_a_delayed_message_is_delivered_unless_it_is_cancelled(env, client):
    account = client.worker("Account", unique())
    receipt = account.send({"type": "deposit", "args": [100]}, delay=timedelta(seconds=50))
    late = account.handlers.deposit.submit(10, at=env.now() + timedelta(hours=1))
    assert (late.status(), "due_ms" in receipt) == ("delayed", True)
    assert [client.message(receipt["message"]).cancel(), late.cancel(), late.cancel()] == [True] * 3
    with pytest.raises(troupe.NotDelivered) as caught:
        late.reply()
    assert caught.value.outcome == late.status() == "withdrawn"
    soon = account.handlers.deposit.submit(1, delay=0.05)
    assert (soon.reply(), soon.cancel()) == (1, False)


def test_erase_removes_a_running_instance_only_by_force(client):
    account = client.actor("Account", unique())
    account.remote.deposit(5)
    with pytest.raises(troupe.TroupeError) as caught:
        account.erase()
    assert caught.value.code == "E-running"
    assert account.erase(history_only=True)["steps"] > 0
    assert account.remote.deposit(1) == 6
    assert account.erase(force=True)["killed"]
    assert account.remote.deposit(1) == 1


def test_a_start_delivers_its_message_to_a_new_or_running_run(client):
    account, deposit = client.worker("Account", unique()), {"type": "deposit", "args": [5]}
    first, second = (account.start(message=deposit, deliver=True) for _ in range(2))
    assert (first.created, second.created, first.id) == (True, False, second.id)
    assert (first.message.reply(), second.message.reply()) == (5, 10)
    account.kill()
    with pytest.raises(troupe.WorkerFailed):
        first.result()
    with pytest.raises(troupe.NotDelivered):
        account.start(message=deposit, deliver=True)
    third = account.start(message=deposit, deliver=True, again=True)
    assert third.created and third.id != first.id and third.message.reply() == 5


def test_failures_carry_their_value(client):
    with pytest.raises(troupe.WorkerFailed, match="out of stock") as caught:
        client.worker("Failing", unique()).start({"item": "pear"}).result()
    assert (caught.value.outcome, caught.value.value["item"]) == ("failed", "pear")
    assert "workers.js" in caught.value.stack[0]

    with pytest.raises(troupe.WorkerFailed, match="no funds") as caught:
        client.worker("Account", unique()).handlers.reject()
    assert caught.value.value["missing"] == 5

    with pytest.raises(troupe.WorkerFailed, match="told to") as caught:
        client.worker("Ticker", unique()).start(0).worker.call({"type": "throw"})
    assert caught.value.value["reason"] == 7


def test_unknown_names_are_reported(client):
    with pytest.raises(troupe.WorkerFailed, match="E0351.*withdraw"):
        client.worker("Account", unique()).handlers.withdraw(1)
    with pytest.raises(troupe.TroupeError, match="E-unknown-worker.*did you mean `Account`"):
        client.worker("Acount", "1").send({})
    with pytest.raises(troupe.TroupeError, match="E-unknown-instance"):
        client.worker("Echo", unique()).attach()
    with pytest.raises(troupe.NotDelivered, match="requires a running instance"):
        client.worker("Account", unique()).send({}, start=False)


def test_dropped_messages_and_dead_letters_are_not_delivered(client):
    run = client.worker("Ticker", unique()).start(0)
    for deliver in (run.worker.call, lambda message: run.worker.send(message, wait="turn")):
        with pytest.raises(troupe.NotDelivered) as caught:
            deliver({"type": "other"})
        assert caught.value.outcome == "dropped"
    assert run.worker.send({"type": "stop"}, wait="turn")["outcome"]["status"] == "completed"
    for deliver in (run.worker.call, run.worker.send):
        with pytest.raises(troupe.NotDelivered) as caught:
            deliver({"type": "stop"})
        assert (caught.value.outcome, caught.value.code) == ("dead-letter", "E-ended")
        assert caught.value.dead_letter


@pytest.mark.parametrize(("method", "outcome"), [("cancel", "cancelled"), ("kill", "killed")])
def test_cancel_and_kill_end_the_run(client, method, outcome):
    run = client.worker("Ticker", unique()).start(0)
    getattr(run.worker, method)()
    with pytest.raises(troupe.WorkerFailed) as caught:
        run.result()
    assert caught.value.outcome == outcome


def test_timeouts_end_the_wait_but_not_the_run(client):
    run = client.worker("Ticker", unique()).start(0)
    with pytest.raises(troupe.WaitTimeout):
        run.result(timeout=0.05)
    with pytest.raises(troupe.WaitTimeout):
        list(run.output(timeout=0.2))
    assert run.status() == "waiting"
    run.worker.send({"type": "stop"})
    assert (run.result(), run.status()) == ("stopped", "completed")


def test_a_call_that_timed_out_can_be_resumed_with_its_key(client):
    account = client.worker("Account", unique())
    with pytest.raises(troupe.OutcomeUnknown) as caught:
        account.handlers.reach(10, timeout=0.3)
    account.handlers.deposit(10)
    assert account.handlers.reach(10, idempotency_key=caught.value.idempotency_key) == 10


def test_output_is_live_resumable_and_ends_with_its_run(client):
    run = client.worker("Ticker", unique()).start(3)
    output = run.output()
    events = [next(output) for _ in range(3)]
    run.worker.send({"type": "stop"})
    assert [event.value for event in [*events, *output]] == [0, 1, 2, "last"]
    assert [event.value for event in run.output(after=events[1].id)] == [2, "last"]
    later = run.worker.start(1, again=True, message={"type": "stop"})
    assert [event.value for event in later.output()] == [0, "last"]


def test_list_follows_pages_and_filters(client, env):
    prefix = unique()
    for number in range(5):
        client.worker("Account", f"{prefix}{number}").handlers.deposit(number * 50)

    def keys(*args, **conditions):
        return sorted(row["key"].removeprefix(prefix) for row in client.list(*args, key_prefix=prefix, **conditions))

    assert keys("Account", page_size=2) == list("01234")
    assert keys(where={"band": "a&b =c"}, status="waiting") == ["3", "4"]
    assert keys("Account", since=env.now() + timedelta(hours=1)) == []


def test_search_and_aggregate_evaluate_getters_and_refuse_unknown_names(client):
    prefix = unique()
    for number in range(3):
        client.worker("Account", f"{prefix}{number}").handlers.deposit(number + 1)
    where = f"(s, w) => w.key.startsWith('{prefix}') && s.doubled > 2"
    assert sorted(it.value for it in client.search("Account", where=where, select="s => s.balance")) == [2, 3]
    assert client.aggregate("Account", where=where, sum="s => s.doubled") == [troupe.Group(None, 2, 10)]
    with pytest.raises(troupe.TroupeError, match="tripled"):
        client.aggregate("Account", where=where, by="s => s.tripled")


def test_an_oversized_message_is_rejected(client):
    with pytest.raises(troupe.TroupeError) as caught:
        client.worker("Echo", unique()).start("x" * 9 * 2**20)
    assert (type(caught.value), caught.value.code) == (troupe.TroupeError, "E-too-large")


def test_a_wrong_path_in_the_url_is_named(connect, env):
    with pytest.raises(troupe.TroupeError, match="is the base URL of a node"):
        connect(env.url + "/api").worker("Echo", "1").start()


def test_settings_come_from_the_environment(connect, env, dead_url, monkeypatch):
    monkeypatch.setenv("TROUPE_URL", f"{dead_url}, {env.url}/")
    monkeypatch.setenv("HTTP_PROXY", dead_url)
    assert connect().worker("Echo", unique()).start(1).result() == 1
    monkeypatch.setenv("TROUPE_NAMESPACE", "other")
    with pytest.raises(troupe.TroupeError, match="E-unknown-worker"):
        connect().worker("Echo", "1").start()


@pytest.mark.long
async def test_many_waits_do_not_starve_a_write(env):
    async with troupe.AsyncClient(env.url) as client:
        account = client.worker("Account", unique())
        waits = [asyncio.create_task(account.handlers.reach(1)) for _ in range(110)]
        await asyncio.sleep(0)
        await account.handlers.deposit(1)
        assert await asyncio.gather(*waits) == [1] * 110
