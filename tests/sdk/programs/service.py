"""The service `Work`, with handlers both on threads and on the event loop. service.mjs is the same in JavaScript."""

import asyncio
import time
import uuid

import troupe
from common import hold_point, hold_thread, report, set_up_tracing
from opentelemetry import trace

FLOOD_CHUNK = "x" * 16 * 1024

work = troupe.Service("Work")
failed = set()


def bad_value(kind):
    return "x" * 9 * 2**20 if kind == "oversized" else {"amount": object()}


@work.handler
def step(request: dict, ctx: troupe.Context):
    report("step", run=request["run"], step=request["step"], key=ctx.key)
    trace.get_tracer("work").start_span("database").end()
    if request["step"] == 3:
        hold_thread()
    return f"{request['digits']}{request['step']}"


@work.handler
async def tokens(count: int, ctx: troupe.Context):
    execution = str(uuid.uuid4())
    report("tokens", execution=execution, key=ctx.key)
    for index in range(count):
        if index == count - 100:
            await hold_point()
        await ctx.emit({"execution": execution, "index": index})
        await asyncio.sleep(0.001)
    return execution


@work.handler
def flood(count: int, ctx: troupe.Context):
    for index in range(count):
        if index == 1:
            hold_thread()
        ctx.emit(FLOOD_CHUNK)
        report("emitted")
    return count


@work.handler
def record(deposit: dict, ctx: troupe.Context):
    report("record", id=deposit["id"], key=ctx.key)
    hold_thread()
    time.sleep(0.02)
    return deposit["cents"]


@work.handler(name="failOnce")
def fail_once(id: str):
    report("failOnce", id=id)
    if id in failed:
        return "paid"
    failed.add(id)
    raise RuntimeError("the bank is down")


@work.handler
async def answer(kind: str):
    return bad_value(kind)


@work.handler
async def chunk(kind: str, ctx: troupe.Context):
    await ctx.emit(bad_value(kind))


set_up_tracing()
troupe.serve(work, concurrency=4)
