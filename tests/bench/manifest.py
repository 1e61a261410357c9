"""Gives a benchmark's program the retry rules of its binary's new projects, so that releases do the same work.

The baseline cb662db7 resends requests only if a field of the manifest says so. Later binaries ignore the field.
"""

import json
import subprocess
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

NAME = "troupe.project.json"


@cache
def rules(troupe: Path) -> dict[str, object]:
    """Returns the fields that give a program the retry rules of the projects that a binary creates."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([troupe, "new", directory], check=True, capture_output=True)
        retries = read(Path(directory)).get("retries")
    # The baseline also requires `edition`. With 1, it compiles both trees and scripts that import "troupe".
    return {"edition": 1, "retries": retries} if retries else {}


def read(directory: Path) -> dict[str, Any]:
    return json.loads((directory / NAME).read_text()) if (directory / NAME).exists() else {}


def write(troupe: Path, directory: Path) -> None:
    """Creates or extends the manifest of a directory."""
    (directory / NAME).write_text(json.dumps(read(directory) | rules(troupe)))


def deploy_request(troupe: Path, name: str, source: str) -> dict[str, object]:
    """Returns the body of `POST /v1/programs`."""
    manifest = {"name": NAME, "source": json.dumps(rules(troupe))}
    return {"files": [{"name": name, "source": source}], "modules": [manifest]}
