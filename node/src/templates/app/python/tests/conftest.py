from collections.abc import Iterator
from pathlib import Path

import pytest
from services.database import connect


@pytest.fixture(autouse=True)
def database(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Gives each test an empty database instead of yours."""
    monkeypatch.setenv("DATABASE_URL", f"sqlite:///{tmp_path}/test.db")
    engine = connect()
    yield
    engine.dispose()
