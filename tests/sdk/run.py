#!/usr/bin/env python3
"""Builds both SDKs, installs them outside the checkout, and runs the same scenarios against each.

The default scenarios use one node, Jaeger and nginx. --long adds slow consumers, a secured cluster on NATS, and the
ledger suite: gunicorn, uvicorn, Celery, Jest, Node's cluster module and `troupe` behind nginx, while a node is killed.
Requires Linux, Node.js, pip, openssl, nginx or micromamba, and access to the npm and Python package registries.

Exit code: 0 if the tests pass, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import contextlib
import sys
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in ("", "operations")]

from testbed import Testbed, main, tool

from sdk import backpressure, packages, single_node, three_nodes
from sdk.ledger import runtimes
from sdk.ledger import scenarios as ledger
from sdk.servers import Deployment, Single, Triple
from sdk.stage import Stage

PROGRAMS = Path(__file__).resolve().parent / "programs"
NPM = [
    "@nats-io/transport-node@3.4.0",
    "@opentelemetry/api@1.9.0",
    "@opentelemetry/exporter-trace-otlp-http@0.223.3",
    "@opentelemetry/resources@2.12.2",
    "@opentelemetry/sdk-trace-node@2.12.2",
]
PIP = ["opentelemetry-exporter-otlp-proto-http==1.45.2", "opentelemetry-sdk==1.45.2"]

SHORT = single_node.SCENARIOS | ledger.SHORT
ON_ONE = SHORT | backpressure.SCENARIOS
ON_THREE = three_nodes.SCENARIOS | ledger.LONG



def run_scenarios[D: Deployment](
    testbed: Testbed,
    deployment: D,
    languages: list[packages.Language],
    scenarios: Mapping[str, Callable[[Stage, D], None]],
) -> None:
    for name, scenario in scenarios.items():
        for language in languages:
            if ledger.LANGUAGES.get(name, language.name) != language.name:
                continue
            print(f"{name}, {language.name}", flush=True)
            started = time.monotonic()
            with contextlib.closing(Stage(testbed, deployment, language, f"{name}-{language.name}")) as stage:
                try:
                    scenario(stage, deployment)
                except BaseException:
                    # The testbed prints the logs of its servers.
                    testbed.servers += stage.programs
                    raise
            print(f"  passed in {time.monotonic() - started:.1f} s", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", type=Path, required=True, metavar="BINARY")
    parser.add_argument("--long", action="store_true", help="also run the slow scenarios")
    names = [*ON_ONE, *ON_THREE]
    parser.add_argument("--only", nargs="+", choices=names, metavar="NAME", help=f"run only these: {', '.join(names)}")
    parser.add_argument("--language", choices=["TypeScript", "Python"], help="default: both")
    options = parser.parse_args()
    options.troupe = options.troupe.resolve()
    if not options.troupe.is_file():
        parser.error(f"{options.troupe} does not exist")
    options.only = options.only or (names if options.long else list(SHORT))
    return options


def suite(testbed: Testbed) -> None:
    options = parse_options()
    on_one = {name: run for name, run in ON_ONE.items() if name in options.only}
    on_three = {name: run for name, run in ON_THREE.items() if name in options.only}
    packages.require("openssl")
    if on_three:
        tool("nats.sh")
    npm, pip = NPM, PIP
    if on_three.keys() & ledger.LONG.keys():
        npm, pip = NPM + runtimes.NPM, PIP + runtimes.PIP
    started = time.monotonic()
    with ThreadPoolExecutor() as pool:
        installation = pool.submit(packages.install, testbed.directory, PROGRAMS, npm, pip)
        single = Single(testbed, options.troupe) if on_one else None
        languages = [each for each in installation.result() if options.language in (None, each.name)]
    print(f"built and installed both SDKs in {time.monotonic() - started:.1f} s", flush=True)
    if single:
        run_scenarios(testbed, single, languages, on_one)
        testbed.close()
        testbed.servers.clear()
    if on_three:
        run_scenarios(testbed, Triple(testbed, options.troupe), languages, on_three)


if __name__ == "__main__":
    main(suite)
