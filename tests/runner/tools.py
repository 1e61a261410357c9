"""Builds Troupe, and installs the services and tools that suites need."""

import functools
import json
import os
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .checks import ROOT

TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1

# The variable from which tests read the path of each service, and the script in tests/services that installs it.
SERVICES = {
    "chromium": ("CHROMIUM", "chromium.sh"),
    "console": ("TROUPE_TEST_CONSOLE", "console.sh"),
    "jaeger": ("TROUPE_TEST_JAEGER", "jaeger.sh"),
    "nats": ("TROUPE_TEST_NATS_SERVER", "nats.sh"),
    "packages": ("TROUPE_TEST_PACKAGES", "packages.sh"),
    "seaweedfs": ("TROUPE_TEST_WEED", "tool.sh weed"),
    "typescript": ("TROUPE_TEST_TSC", "typescript.sh"),
}


class SetupError(Exception):
    """A suite cannot continue, because a build failed or a tool is missing."""


def output_of(*command: str | Path, environment: Mapping[str, str] | None = None) -> str:
    """Returns the standard output of a command that must succeed. Its progress and errors go to the terminal."""
    try:
        done = subprocess.run(command, cwd=ROOT, env={**os.environ, **(environment or {})}, stdout=subprocess.PIPE)
    except OSError as error:
        raise SetupError(f"cannot run {command[0]}: {error.strerror}") from error
    if done.returncode != 0:
        raise SetupError(f"`{' '.join(map(str, command[:2]))}` failed; its output is above")
    return done.stdout.decode(errors="replace").strip()


def require(*programs: str) -> None:
    if missing := [program for program in programs if not shutil.which(program)]:
        raise SetupError(f"install {' and '.join(missing)}, which this suite needs on the PATH")


@functools.cache
def installed(script: str) -> str:
    """Runs a script of tests/services, and returns the path that it prints."""
    return output_of(*f"tests/services/{script}".split()).splitlines()[-1]


def install(*services: str) -> None:
    for service in services:
        variable, script = SERVICES[service]
        os.environ[variable] = installed(script)


def cargo_executables(*arguments: str) -> list[dict[str, Any]]:
    """Runs a build, and returns Cargo's description of each executable."""
    require("cargo")
    lines = output_of("cargo", *arguments, "--locked", "--message-format=json-render-diagnostics").splitlines()
    messages = [json.loads(line) for line in lines if line.startswith("{")]
    return [message for message in messages if message.get("executable")]


@functools.cache
def build(binary: str, profile: str = "dev") -> Path:
    # With fewer packages, Cargo would select other features of the dependencies, and compile them again.
    built = cargo_executables("build", "--workspace", "--bin", binary, "--profile", profile)
    return Path(built[-1]["executable"])
