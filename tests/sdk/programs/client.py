"""The client's side of each scenario: client.py COMMAND KEY [ARGUMENT…]. client.mjs is the same in JavaScript.

Some commands use the synchronous client, and others the asynchronous one.
"""

import asyncio
import inspect
import sys
import time

import troupe
from common import hold_point, is_held, report, set_up_tracing
from opentelemetry import trace


def order(client, key):
    run = client.worker("Order", key).start()
    result = run.result()
    repeat = client.worker("Order", key).start()
    starts = [{"id": each.id, "created": each.created} for each in (run, repeat)]
    report("done", starts=starts, results=[result, repeat.result()])


def traced(client, key):
    set_up_tracing()
    with trace.get_tracer("shop").start_as_current_span("checkout") as span:
        client.worker("Order", key).start().result()
    report("done", trace=f"{span.get_span_context().trace_id:032x}")


async def stream(client, key, count):
    run = await client.worker("Relay", key).start({"handler": "tokens", "count": int(count)})
    attempt, chunks = 0, []
    async for event in run.output():
        # A new attempt replaces the chunks of the abandoned one.
        if event.value["attempt"] != attempt:
            attempt, chunks = event.value["attempt"], []
        report("batch", attempt=attempt, offset=event.value["offset"], expected=len(chunks))
        chunks += event.value["chunks"]
    report("done", chunks=chunks, result=await run.result())


def sink(client, key, count):
    report("done", **client.worker("Sink", key).start({"count": int(count)}).result())


async def stall(client, key, count, readers):
    """Opens several streams of one output and stalls them all. Once released, reads one to its end."""
    run = await client.worker("Relay", key).start({"handler": "flood", "count": int(count)})
    streams = [run.output() for _ in range(int(readers))]
    first, *_ = [await each.__anext__() for each in streams]
    await hold_point()
    for each in streams[1:]:
        await each.aclose()
    sizes = [len(event.value["chunks"]) async for event in streams[0]]
    report("done", received=len(first.value["chunks"]) + sum(sizes))


async def ledger(client, key, accounts):
    """Makes deposits to several accounts for as long as the driver holds this program, and keeps its own ledger."""

    async def deposit_to(number):
        account = client.worker("Account", f"{key}-{number}")
        cents = expected = 0
        while is_held():
            cents += 1
            deposit_id, started = f"{account.key}-{cents}", time.monotonic()
            balance = await account.handlers.deposit(deposit_id, cents)
            expected += cents
            seconds = time.monotonic() - started
            report("deposit", account=number, id=deposit_id, balance=balance, expected=expected, seconds=seconds)
        report("closing", balance=await account.query("balance"), expected=expected)

    await asyncio.gather(*map(deposit_to, range(int(accounts))))
    report("done")


def errors(client, key, closed_url, foreign_url):
    def deposit(value=1, timeout=30, **options):
        with troupe.Client(timeout=timeout, **options) as other:
            other.worker("Account", key).send(value)

    def host(name="Work", **options):
        service = troupe.Service(name)
        service.default(lambda message: None)
        troupe.serve(service, **options)

    cases = {
        "malformed URL": lambda: deposit(url="localhost:7070"),
        "closed port": lambda: deposit(url=closed_url, timeout=0.2),
        "other server": lambda: deposit(url=foreign_url),
        "wrong token": lambda: deposit(token="wrong"),
        "missing token file": lambda: deposit(token_file="missing.token"),
        "unknown worker": lambda: client.worker("Acount", key).start(),
        "unknown handler": lambda: client.worker("Account", key).handlers.deposti(1),
        "oversized message": lambda: deposit("x" * 9 * 2**20),
        "unserializable message": lambda: deposit({"amount": object()}),
        "host: closed port": lambda: host(url=closed_url, connect_timeout=0.2),
        "host: other server": lambda: host(url=foreign_url),
        "host: wrong token": lambda: host(token="wrong"),
        "host: no permission": lambda: host("Payroll"),
    }
    for name, attempt in cases.items():
        try:
            attempt()
        except troupe.TroupeError as error:
            report("error", name=name, code=error.code, message=error.message)
    report("done")


def probe(client, key, *calls):
    for name in calls:
        kind, handler = name.split()
        run = client.worker("Probe", f"{key}-{name}").start({"handler": handler, "kind": kind})
        report("error", name=name, **run.result())
    report("done")


def refusal(attempt):
    try:
        attempt()
    except troupe.TroupeError as error:
        return {"code": error.code, "issues": getattr(error, "issues", [])}
    return None


def workflows(client, key):
    parcel = client.workflow("Parcel", key)
    early = parcel.remote.ship.submit("DHL-1")
    unstarted = refusal(parcel.result)
    runs = [parcel.start({"cents": 5, "note": ""}), parcel.start({"note": "", "cents": 5})]
    wallet = client.actor("Wallet", key)
    repeated = [wallet.remote.add({"cents": 2}, idempotency_key=key) for _ in range(2)]
    report(
        "done",
        unstarted=unstarted,
        created=[run.created for run in runs],
        runs=len({run.id for run in runs}),
        early=early.reply(),
        output=[event.value for event in runs[0].output()],
        result=parcel.result(),
        conflict=refusal(lambda: parcel.start({"cents": 6})),
        input=refusal(lambda: client.workflow("Parcel", f"{key}-invalid").start({"cents": 0})),
        corrected=client.workflow("Parcel", f"{key}-invalid").start({"cents": 1}).created,
        argument=refusal(lambda: wallet.remote.add({"cents": 0})),
        balances=[*repeated, wallet.remote.add({"cents": 3}), wallet.query("balance")],
    )


async def decisions(client, key):
    outcomes = {}
    every = {"resend": {"resend": True}, "answer": {"answer": {"id": 7}}, "null": {"answer": None}}
    for name, decision in (every | {"fail": {"fail": "not needed"}}).items():
        payout = client.workflow("Payout", f"{key}-{name}")
        run = await payout.start(name)
        while await run.status() != "suspended":
            await asyncio.sleep(0.02)
        await payout.resume(**decision)
        try:
            outcomes[name] = await payout.result()
        except troupe.WorkerFailed as error:
            outcomes[name] = error.message
    with troupe.Client() as other:
        both = refusal(lambda: other.workflow("Payout", key).resume(resend=True, fail="no"))
    report("done", outcomes=outcomes, both=both)


async def with_async_client(command, parameters):
    async with troupe.AsyncClient() as client:
        await command(client, *parameters)


def main(name, *parameters):
    commands = (order, traced, stream, sink, stall, ledger, errors, probe, workflows, decisions)
    command = {each.__name__: each for each in commands}[name]
    if inspect.iscoroutinefunction(command):
        asyncio.run(with_async_client(command, parameters))
    else:
        with troupe.Client() as client:
            command(client, *parameters)


main(*sys.argv[1:])
