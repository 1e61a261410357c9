#!/usr/bin/env python3
"""Runs a remark pipeline and agents of LangGraph and Mastra, and kills all nodes while they wait for an approval.

Their results must equal those of Node.js.
Exit code: 0 if the test passed, 1 if it failed, 3 if a tool is not available.
"""

import argparse
import json
import os
import shutil
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from testbed import Cluster, Failure, Testbed, main, run, until

PACKAGES = (
    "@langchain/core@1.5.1 @langchain/langgraph@1.7.5 zod@4.6.7 @mastra/core@1.85.0 @ai-sdk/openai-compatible@3.0.103 "
    "unified@11.0.5 remark-parse@11.0.0 remark-gfm@4.0.1 remark-rehype@11.1.2 rehype-stringify@10.0.1"
)
WORKFLOW = """
export const %s = workflow(class {
  isAsking = false;
  approver = null;

  run() {
    return %s(async () => {
      this.isAsking = true;
      await until(() => this.approver);
      return this.approver;
    });
  }

  approve(name) { this.approver = name; }
});
"""
# The scripts, each with the module that it imports and the functions that become its workflows.
SCRIPTS = {
    "workers.js": ("libraries.test.mjs", ("publish", "refund")),
    "support.js": ("mastra.test.mjs", ("support",)),
}
REFERENCE = """import { publish, refund } from "./libraries.test.mjs";
import { support } from "./mastra.test.mjs";
const ask = async () => "Ann";
console.log(JSON.stringify({ Publish: await publish(ask), Refund: await refund(ask), Support: await support(ask) }));"""
# Mastra would otherwise contact its makers.
VARIABLES = {"MASTRA_TELEMETRY_DISABLED": "1", "MASTRA_OFFLINE": "true"}


def source(module: str, functions: Sequence[str]) -> str:
    imports = f'import {{ until, workflow }} from "troupe";\nimport {{ {", ".join(functions)} }} from "./{module}";\n'
    return imports + "".join(WORKFLOW % (function.title(), function) for function in functions)


def is_asking(cluster: Cluster, worker: str) -> bool:
    instance = json.loads(cluster.command("get", f"{worker}/1", "--output", "json"))
    return any(fields["isAsking"] for fields in instance["state"])


def test(testbed: Testbed) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--troupe", type=Path, required=True)
    troupe = parser.parse_args().troupe

    project = testbed.directory / "project"
    project.mkdir()
    (project / "package.json").write_text('{ "type": "module" }')
    (project / "troupe.project.json").write_text(json.dumps({"variables": VARIABLES}))
    for name, (module, functions) in SCRIPTS.items():
        (project / name).write_text(source(module, functions))
        shutil.copy(Path(__file__).with_name(module), project)
    options = ("--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
    run("npm", "install", *options, *PACKAGES.split(), cwd=project, env=os.environ)
    expected = json.loads(run("node", "--input-type=module", "-e", REFERENCE, cwd=project, env=os.environ | VARIABLES))

    cluster = Cluster(testbed, troupe, {}, {})
    for name in SCRIPTS:
        cluster.command("deploy", project / name)
    for worker in expected:
        cluster.command("start", worker, "--key", "1")
        until(f"{worker} to ask for the approval", partial(is_asking, cluster, worker))
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    until("the nodes to be ready", cluster.is_ready)
    for worker, wanted in expected.items():
        cluster.command("call", f"{worker}/1", "approve", "Ann")
        result = json.loads(cluster.command("result", f"{worker}/1", "--wait"))
        if result != wanted:
            raise Failure(f"{worker} returned {result}, but Node.js {wanted}")
        print(f"{worker} agrees with Node.js after the kill: {json.dumps(result)}")


if __name__ == "__main__":
    main(test)
