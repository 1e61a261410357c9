"""Runs workers and services on a real node in tests. With pytest, use the fixture `troupe_env`."""

from troupe.testing._environment import AsyncEnvironment, Environment
from troupe.testing._recording import FakeContext, Request

__all__ = ["AsyncEnvironment", "Environment", "FakeContext", "Request"]
