"""The operations that the driver can request, for both clients. operations.cjs is the same in JavaScript.

A request has the fields `operation`, `arguments` and `avoid`. The process whose id is `avoid` declines it.
"""

import os
import traceback

from common import report


class Blocking:
    def __init__(self, client):
        self.client = client

    def describe(self, worker, key):
        return self.client.worker(worker, key).describe()["status"]

    def call(self, worker, key, handler, entry):
        return getattr(self.client.worker(worker, key).handlers, handler)(entry)

    def send(self, worker, key, message, delay=None):
        options = {} if delay is None else {"delay": delay}
        return self.client.worker(worker, key).send(message, **options)["message"]

    def submit(self, worker, key, handler, entry):
        return getattr(self.client.worker(worker, key).handlers, handler).submit(entry).id

    def reply(self, message):
        return self.client.message(message).reply()

    def cancel(self, message):
        return self.client.message(message).cancel()

    def result(self, worker, key, config=None):
        return self.client.worker(worker, key).start(config).result()

    def join(self, worker, key, message):
        run = self.client.worker(worker, key).start(None, message=message, deliver=True)
        return {"run": run.id, "created": run.created, "reply": run.message.reply()}

    def follow(self, worker, key):
        run = self.client.worker(worker, key).start()
        for event in run.output():
            report("output", key=key, value=event.value)
        return run.result()


class Awaiting:
    def __init__(self, client):
        self.client = client

    async def describe(self, worker, key):
        return (await self.client.worker(worker, key).describe())["status"]

    async def call(self, worker, key, handler, entry):
        return await getattr(self.client.worker(worker, key).handlers, handler)(entry)

    async def send(self, worker, key, message, delay=None):
        options = {} if delay is None else {"delay": delay}
        return (await self.client.worker(worker, key).send(message, **options))["message"]

    async def submit(self, worker, key, handler, entry):
        return (await getattr(self.client.worker(worker, key).handlers, handler).submit(entry)).id

    async def reply(self, message):
        return await self.client.message(message).reply()

    async def cancel(self, message):
        return await self.client.message(message).cancel()

    async def result(self, worker, key, config=None):
        return await (await self.client.worker(worker, key).start(config)).result()

    async def join(self, worker, key, message):
        run = await self.client.worker(worker, key).start(None, message=message, deliver=True)
        return {"run": run.id, "created": run.created, "reply": await run.message.reply()}

    async def follow(self, worker, key):
        run = await self.client.worker(worker, key).start()
        async for event in run.output():
            report("output", key=key, value=event.value)
        return await run.result()


def perform(client, request):
    if request["avoid"] == os.getpid():
        return {"declined": True}
    try:
        return {"pid": os.getpid(), "value": getattr(Blocking(client), request["operation"])(*request["arguments"])}
    except Exception:
        return {"error": traceback.format_exc()}


async def perform_async(client, request):
    if request["avoid"] == os.getpid():
        return {"declined": True}
    try:
        value = await getattr(Awaiting(client), request["operation"])(*request["arguments"])
        return {"pid": os.getpid(), "value": value}
    except Exception:
        return {"error": traceback.format_exc()}
