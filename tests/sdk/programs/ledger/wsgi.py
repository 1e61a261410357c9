"""A WSGI application whose client is used at import time, which is before the fork under `gunicorn --preload`."""

import os

import troupe

from ledger import web
from ledger.operations import Blocking, perform

client = troupe.Client()
Blocking(client).describe("Wallet", os.environ["STARTUP_KEY"])
application = web.wsgi(lambda request: perform(client, request))

if __name__ == "__main__":
    web.serve(application)
