"""The service `Step` as a bare NATS responder: over_nats.py URL SUBJECT"""

import asyncio
import json
import sys

import nats
from step import report_on_signal, step


async def add(request):
    await request.respond(json.dumps(step(json.loads(request.data)["args"][0])).encode())


async def main():
    report_on_signal()
    bus = await nats.connect(sys.argv[1])
    await bus.subscribe(sys.argv[2], queue="Step", cb=add)
    await bus.flush()
    print("ready", flush=True)
    await asyncio.Event().wait()


asyncio.run(main())
