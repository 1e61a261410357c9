#!/usr/bin/env python3
"""Runs a remark pipeline and a LangGraph agent, and kills all nodes while both wait for an approval.

Their results must equal those of Node.js.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
from functools import partial
from pathlib import Path

from testbed import Cluster, Failure, Testbed, main, run, until

PACKAGES = (
    "@langchain/core@1.5.1 @langchain/langgraph@1.7.5 zod@4.6.7 "
    "unified@11.0.5 remark-parse@11.0.0 remark-gfm@4.0.1 remark-rehype@11.1.2 rehype-stringify@10.0.1"
)
WORKERS = """"use edition 2";
import { publish, refund } from "./programs.mjs";
const ask = async () => { state({ asks: true }); return (await receive()).by; };
export const Publish = act(async () => publish(ask));
export const Refund = act(async () => refund(ask));
"""
REFERENCE = """const { publish, refund } = await import("./programs.mjs"), ask = async () => "Ann";
console.log(JSON.stringify({ Publish: await publish(ask), Refund: await refund(ask) }));"""


def is_asking(cluster: Cluster, worker: str) -> bool:
    return "asks" in cluster.command("get", f"{worker}/1")


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    troupe = parser.parse_args().troupe

    project = testbed.directory / "project"
    project.mkdir()
    (project / "package.json").write_text('{ "type": "module" }')
    (project / "workers.js").write_text(WORKERS)
    shutil.copy(Path(__file__).with_name("libraries.test.mjs"), project / "programs.mjs")
    options = ("--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
    run("npm", "install", *options, *PACKAGES.split(), cwd=project, env=os.environ)
    expected = json.loads(run("node", "--input-type=module", "-e", REFERENCE, cwd=project))

    cluster = Cluster(testbed, troupe, {}, {})
    cluster.command("deploy", project / "workers.js")
    for worker in expected:
        cluster.command("start", worker, "--key", "1")
        until(f"{worker} to ask for the approval", partial(is_asking, cluster, worker))
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    until("the nodes to be ready", cluster.is_ready)
    for worker, wanted in expected.items():
        cluster.command("send", f"{worker}/1", '{"by":"Ann"}')
        result = json.loads(cluster.command("result", f"{worker}/1", "--wait"))
        if result != wanted:
            raise Failure(f"{worker} returned {result}, but Node.js {wanted}")
        print(f"{worker} agrees with Node.js after the kill: {json.dumps(result)}")


if __name__ == "__main__":
    main(test)
