"""The service `Bank`, which reports every booking to the driver. bank.cjs is the same in JavaScript."""

import asyncio
import os

import troupe
from common import report

bank = troupe.Service("Bank")


@bank.handler
def book(entry: dict, ctx: troupe.Context):
    report("booking", **entry, key=ctx.key)
    return ctx.key


@bank.handler
async def clear(entry: dict):
    report("booking", **entry, key=troupe.context().key)
    while not os.path.exists(os.environ["GATE_FILE"]):
        await asyncio.sleep(0.05)
    return troupe.context().key


if __name__ == "__main__":
    troupe.serve(bank)
