#!/usr/bin/env python3
"""Migrates the runs that the last release has stored to programs with `"retries": "requests"`: `migration.py BINARY`

The runs back off, are in flight, in doubt or suspended, or have pending undos. They must give the results and send the
requests, with the same keys, that the compatibility check expects after a deploy without that line.
"""

import json
import sys
from pathlib import Path
from unittest import mock

sys.path.append(str(Path(__file__).resolve().parents[1] / "released"))

import check

released_scripts = check.workflow_scripts


def resending_scripts(names, build):
    request = released_scripts(names, build)
    manifest = next(module for module in request["modules"] if module["name"] == "troupe.project.json")
    manifest["source"] = json.dumps(json.loads(manifest["source"]) | {"retries": "requests"})
    return request


def main(binary):
    backup = check.HERE / "format-5-semantics-6/incremental.backup.xz"
    run, *arguments = next(part for part in check.data_parts(binary, is_quick=False) if backup in part)
    checks = check.Checks(is_quick=False)
    with mock.patch.object(check, "workflow_scripts", side_effect=resending_scripts) as deploys:
        run(checks, *arguments)
    print(*checks.faults, f"{checks.passed} as expected, {len(checks.faults)} not", sep="\n")
    deploys.assert_called()
    return 1 if checks.faults else 0


if __name__ == "__main__":
    sys.exit(main(str(Path(sys.argv[1]).resolve())))
