"""Makes this checkout's TypeScript SDK available to the programs of a test."""

import os
from pathlib import Path

from testbed import ROOT, run

SDK = ROOT / "sdk/typescript"
COMPILER = SDK / "node_modules/.bin/tsc"


def link_sdk(project: Path) -> None:
    """Builds the SDK, and links it into the `node_modules` of a new project."""
    if not COMPILER.exists():
        run("npm", "ci", "--no-audit", "--no-fund", cwd=SDK, env=os.environ)
    run(COMPILER, "-p", SDK, "--noCheck")
    (project / "node_modules/@troupe").mkdir(parents=True)
    (project / "node_modules/@troupe/sdk").symlink_to(SDK)
