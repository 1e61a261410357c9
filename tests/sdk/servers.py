"""Starts the servers of the suite: Jaeger, a single node, and a secured cluster."""

import contextlib
import json
from pathlib import Path
from typing import Any

from testbed import HOST, Cluster, Server, Testbed, plain_request, run, tool, until

WORKERS = Path(__file__).resolve().parent / "programs/workers.js"
WORKFLOWS = WORKERS.with_name("workflows.js")
PERMISSIONS = {
    "client": ["send default", "read default"],
    "operator": ["send default", "read default", "operate default"],
    "service": ["serve default/Work"],
    "application": ["send default", "read default", "serve default/Bank"],
}


class Jaeger:
    """Jaeger with in-memory storage. `url` receives OTLP over HTTP."""

    def __init__(self, testbed: Testbed) -> None:
        self.port, query_grpc, otlp = (next(testbed.ports) for _ in range(3))
        self.url = f"http://{HOST}:{otlp}"
        pipeline = {"receivers": ["otlp"], "exporters": ["jaeger_storage_exporter"]}
        endpoints = {"http": {"endpoint": f"{HOST}:{self.port}"}, "grpc": {"endpoint": f"{HOST}:{query_grpc}"}}
        settings = {
            "service": {
                "extensions": ["jaeger_storage", "jaeger_query"],
                "pipelines": {"traces": pipeline},
                "telemetry": {"metrics": {"level": "none"}},
            },
            "extensions": {
                "jaeger_storage": {"backends": {"memory": {"memory": {"max_traces": 10_000}}}},
                "jaeger_query": {"storage": {"traces": "memory"}, **endpoints},
            },
            "receivers": {"otlp": {"protocols": {"http": {"endpoint": f"{HOST}:{otlp}"}}}},
            "exporters": {"jaeger_storage_exporter": {"trace_storage": "memory"}},
        }
        file = testbed.directory / "jaeger.yaml"
        file.write_text(json.dumps(settings))
        testbed.start("jaeger", [tool("jaeger.sh"), "--config", file])
        until("Jaeger", lambda: plain_request(self.port, "GET", "/api/services")[0] == 200)

    def spans(self, trace_id: str) -> list[dict[str, Any]]:
        """Returns the spans received so far, each with its `id`, `parent`, `name` and `service`."""
        status, text = plain_request(self.port, "GET", f"/api/traces/{trace_id}")
        if status != 200:
            return []
        [trace] = json.loads(text)["data"]
        return [
            {
                "id": span["spanID"],
                "parent": next((link["spanID"] for link in span["references"] if link["refType"] == "CHILD_OF"), None),
                "name": span["operationName"],
                "service": trace["processes"][span["processID"]]["serviceName"],
            }
            for span in trace["spans"]
        ]


class Deployment:
    """Nodes that require tokens and run the suite's workers. `variables` tells programs how to reach them."""

    def __init__(self, troupe: Path, secrets: Path, admin: Path, variables: dict[str, str]) -> None:
        self.troupe, self.secrets, self.admin, self.variables = troupe, secrets, admin, variables

    def token_file(self, client: str) -> Path:
        return self.secrets.parent / f"{client}.token"

    def add_client(self, client: str, role: str) -> Path:
        """Gives a new client the permissions of a role, and returns the file with its token."""
        options = [word for permission in PERMISSIONS[role] for word in ("--may", permission)]
        self.token_file(client).write_text(run(self.troupe, "secrets", "token", self.secrets, client, *options))
        return self.token_file(client)

    def command(self, *arguments: str | Path) -> str:
        """Runs a `troupe` command on the first node, as the administrator."""
        url = self.variables["TROUPE_URL"].split(",")[0]
        env = {**self.variables, "TROUPE_URL": url, "TROUPE_TOKEN_FILE": str(self.admin)}
        return run(self.troupe, *arguments, env=env)


class Single(Deployment):
    """One node without NATS, which sends its spans to Jaeger."""

    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.jaeger = Jaeger(testbed)
        directory = testbed.directory / "single"
        directory.mkdir()
        super().__init__(troupe, directory / "secrets", directory / "admin.token", {})
        self.admin.write_text(run(troupe, "secrets", "new", self.secrets, "--admin", "admin"))
        for role in PERMISSIONS:
            self.add_client(role, role)
        tracing = {
            "OTEL_EXPORTER_OTLP_ENDPOINT": self.jaeger.url,
            "OTEL_EXPORTER_OTLP_PROTOCOL": "http/protobuf",
            "OTEL_BSP_SCHEDULE_DELAY": "100",
        }
        self.node = testbed.start_node("node", [troupe], tracing, bus="embedded", shards=4, secrets=self.secrets)
        self.variables["TROUPE_URL"] = self.node.await_ready().url
        self.command("deploy", WORKERS)
        self.command("deploy", WORKFLOWS)


class Triple(Deployment):
    """Three nodes on NATS, with HTTPS."""

    def __init__(self, testbed: Testbed, troupe: Path) -> None:
        self.cluster = cluster = Cluster(testbed, troupe, {}, {})
        urls = ",".join(f"https://{HOST}:{node.port}" for node in cluster.nodes)
        variables = {"TROUPE_URL": urls, "TROUPE_AUTHORITY": str(cluster.secrets / "ca.crt")}
        super().__init__(troupe, cluster.secrets, cluster.token_file, variables)
        self.command("deploy", WORKERS)
        for role in PERMISSIONS:
            self.wait_until_known(self.add_client(role, role))

    def wait_until_known(self, token_file: Path, expected: bool = True) -> None:
        """Waits until every node has read the access rules that list a token or, unless `expected`, that lack it."""
        for node in self.cluster.nodes:

            def is_known(node: Server = node) -> bool:
                with contextlib.closing(self.cluster.connect(node)) as connection:
                    token = token_file.read_text().strip()
                    connection.request("GET", "/v1/services", headers={"Authorization": f"Bearer {token}"})
                    return (connection.getresponse().status in (200, 403)) == expected

            until(f"{node.name} to read the rules for {token_file.name}", is_known)
