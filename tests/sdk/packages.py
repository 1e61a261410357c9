"""Builds the npm archive and the wheel, and installs them outside the checkout as a user would."""

import shutil
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from testbed import ROOT, Failure, Unavailable

NPM_OPTIONS = ["--no-audit", "--no-fund", "--prefer-offline", "--ignore-scripts"]
PIP = [sys.executable, "-m", "pip", "--disable-pip-version-check"]
NOT_SOURCES = shutil.ignore_patterns("node_modules", "dist", "__pycache__", ".*_cache", ".venv*")


@dataclass(frozen=True)
class Language:
    """A directory with an installed SDK and the programs that use it."""

    name: str
    interpreter: Path
    directory: Path
    extension: str

    def command(self, program: str, *arguments: str) -> list[str | Path]:
        return [self.interpreter, self.directory / f"{program}{self.extension}", *arguments]


def step(directory: Path, *command: str | Path, error: type[Exception] = Failure) -> None:
    """Runs a package manager with the caller's environment, which configures its registry."""
    result = subprocess.run(command, cwd=directory, capture_output=True, text=True)
    if result.returncode == 0:
        return
    output = result.stdout + result.stderr
    if error is Unavailable:
        reason = next((line for line in output.splitlines() if "error" in line.lower()), output.strip())
        raise Unavailable(f"sdk: not available: `{' '.join(map(str, command))}` failed: {reason}")
    raise Failure(f"{' '.join(map(str, command))}\n{output}")


def require(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            raise Unavailable(f"sdk: not available: {program} is not installed")


def typescript(directory: Path, programs: Path, packages: Sequence[str]) -> Language:
    source, application = directory / "typescript-source", directory / "typescript"
    shutil.copytree(ROOT / "sdk/typescript", source, ignore=NOT_SOURCES)
    shutil.copytree(programs, application)
    (application / "package.json").write_text('{ "private": true }\n')
    # Third-party packages come first, so that an unreachable registry is not reported as a broken SDK.
    step(source, "npm", "ci", *NPM_OPTIONS, error=Unavailable)
    step(application, "npm", "install", *NPM_OPTIONS, *packages, error=Unavailable)
    step(source, "npm", "pack", "--pack-destination", directory)
    step(application, "npm", "install", *NPM_OPTIONS, *directory.glob("*.tgz"))
    return Language("TypeScript", Path(shutil.which("node") or "node"), application, ".mjs")


def python(directory: Path, programs: Path, packages: Sequence[str]) -> Language:
    source, application = directory / "python-source", directory / "python"
    shutil.copytree(ROOT / "sdk/python", source, ignore=NOT_SOURCES)
    shutil.copytree(programs, application)
    interpreter = application / "venv/bin/python"
    install: list[str | Path] = [*PIP, "--python", interpreter, "install", "--no-compile"]
    step(application, sys.executable, "-m", "venv", "--without-pip", "venv", error=Unavailable)
    step(application, *install, *packages, error=Unavailable)
    step(source, *PIP, "wheel", "--no-deps", "--wheel-dir", directory, ".")
    step(application, *install, *directory.glob("*.whl"))
    return Language("Python", interpreter, application, ".py")


def install(directory: Path, programs: Path, npm: Sequence[str], pip: Sequence[str]) -> list[Language]:
    """Installs each SDK together with a copy of `programs` and the packages that those need."""
    require("node", "npm")
    with ThreadPoolExecutor() as pool:
        jobs = [pool.submit(typescript, directory, programs, npm), pool.submit(python, directory, programs, pip)]
        return [job.result() for job in jobs]
