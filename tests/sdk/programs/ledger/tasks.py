"""A Celery application. As a program, it turns each of the driver's requests into a task."""

import asyncio
import os

import troupe
from celery import Celery, signals

from ledger import web
from ledger.operations import Awaiting, Blocking, perform, perform_async

IS_ASYNC = os.environ["CLIENT"] == "async"

application = Celery("ledger", broker=os.environ["BROKER"], backend=os.environ["BROKER"])
client = troupe.AsyncClient() if IS_ASYNC else troupe.Client()


@signals.worker_init.connect
def use_before_fork(**_):
    if IS_ASYNC:
        asyncio.run(Awaiting(client).describe("Wallet", os.environ["STARTUP_KEY"]))
    else:
        Blocking(client).describe("Wallet", os.environ["STARTUP_KEY"])


@application.task(name="operate")
def operate(request):
    if request["avoid"] == os.getpid():
        # Celery can give every repetition to the same idle process, so this one stays busy meanwhile.
        return operate.delay(request).get(disable_sync_subtasks=False)
    return asyncio.run(perform_async(client, request)) if IS_ASYNC else perform(client, request)


if __name__ == "__main__":
    web.serve(web.wsgi(lambda request: operate.delay(request).get()))
