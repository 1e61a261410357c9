import asyncio
import contextlib
import os

import pytest
from support import WORKERS, Blocking, MockNode, refusing_socket, unique

import troupe
from troupe.testing import Environment

pytest_plugins = ["pytester"]


@pytest.fixture(autouse=True)
def no_settings(monkeypatch):
    for name in list(os.environ):
        if name.startswith("TROUPE_") and name != "TROUPE_BINARY":
            monkeypatch.delenv(name)


@pytest.fixture(scope="session")
def env():
    """The node that most tests share. They use unique keys and service names."""
    with Environment(WORKERS) as environment:
        yield environment


@pytest.fixture
def service():
    return troupe.Service(unique("Service"))


@pytest.fixture(params=["sync", "async"])
def connect(request):
    """Creates clients. A test that uses this fixture runs once with each kind."""
    with contextlib.ExitStack() as cleanup:
        loop = cleanup.enter_context(contextlib.closing(asyncio.new_event_loop()))
        cleanup.callback(lambda: loop.run_until_complete(loop.shutdown_asyncgens()))

        def create(*args, **kwargs):
            if request.param == "sync":
                client = troupe.Client(*args, **kwargs)
            else:
                client = Blocking(troupe.AsyncClient(*args, **kwargs), loop)
            cleanup.callback(lambda: client.close())
            return client

        yield create


@pytest.fixture
def client(connect, env):
    return connect(env.url)


@pytest.fixture
def mock():
    with contextlib.ExitStack() as cleanup:
        yield lambda *script: cleanup.enter_context(contextlib.closing(MockNode(*script)))


@pytest.fixture
def dead_url():
    reserved, url = refusing_socket()
    with reserved:
        yield url
