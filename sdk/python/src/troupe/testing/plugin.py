"""The pytest plugin, which pytest loads through the package's entry point."""

import os
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from troupe.testing._environment import Environment

_ENVIRONMENT = pytest.StashKey[Environment]()


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "troupe(scripts=, services=, clock=, duplicate=, args=): options of troupe_env")


@pytest.fixture
def troupe_env(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Environment]:
    """A node for one test, configured by `@pytest.mark.troupe(...)`, with TROUPE_URL set to its address.

    The paths of `scripts` in the marker are relative to pytest's root directory.
    """
    options: dict[str, Any] = {}
    for marker in reversed(list(request.node.iter_markers("troupe"))):
        if marker.args:
            raise pytest.UsageError("the `troupe` marker takes only keyword arguments, such as scripts=[...]")
        options.update(marker.kwargs)
    scripts = options.pop("scripts", ())
    scripts = [scripts] if isinstance(scripts, str | os.PathLike) else scripts
    with Environment([request.config.rootpath / script for script in scripts], **options) as environment:
        monkeypatch.setenv("TROUPE_URL", environment.url)
        for name in ("TROUPE_NAMESPACE", "TROUPE_TOKEN_FILE"):
            monkeypatch.delenv(name, raising=False)
        request.node.stash[_ENVIRONMENT] = environment
        yield environment


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    """Adds the node's log to the report of a failed test."""
    report = (yield).get_result()
    if report.when == "call" and report.failed and _ENVIRONMENT in item.stash:
        try:
            report.sections.append(("Captured troupe log", item.stash[_ENVIRONMENT].logs()))
        except FileNotFoundError:  # The test has closed the environment.
            return
