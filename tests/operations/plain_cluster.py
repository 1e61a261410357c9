"""A cluster without TLS or authentication, and the Node.js programs that use it through this checkout's SDK."""

import json
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from testbed import Failure, Server, Testbed, environment, plain_request, run, until
from typescript_sdk import link_sdk


class PlainCluster:
    """The nodes share one NATS server. Each subdirectory of the testbed can hold one cluster."""

    def __init__(self, testbed: Testbed, troupe: Path, name: str, **settings: Any) -> None:
        self.testbed, self.troupe, self.name = testbed, troupe.resolve(), name
        self.settings = {"cluster": name, **settings}
        self.nodes: list[Server] = []

    def add(self, env: Mapping[str, str] | None = None, **settings: Any) -> Server:
        directory = f"{self.name}/node-{len(self.nodes) + 1}"
        self.nodes.append(self.testbed.start_node(directory, [self.troupe], env, **self.settings, **settings))
        return self.nodes[-1]

    def await_redundancy(self) -> None:
        for node in self.nodes:
            until(f"{node.name} to be ready", lambda: is_ready(node, "?redundant=true"), 180)  # noqa: B023

    def command(self, *arguments: str | Path, node: Server | None = None) -> str:
        return run(self.troupe, *arguments, env={"TROUPE_URL": (node or self.nodes[0]).url})

    def deploy(self, source: str) -> None:
        project = self.testbed.directory / self.name / "project"
        project.mkdir(exist_ok=True)
        (project / "workers.ts").write_text(source)
        self.command("deploy", project / "workers.ts")

    def get(self, path: str, node: Server | None = None) -> Any:
        status, text = plain_request((node or self.nodes[0]).port, "GET", path)
        if status != 200:
            raise Failure(f"{path} returned {status}: {text}")
        return json.loads(text)

    def leader(self) -> Server:
        """Returns the leader of the first shard."""

        def find() -> Server | None:
            status = self.get("/v1/cluster")
            names = [node["name"] for node in status["nodes"] if node["id"] == status["shards"][0]["leader"]]
            return next((node for node in self.nodes if node.name in names), None)

        return until("a leader", find)

    def count(self, worker: str, status: str) -> int:
        total, cursor = 0, ""
        while True:
            page = self.get(f"/v1/workers/{worker}/instances?status={status}&limit=1000{cursor}")
            total += len(page["instances"])
            if not page.get("next"):
                return total
            cursor = f"&cursor={page['next']}"


def is_ready(node: Server, query: str = "") -> bool:
    return plain_request(node.port, "GET", f"/readyz{query}")[0] == 200


class SdkProgram:
    """A program that answers each line of JSON on its input with one on its output, and exits when its input closes."""

    def __init__(self, testbed: Testbed, source: Path, *arguments: str) -> None:
        project = testbed.directory / "sdk-project"
        if not project.exists():
            link_sdk(project)
        command = ["node", shutil.copy(source, project), *arguments]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, env=environment(), text=True)

    def ask(self, command: str, **fields: object) -> Any:
        print(json.dumps({"command": command, **fields}), file=self.process.stdin, flush=True)
        if not (line := self.process.stdout and self.process.stdout.readline()):
            raise Failure(f"the clients exited during `{command}`")
        return json.loads(line)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
