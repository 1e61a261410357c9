"""Starts the systems that service_calls.py measures, each with empty data and its default settings."""

from __future__ import annotations

import json
import signal
import socket
import urllib.request
from dataclasses import dataclass
from pathlib import Path

from sdk.packages import Language
from testbed import HOST, Failure, Server, Testbed, plain_request, run, until

CLUSTER = "bench"


@dataclass(frozen=True)
class System:
    """Running processes by role, and the request that runs a workflow.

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


def troupe(testbed: Testbed, binary: Path, language: Language, bus: str, concurrency: int | None) -> System:
    """Starts a node on `bus`, and a service on its socket or, without `concurrency`, as a NATS responder."""
    processes, bus_url = {}, bus
    if bus == "nats":
        processes["nats"] = testbed.start_nats()
        bus_url = processes["nats"].url
    node = processes["server"] = testbed.start_node("node", [binary], cluster=CLUSTER, bus=bus_url, expect=1)
    url = node.await_ready().url
    run(binary, "deploy", language.directory / "workflow.js", env={"TROUPE_URL": url})
    if concurrency is None:
        command = language.command("over_nats", bus_url, f"troupe.{CLUSTER}.default.service.Step")
    else:
        command = language.command("over_socket", url, str(concurrency))
    processes["service"] = start_service(testbed, command)
    # As on Restate, the key makes the start idempotent.
    path = "/v1/workers/Flow/instances?if_exists=attach&wait=outcome"
    return System(processes, node.port, path, '{"key":"KEY","config":INPUT}')


def restate(testbed: Testbed, language: Language, workflow: str) -> System:
    """Starts Restate and its endpoint. The server looks for updates, so the caller must have isolated the network."""
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        raise Failure("Restate must run in a network namespace that has only loopback")
    internal, ingress, admin, endpoint = (next(testbed.ports) for _ in range(4))
    settings = testbed.directory / "restate.toml"
    settings.write_text(f"""
        bind-ip = "{HOST}"
        bind-port = {internal}
        advertised-host = "{HOST}"
        listen-mode = "tcp"
        disable-telemetry = true
        log-filter = "warn,restate=warn"
        ingress.bind-address = "{HOST}:{ingress}"
        admin.bind-address = "{HOST}:{admin}"
        admin.disable-web-ui = true
    """)
    [binary] = language.directory.glob("node_modules/@restatedev/restate-server-*/bin/restate-server")
    command: list[str | Path] = [binary, "--config-file", settings, "--no-logo", "--base-dir", "data"]
    server = testbed.start("restate", command, {"DO_NOT_TRACK": "1"})
    # By default, the SDK logs the start and end of every invocation.
    service = start_service(testbed, language.command("on_restate", str(endpoint)), {"RESTATE_LOGGING": "WARN"})
    until("Restate", lambda: plain_request(ingress, "GET", "/restate/health")[0] == 200)
    until("the registration", lambda: post(admin, "/deployments", json.dumps({"uri": f"http://{HOST}:{endpoint}"})))
    return System({"server": server, "service": service}, ingress, f"/{workflow}/KEY/run", "INPUT")


def post(port: int, path: str, body: str) -> bytes:
    request = urllib.request.Request(f"http://{HOST}:{port}{path}", body.encode(), {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return bytes(response.read())
