"""A web application that relays output as server-sent events."""

import asyncio
import contextlib

import httpx
import pytest
import uvicorn
from starlette.applications import Starlette
from starlette.responses import StreamingResponse
from starlette.routing import Route
from support import PATIENCE, eventually, refusing_socket, unique

import troupe


@pytest.fixture
async def browser(env):
    @contextlib.asynccontextmanager
    async def lifespan(app):
        async with troupe.AsyncClient(env.url) as client:
            yield {"client": client}

    async def on_loop(request):
        run = await request.state.client.worker("Ticker", request.path_params["key"]).attach()
        body = await run.sse(after=request.headers.get("Last-Event-ID"))
        return StreamingResponse(body, headers=troupe.SSE_HEADERS)

    def threaded(request):
        run = env.client.worker("Ticker", request.path_params["key"]).attach()
        return StreamingResponse(run.sse(after=request.headers.get("Last-Event-ID")), headers=troupe.SSE_HEADERS)

    app = Starlette(routes=[Route("/on_loop/{key}", on_loop), Route("/threaded/{key}", threaded)], lifespan=lifespan)
    server = uvicorn.Server(uvicorn.Config(app, ws="none", log_config=None))
    listener, url = refusing_socket()
    serving = asyncio.create_task(server.serve([listener]))
    await eventually(lambda: server.started)
    async with httpx.AsyncClient(base_url=url, timeout=PATIENCE, trust_env=False) as http:
        yield http
    server.should_exit = True
    await serving


@pytest.mark.parametrize("route", ["on_loop", "threaded"])
async def test_output_is_relayed_live_and_resumes(env, browser, route):
    run = env.client.worker("Ticker", unique()).start(2)
    async with browser.stream("GET", f"/{route}/{run.key}") as response:
        assert response.headers["content-type"] == "text/event-stream"
        lines = response.aiter_lines()
        first_id, first_data = await anext(lines), await anext(lines)
        run.worker.send({"type": "stop"})
        rest = [line async for line in lines if line.startswith(("data", "event"))]
    assert [first_data, *rest] == ["data: 0", "data: 1", 'data: "last"', "event: end", 'data: {"status":"completed"}']
    resumed = await browser.get(f"/{route}/{run.key}", headers={"Last-Event-ID": first_id.removeprefix("id: ")})
    assert [line for line in resumed.text.split("\n") if line.startswith(("data", "event"))] == rest
