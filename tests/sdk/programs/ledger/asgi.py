"""An ASGI application. Each of its processes also hosts the service."""

import contextlib

import troupe
from starlette.applications import Starlette
from starlette.responses import JSONResponse
from starlette.routing import Route

from ledger.bank import bank
from ledger.operations import perform_async

client = troupe.AsyncClient()


@contextlib.asynccontextmanager
async def lifespan(_application):
    async with client, troupe.Host(bank):
        yield


async def operate(request):
    return JSONResponse(await perform_async(client, await request.json()))


application = Starlette(routes=[Route("/", operate, methods=["POST"])], lifespan=lifespan)
