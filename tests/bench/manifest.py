"""Gives the benchmarks' programs of edition 3 the retry rules of new projects, unless the binary predates those."""

from __future__ import annotations

import json
import subprocess
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

NAME = "troupe.project.json"


@cache
def rules(troupe: Path) -> dict[str, str]:
    """Returns the field `retries` of the projects that a binary creates, if they have it."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([troupe, "new", directory], check=True, capture_output=True)
        return {name: value for name, value in read(Path(directory)).items() if name == "retries"}


def read(directory: Path) -> dict[str, Any]:
    # Edition 1 is the default, so each script keeps the edition that its imports or its directive select.
    return json.loads((directory / NAME).read_text()) if (directory / NAME).exists() else {"edition": 1}


def write(troupe: Path, directory: Path) -> None:
    """Creates or extends the manifest of a directory."""
    fields = read(directory)
    fields.pop("retries", None)
    (directory / NAME).write_text(json.dumps(fields | rules(troupe)))


def deploy_request(troupe: Path, name: str, source: str) -> dict[str, object]:
    """Returns the body of `POST /v1/programs`."""
    manifest = {"name": NAME, "source": json.dumps({"edition": 1} | rules(troupe))}
    return {"files": [{"name": name, "source": source}], "modules": [manifest]}
