"""The service `Step` on the SDK: over_socket.py URL CONCURRENCY"""

import asyncio
import sys

import troupe
from step import report_on_signal, step

service = troupe.Service("Step")


@service.handler
async def add(request):
    return step(request)


async def main():
    report_on_signal()
    async with troupe.Host(service, url=sys.argv[1], concurrency=int(sys.argv[2])) as host:
        print("ready", flush=True)
        await host.wait()


asyncio.run(main())
