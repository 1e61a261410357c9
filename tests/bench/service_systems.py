"""Starts the systems that service_calls.py measures, each with empty data and its default settings."""

import json
import signal
import socket
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path

import manifest
from sdk.packages import Language
from testbed import HOST, Failure, Server, Testbed, plain_request, run, until

CLUSTER = "bench"


@dataclass(frozen=True)
class System:
    """Running processes by role, and the request that runs a workflow. Further nodes are `server 2` and so on.

    In `path` and `body`, `KEY` stands for the workflow's key and `INPUT` for its input.
    """

    processes: dict[str, Server]
    port: int
    path: str
    body: str

    def executions(self) -> int:
        """Returns the number of steps that the service has executed."""
        service = self.processes["service"]

        def reports() -> list[str]:
            lines = service.log.read_text().split("\n")[:-1]
            return [line for line in lines if line.startswith("executions ")]

        seen = len(reports())
        service.send_signal(signal.SIGUSR2)
        return int(until("the service's count", lambda: reports()[seen:])[0].split()[1])


def start_service(testbed: Testbed, command: list[str | Path], env: dict[str, str] | None = None) -> Server:
    service = testbed.start("service", command, {"NODE_ENV": "production", **(env or {})})

    def is_ready() -> bool:
        if service.poll() is not None:
            raise Failure(f"the service exited:\n{service.log.read_text()}")
        return "ready" in service.log.read_text().split()

    until("the service", is_ready)
    return service


def server_role(number: int) -> str:
    return "server" if number == 1 else f"server {number}"


def troupe(
    testbed: Testbed, binary: Path, language: Language, bus: str, concurrency: int | None, nodes: int = 1
) -> System:
    """Starts nodes on `bus`, and a service on the first one's socket or, without `concurrency`, as a NATS responder."""
    processes, bus_url = {}, bus
    if bus == "nats":
        processes["nats"] = testbed.start_nats()
        bus_url = processes["nats"].url
    numbers = range(1, nodes + 1)
    started = [testbed.start_node(f"node{n}", [binary], cluster=CLUSTER, bus=bus_url, expect=nodes) for n in numbers]
    for number, server in zip(numbers, started, strict=False):
        processes[server_role(number)] = server.await_ready()
    node, url = started[0], started[0].url
    manifest.write(binary, language.directory)
    run(binary, "deploy", language.directory / "workflow.js", env={"TROUPE_URL": url})
    if concurrency is None:
        command = language.command("over_nats", bus_url, f"troupe.{CLUSTER}.default.service.Step")
    else:
        command = language.command("over_socket", url, str(concurrency))
    processes["service"] = start_service(testbed, command)
    # As on Restate, the key makes the start idempotent.
    path = "/v1/workers/Flow/instances?if_exists=attach&wait=outcome"
    return System(processes, node.port, path, '{"key":"KEY","config":INPUT}')


def start_restate(testbed: Testbed, language: Language, number: int, peers: list[int]) -> tuple[Server, int, int]:
    """Starts node `number` of those with the internal ports `peers`. Returns it with its ingress and admin ports."""
    ingress, admin = next(testbed.ports), next(testbed.ports)
    cluster = f"""
        node-name = "n{number}"
        force-node-id = {number}
        auto-provision = {json.dumps(number == 1)}
        default-replication = 2
        metadata-client.addresses = {json.dumps([f"http://{HOST}:{port}" for port in peers])}
    """
    settings = testbed.directory / f"restate{number}.toml"
    settings.write_text(f"""
        bind-ip = "{HOST}"
        bind-port = {peers[number - 1]}
        advertised-host = "{HOST}"
        listen-mode = "tcp"
        disable-telemetry = true
        log-filter = "warn,restate=warn"
        ingress.bind-address = "{HOST}:{ingress}"
        admin.bind-address = "{HOST}:{admin}"
        admin.disable-web-ui = true
        {cluster if len(peers) > 1 else ""}
    """)
    [binary] = language.directory.glob("node_modules/@restatedev/restate-server-*/bin/restate-server")
    command: list[str | Path] = [binary, "--config-file", settings, "--no-logo", "--base-dir", f"data{number}"]
    return testbed.start(f"restate{number}", command, {"DO_NOT_TRACK": "1"}), ingress, admin


def restate(testbed: Testbed, language: Language, workflow: str, nodes: int) -> System:
    """Starts Restate and its endpoint. The server looks for updates, so the caller must have isolated the network."""
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        raise Failure("Restate must run in a network namespace that has only loopback")
    endpoint, *peers = (next(testbed.ports) for _ in range(nodes + 1))
    started = [start_restate(testbed, language, number, peers) for number in range(1, nodes + 1)]
    servers = {server_role(number): server for number, (server, _, _) in enumerate(started, 1)}
    _, ingress, admin = started[0]
    # By default, the SDK logs the start and end of every invocation.
    service = start_service(testbed, language.command("on_restate", str(endpoint)), {"RESTATE_LOGGING": "WARN"})
    until("Restate", lambda: plain_request(ingress, "GET", "/restate/health")[0] == 200)
    until("the registration", lambda: post(admin, "/deployments", json.dumps({"uri": f"http://{HOST}:{endpoint}"})))
    if nodes > 1:
        # A new cluster moves its partitions between nodes, and meanwhile rejects some starts as duplicates.
        time.sleep(12)
    return System({**servers, "service": service}, ingress, f"/{workflow}/KEY/run", "INPUT")


def post(port: int, path: str, body: str) -> bytes:
    request = urllib.request.Request(f"http://{HOST}:{port}{path}", body.encode(), {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return bytes(response.read())
