"""The parts of the scenario that use an SDK. Each begins before the fault and ends after it."""

import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from sdk.ledger.runtimes import Answer, Application
from sdk.ledger.trial import Entry, Trial
from sdk.stage import check, check_equal

CUSTOMERS = ("ann", "bob", "cai", "dev")
DEPOSITS_PER_PHASE = 8
LIVE_LINES = 6
BURST_LINES = 200
CALLERS = 6
# Long enough to cancel a message on a busy machine, and to span the fault on an idle one.
DELAY_SECONDS = 10


def deposits(trial: Trial, application: Application) -> None:
    """Customers make deposits concurrently, until each has made several after the fault."""
    pids: set[int] = set()

    def deposit(customer: str, avoid: int | None = None) -> int:
        wallet = trial.key(customer)
        entry = trial.ledger.entry(wallet)
        answer = application.ask("call", "Wallet", wallet, "deposit", entry, avoid=avoid)
        trial.ledger.check_reply(wallet, entry, answer.value)
        pids.add(answer.pid)
        return answer.pid

    def alternate(customer: str) -> None:
        pid = None
        for _ in range(DEPOSITS_PER_PHASE):
            pid = deposit(customer, avoid=pid)

    def continue_through_fault(customer: str) -> None:
        while not trial.is_after_fault():
            deposit(customer)
        alternate(customer)

    with ThreadPoolExecutor(len(CUSTOMERS)) as pool:
        list(pool.map(alternate, CUSTOMERS))
        trial.ready()
        list(pool.map(continue_through_fault, CUSTOMERS))
    count = sum(len(trial.ledger.wallets[trial.key(customer)]) for customer in CUSTOMERS)
    print(f"  {count} deposits in {len(pids)} processes", flush=True)


def check_open(pending: Future[Answer]) -> None:
    if pending.done():
        check(False, f"the operation ended too early, with {pending.result().value}")


def await_clearing(trial: Trial, entry: Entry, pending: Future[Answer]) -> None:
    """Returns after the fault, during which the bank holds the entry."""
    trial.wait(f"the bank to hold {entry['id']}", lambda: pending.done() or trial.is_booked(entry))
    check_open(pending)
    trial.midway()


def slow_reply(trial: Trial, application: Application) -> None:
    wallet = trial.key("slow")
    entry = trial.ledger.entry(wallet)
    pending = application.begin("call", "Wallet", wallet, "wire", entry)
    await_clearing(trial, entry, pending)
    trial.ledger.check_reply(wallet, entry, pending.result().value)


def slow_result(trial: Trial, application: Application) -> None:
    key = trial.key("transfer")
    entry = trial.ledger.entry(key)
    pending = application.begin("result", "Transfer", key, entry)
    await_clearing(trial, entry, pending)
    trial.ledger.check_result(entry, pending.result().value)


def reply_elsewhere(trial: Trial, application: Application) -> None:
    """One process submits a call. Others await its reply, before and after it exists."""
    wallet = trial.key("submitted")
    entry = trial.ledger.entry(wallet)
    submitted = application.ask("submit", "Wallet", wallet, "wire", entry)
    pending = application.begin("reply", submitted.value, avoid=submitted.pid)
    await_clearing(trial, entry, pending)
    first = pending.result()
    trial.ledger.check_reply(wallet, entry, first.value)
    check_equal(application.ask("reply", submitted.value, avoid=first.pid).value, first.value, "the reply, read again")


def check_live(trial: Trial, route: str, write_line: Callable[[], object], count_lines: Callable[[], int]) -> None:
    """Requests each line only after the previous one has arrived.

    A proxy that buffers a stream releases its lines when it cuts the connection, so each line would need a request.
    """

    def exchange(count: int) -> None:
        write_line()
        trial.wait(f"line {count} of {route}", lambda: count_lines() >= count)

    exchange(1)
    before = len(trial.proxy.requests(route))
    for count in range(2, LIVE_LINES + 1):
        exchange(count)
    cuts = len(trial.proxy.requests(route)) - before
    check(cuts < LIVE_LINES - 2, f"{route} is not live: {LIVE_LINES - 1} lines took {cuts} requests")


def stream(trial: Trial, application: Application) -> None:
    key = trial.key("statement")
    application.ask("send", "Statement", key, {"lines": 0})
    pending = application.begin("follow", "Statement", key)

    def lines() -> list[int]:
        return [event["value"] for event in trial.events("output") if event["key"] == key]

    def count_lines() -> int:
        check_open(pending)
        return len(lines())

    check_live(trial, f"{key}/outbox", lambda: application.ask("send", "Statement", key, {"lines": 1}), count_lines)
    trial.midway()
    application.ask("send", "Statement", key, {"lines": BURST_LINES})
    trial.await_gate()
    application.ask("send", "Statement", key, {"lines": 1, "isLast": True})
    total = LIVE_LINES + BURST_LINES + 1
    check_equal(pending.result().value, total, "the result after the output")
    check_equal(lines(), list(range(total)), "the output")


def start_or_attach(trial: Trial, application: Application) -> None:
    """Concurrent callers race to start one batch before the fault, and another while the cluster recovers."""

    def join(key: str, wave: int) -> dict[str, Future[Answer]]:
        ids = [f"{key}#{wave}.{caller}" for caller in range(CALLERS)]
        return {each: application.begin("join", "Batch", key, {"id": each}) for each in ids}

    early, late = trial.key("early-batch"), trial.key("late-batch")
    batches = {early: join(early, 1)}
    for pending in batches[early].values():
        pending.result()
    trial.midway()
    batches[late] = join(late, 1)
    batches[early] |= join(early, 2)
    for key, callers in batches.items():
        answers = {each: pending.result().value for each, pending in callers.items()}
        application.ask("send", "Batch", key, {"isLast": True})
        result = application.ask("result", "Batch", key).value
        check_equal(sorted(result["ids"]), sorted(callers), f"the messages of {key}")
        check_equal(len({answer["run"] for answer in answers.values()}), 1, f"the runs of {key}")
        check_equal(sum(answer["created"] for answer in answers.values()), 1, f"the callers that created {key}")
        for each, answer in answers.items():
            check_equal(answer["reply"], {"token": result["token"], "id": each}, f"the reply to {each}")


def delayed_sends(trial: Trial, application: Application) -> None:
    """The cancelled deposit is due first and is not in the ledger, so the audit fails if it is delivered."""
    wallet = trial.key("delayed")

    def send(entry: Entry) -> Answer:
        return application.ask("send", "Wallet", wallet, {"type": "deposit", "args": [entry]}, DELAY_SECONDS)

    unwanted = send({"id": f"{wallet}#cancelled", "cents": -1})
    check_equal(application.ask("cancel", unwanted.value, avoid=unwanted.pid).value, True, "a timely cancellation")
    entry, sent_at = trial.ledger.entry(wallet), time.monotonic()
    wanted = send(entry)
    trial.ready()
    trial.wait("the delayed deposit", lambda: trial.is_booked(entry))
    # A shard's clock can lag behind that of the driver.
    check(time.monotonic() - sent_at > DELAY_SECONDS / 2, "the deposit was not delayed")
    trial.midway()
    trial.ledger.credit(wallet, entry)
    check_equal(application.ask("cancel", wanted.value).value, False, "a cancellation after the delivery")
    check_equal(application.ask("cancel", unwanted.value).value, True, "a repeated cancellation")
    last = trial.ledger.entry(wallet)
    trial.ledger.check_reply(wallet, last, application.ask("call", "Wallet", wallet, "deposit", last).value)


ALL = [deposits, slow_reply, slow_result, reply_elsewhere, stream, start_or_attach, delayed_sends]
