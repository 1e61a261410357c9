"""The web backend. It keeps no state, so any of its processes can serve any order."""

import logging
import pathlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated, Any, Literal

import troupe
from fastapi import Depends, FastAPI, Header, Path, Request, Response
from fastapi.exceptions import RequestValidationError
from fastapi.responses import FileResponse, JSONResponse, StreamingResponse
from pydantic import BaseModel, Field

PRICES = {"lamp": 2500, "piano": 900_000}
WAIT_SECONDS = 10


class Basket(BaseModel):
    item: Literal["lamp", "piano"]


class Parcel(BaseModel):
    tracking: str = Field(min_length=1, max_length=64)


class Receipt(BaseModel):
    item: str
    cents: int
    charge: str
    tracking: str


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, troupe.AsyncClient]]:
    # Finds the nodes through TROUPE_URL. If none responds for five seconds, a request gets the status 503.
    async with troupe.AsyncClient(timeout=5) as client:
        yield {"troupe": client}


Handle = troupe.AsyncWorkflow[Any, Any]


async def find_order(request: Request, id: Annotated[str, Path(pattern="^[A-Za-z0-9_-]{1,64}$")]) -> Handle:
    client: troupe.AsyncClient = request.state.troupe
    return client.workflow("Order", id)


Order = Annotated[Handle, Depends(find_order)]
app = FastAPI(lifespan=lifespan)


@app.get("/")
async def page() -> FileResponse:
    return FileResponse(pathlib.Path(__file__).with_name("index.html"))


@app.put("/orders/{id}")
async def place(order: Order, basket: Basket) -> Response:
    """The client chooses the id, so it can repeat the request without paying twice."""
    run = await order.start({"id": order.key, "item": basket.item, "cents": PRICES[basket.item]})
    return JSONResponse({"id": run.key}, 201 if run.created else 200)


@app.get("/orders/{id}/events")
async def events(order: Order, last_event_id: Annotated[str, Header()] = "") -> Response:
    run = await order.attach()
    return StreamingResponse(await run.sse(after=last_event_id or None), headers=troupe.SSE_HEADERS)


@app.put("/orders/{id}/shipment")
async def ship(order: Order, parcel: Parcel) -> Parcel:
    await order.attach()  # raises if there is no such order
    # With this key, a repeated request gets the first reply.
    key = f"ship-{order.key}"
    return await order.remote.ship(parcel, result_type=Parcel, idempotency_key=key, timeout=WAIT_SECONDS)


@app.get("/orders/{id}/receipt")
async def receipt(order: Order) -> Receipt:
    run = await order.attach()
    return await run.result(result_type=Receipt, timeout=WAIT_SECONDS)


@app.exception_handler(troupe.WaitTimeout)
async def pending(request: Request, error: troupe.WaitTimeout) -> Response:
    return JSONResponse({"status": "pending"}, 202)


@app.exception_handler(RequestValidationError)
async def invalid(request: Request, error: RequestValidationError) -> Response:
    return JSONResponse({"error": "; ".join(f"{item['loc'][-1]}: {item['msg']}" for item in error.errors())}, 400)


@app.exception_handler(troupe.TroupeError)
async def failed(request: Request, error: troupe.TroupeError) -> Response:
    status, message = describe(error)
    if status >= 500:
        logging.error("%s %s: %s", request.method, request.url.path, error)
    return JSONResponse({"error": message}, status)


def describe(error: troupe.TroupeError) -> tuple[int, str]:
    if error.code == "E-unknown-instance":
        return 404, "no such order"
    if error.status in (400, 410):
        return error.status, error.message
    if error.code == "E-start-conflict":
        return 409, "the id is already in use"
    if error.code == "E-idempotency-reused":
        return 409, "the order has another shipment"
    if isinstance(error, troupe.NotDelivered):
        return 409, "the order has ended"
    if isinstance(error, troupe.WorkerFailed):
        return 409, error.message
    if isinstance(error, (troupe.Unavailable, troupe.OutcomeUnknown)):
        return 503, "please repeat the request"
    return 500, "internal error"
