"""Starts the servers of the operations tests: a secured cluster on NATS, an S3 server and Prometheus.

Every server listens on a free loopback port, keeps its files in a temporary directory, and ends with the test.
"""

import contextlib
import functools
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn

ROOT = Path(__file__).resolve().parents[2]
HOST = "127.0.0.1"
NETWORK_ERRORS = (OSError, http.client.HTTPException)
Command = Sequence[str | Path]


class Failure(Exception):
    """A check failed."""


class Unavailable(Exception):
    """This machine lacks a tool."""


def main(test: Callable[[Testbed], None]) -> NoReturn:
    """Runs a test, and exits with 0 if it passed, 1 if it failed, or 3 if a tool is not available.

    If TROUPE_TEST_LOGS names a directory, the servers' logs are copied there.
    """
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="troupe-operations-") as directory:
        testbed = Testbed(Path(directory))
        try:
            test(testbed)
        except Unavailable as reason:
            print(reason, file=sys.stderr)
            sys.exit(3)
        except Failure as failure:
            testbed.print_logs()
            sys.exit(f"FAILED: {failure}")
        finally:
            testbed.close()
    sys.exit(0)


def tool(script: str, *arguments: str) -> Path:
    """Installs a tool with a script of tests/services, and returns its path."""
    result = subprocess.run([ROOT / "tests/services" / script, *arguments], capture_output=True, text=True)
    if result.returncode != 0:
        reason = result.stderr.strip().rpartition("\n")[2]
        raise Unavailable(reason) if result.returncode == 3 else Failure(result.stderr)
    return Path(result.stdout.splitlines()[-1])


def environment(extra: Mapping[str, str] | None = None) -> dict[str, str]:
    """Returns an environment without the caller's settings, credentials and proxies."""
    return {"PATH": os.environ.get("PATH", os.defpath), **(extra or {})}


def run(*command: str | Path, cwd: Path | None = None, env: Mapping[str, str] | None = None, seconds: int = 120) -> str:
    """Runs a command that must succeed, and returns its standard output."""
    try:
        result = subprocess.run(command, capture_output=True, text=True, cwd=cwd, env=environment(env), timeout=seconds)
    except FileNotFoundError:
        raise Unavailable(f"{command[0]}: not available: no such program") from None
    if result.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))}\n{result.stdout}{result.stderr}")
    return result.stdout


def until[T](what: str, condition: Callable[[], T | None], seconds: float = 90) -> T:
    """Polls until `condition` returns a true value. A network error counts as false."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(*NETWORK_ERRORS):
            if value := condition():
                return value
        time.sleep(0.25)
    raise Failure(f"TIMEOUT: waited {seconds} s for {what}")


def free_ports() -> Iterator[int]:
    """Yields free ports for other servers than nodes and NATS. Reserves them like `free_port` in tests/src."""
    with contextlib.ExitStack() as reservations:
        for port in range(10_000 + os.getpid() % 400 * 50, 32_000):
            with socket.socket() as probe:
                try:
                    reservations.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind((HOST, port))
                    probe.bind((HOST, port))
                except OSError:
                    continue
            yield port


def plain_request(port: int, method: str, path: str, headers: Mapping[str, str] | None = None) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=20)) as connection:
        connection.request(method, path, headers=headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


@functools.cache
def launcher() -> subprocess.Popen[str]:
    """Starts `local-cluster`, which runs all servers and kills them when this process ends."""
    target = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
    built = (target / profile / "local-cluster" for profile in ("debug", "release"))
    if not (program := os.environ.get("TROUPE_TEST_LAUNCHER") or next(filter(Path.is_file, built), None)):
        raise Failure("run `cargo build -p troupe-tests --bin local-cluster`, or set TROUPE_TEST_LAUNCHER")
    env = environment({name: value for name, value in os.environ.items() if name.startswith("TROUPE_TEST_")})
    return subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env, text=True)


class Server:
    """A process of the launcher: a `node`, `nats` or another `program`. It can be killed and started again."""

    lock = threading.Lock()

    def __init__(self, directory: Path, kind: str, command: Command, **options: Mapping[str, Any]) -> None:
        self.directory, self.kind, self.command, self.options = directory, kind, command, options
        self.name, self.log, self.data = directory.name, directory / "log", directory / "data"
        self.start()

    def request(self, action: str, **fields: object) -> Any:
        with self.lock:
            line = json.dumps({"directory": self.directory, "action": action, **fields}, default=str)
            process = launcher()
            with contextlib.suppress(BrokenPipeError):
                print(line, file=process.stdin, flush=True)
            if not (status := process.stdout and process.stdout.readline()):
                raise Failure(f"the launcher exited before it had finished `{action}` for {self.name}")
            return json.loads(status)

    def start(self) -> None:
        status = self.request(self.kind, command=self.command, **self.options)
        self.pid: int = status["pid"]
        self.url: str = status["url"] or ""

    @property
    def port(self) -> int:
        return int(self.url.rpartition(":")[2])

    def await_ready(self) -> Server:
        self.pid = self.request("ready")["pid"]
        return self

    def poll(self) -> int | None:
        """Returns the exit status, or None while the process runs."""
        status: int | None = self.request("status")["exit"]
        return status

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            os.kill(self.pid, number)

    def wait(self) -> int | None:
        until(f"{self.name} to exit", lambda: self.poll() is not None)
        return self.poll()

    def kill(self) -> None:
        self.request("kill")

    def stop(self) -> None:
        """Stops the process with SIGTERM, which must succeed."""
        self.send_signal(signal.SIGTERM)
        if status := self.wait():
            raise Failure(f"{self.name} exited with status {status} after SIGTERM")


class Testbed:
    """The temporary directory, the ports and the servers of one test."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.ports = free_ports()
        self.servers: list[Server] = []
        # Files that servers leave outside the temporary directory.
        self.litter: list[Path] = []

    def start(self, name: str, command: Command, env: Mapping[str, str] | None = None) -> Server:
        self.servers.append(Server(self.directory / name, "program", command, env=env or {}))
        return self.servers[-1]

    def start_nats(self, *arguments: str | Path) -> Server:
        tool("nats.sh")
        self.servers.append(Server(self.directory / "nats", "nats", arguments))
        return self.servers[-1]

    def start_node(self, name: str, command: Command, env: Mapping[str, str] | None = None, **settings: Any) -> Server:
        self.servers.append(Server(self.directory / name, "node", command, env=env or {}, settings=settings))
        return self.servers[-1]

    def print_logs(self) -> None:
        for server in self.servers:
            lines = [line for line in server.log.read_text(errors="replace").splitlines() if " audit: " not in line]
            print(f"--- {server.name}", *lines[-10:], sep="\n", file=sys.stderr)

    def close(self) -> None:
        # If the launcher has exited, its processes have ended too.
        with contextlib.suppress(Failure):
            for server in reversed(self.servers):
                server.kill()
        if logs := os.environ.get("TROUPE_TEST_LOGS"):
            Path(logs).mkdir(parents=True, exist_ok=True)
            for server in self.servers:
                shutil.copy(server.log, Path(logs, f"{server.name}.log"))
        for path in self.litter:
            path.unlink(missing_ok=True)


class Bucket:
    """A bucket on a SeaweedFS server."""

    NAME = "backups"

    def __init__(self, testbed: Testbed) -> None:
        data = testbed.directory / "s3"
        data.mkdir()
        parts = ("master", "volume", "filer", "s3")
        ports = {f"{part}.port{protocol}": next(testbed.ports) for part in parts for protocol in ("", ".grpc")}
        self.port = ports["s3.port"]
        self.files_port = ports["filer.port"]
        self.variables = {
            "AWS_ACCESS_KEY_ID": "troupe",
            "AWS_SECRET_ACCESS_KEY": "operations-test",
            "AWS_REGION": "us-east-1",
            "AWS_ENDPOINT_URL": f"http://{HOST}:{self.port}",
        }
        options = [f"-{name}={port}" for name, port in ports.items()]
        options += [f"-dir={data}", f"-ip={HOST}", "-master.telemetry=false", "-master.volumeSizeLimitMB=1024"]
        options += ["-volume.max=32", "-s3", "-s3.port.iceberg=0"]
        options += [f"-{part}.localSocket={data}/{part}.sock" for part in ("filer", "s3")]
        testbed.litter += [Path(f"/tmp/seaweedfs-{part}-grpc-{ports[f'{part}.port.grpc']}.sock") for part in parts]
        self.server = testbed.start("s3", [tool("tool.sh", "weed"), "server", *options], self.variables)

    def create(self) -> None:
        # The filer needs no signature, and each directory in /buckets is a bucket.
        until("the bucket", lambda: plain_request(self.files_port, "POST", f"/buckets/{self.NAME}/")[0] in (201, 409))
        until("the S3 server", lambda: plain_request(self.port, "GET", "/healthz")[0] == 200)

    def objects(self, prefix: str) -> list[str]:
        path = f"/buckets/{self.NAME}/{prefix}/"
        status, text = plain_request(self.files_port, "GET", path, {"Accept": "application/json"})
        return [entry["FullPath"] for entry in json.loads(text)["Entries"] or []] if status == 200 else []


class Cluster:
    """Nodes with HTTPS, access rules and an authenticating NATS server, set up as docs/operate/security.md describes.

    It starts with three nodes, or as many as the setting `expect` specifies.
    """

    NAME = "shop"
    SHARDS = 4

    def __init__(self, testbed: Testbed, troupe: Path, settings: Mapping[str, Any], env: Mapping[str, str]) -> None:
        self.testbed, self.troupe, self.env = testbed, troupe.resolve(), env
        self.secrets = testbed.directory / "secrets"
        self.token_file = testbed.directory / "admin.token"
        self.token_file.write_text(run(self.troupe, "secrets", "new", self.secrets, "--admin", "admin"))
        self.authorization = {"Authorization": f"Bearer {self.token_file.read_text().strip()}"}
        self.issue_certificate(testbed.directory)
        self.tls = ssl.create_default_context(cafile=self.secrets / "ca.crt")

        bus = testbed.directory / "nats.conf"
        bus.write_text(run(self.troupe, "secrets", "nats", self.secrets, "--cluster", self.NAME))
        self.nats = testbed.start_nats("--config", bus)

        shared = {"cluster": self.NAME, "bus": self.nats.url, "secrets": self.secrets}
        # Longer election timeouts keep the leaders in place on a busy machine.
        self.shared = {**shared, "expect": 3, "shards": self.SHARDS, "round_trip_ms": 200, **settings}
        self.nodes: list[Server] = []
        for number in range(self.shared["expect"]):
            self.add(f"node-{number + 1}")
        until("the nodes to be ready", self.is_ready)

    def add(self, name: str) -> Server:
        """Starts a node, without waiting for it."""
        self.nodes.append(self.testbed.start_node(name, [self.troupe], self.env, **self.shared))
        return self.nodes[-1]

    def issue_certificate(self, directory: Path) -> None:
        request = ["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
        authority = ["-x509", "-days", "365", "-addext", "keyUsage=keyCertSign", "-out", "secrets/ca.crt"]
        run(*request, *authority, "-subj", "/CN=test authority", "-keyout", "ca.key", cwd=directory)
        run(*request, "-subj", "/CN=node", "-keyout", "secrets/tls.key", "-out", "node.csr", cwd=directory)
        (directory / "node.ext").write_text(f"subjectAltName=IP:{HOST}\nauthorityKeyIdentifier=keyid\n")
        signer = ["-CA", "secrets/ca.crt", "-CAkey", "ca.key", "-set_serial", "1", "-days", "365"]
        files = ["-in", "node.csr", "-extfile", "node.ext", "-out", "secrets/tls.crt"]
        run("openssl", "x509", "-req", *signer, *files, cwd=directory)

    def check_running(self) -> None:
        for node in self.nodes:
            if (status := node.poll()) is not None:
                raise Failure(f"{node.name} exited with status {status}")

    def is_ready(self) -> bool:
        self.check_running()
        return all(self.request(node, "GET", "/readyz")[0] == 200 for node in self.nodes)

    def connect(self, node: Server) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(HOST, node.port, timeout=70, context=self.tls)

    def request(self, node: Server, method: str, path: str, body: str | None = None) -> tuple[int, str]:
        with contextlib.closing(self.connect(node)) as connection:
            connection.request(method, path, body, self.authorization)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def command(self, *arguments: str | Path, seconds: int = 120) -> str:
        """Runs a `troupe` command as the administrator."""
        env = {
            "TROUPE_URL": f"https://{HOST}:{self.nodes[0].port}",
            "TROUPE_AUTHORITY": str(self.secrets / "ca.crt"),
            "TROUPE_TOKEN_FILE": str(self.token_file),
        }
        return run(self.troupe, *arguments, env=env, seconds=seconds)

    def status(self) -> Any:
        """Returns the cluster's status, as the first node sees it."""

        def read() -> Any:
            status, text = self.request(self.nodes[0], "GET", "/v1/cluster")
            return status == 200 and json.loads(text)

        return until("the cluster's status", read)

    def metrics(self, node: Server) -> dict[str, float]:
        """Returns a node's metrics by name, each summed over its labels."""
        status, text = self.request(node, "GET", "/metrics")
        if status != 200:
            raise Failure(f"/metrics of {node.name} returned {status}: {text}")
        totals: dict[str, float] = {}
        for line in text.splitlines():
            if line and not line.startswith("#"):
                series, value = line.rsplit(" ", 1)
                name = series.partition("{")[0]
                totals[name] = totals.get(name, 0) + float(value)
        return totals


class Prometheus:
    """A Prometheus server."""

    def __init__(self, testbed: Testbed, config: Path) -> None:
        self.port = next(testbed.ports)
        options = [f"--config.file={config}", f"--storage.tsdb.path={testbed.directory / 'prometheus'}"]
        testbed.start("prometheus", [tool("prometheus.sh"), *options, f"--web.listen-address={HOST}:{self.port}"])
        until("Prometheus", lambda: plain_request(self.port, "GET", "/-/ready")[0] == 200)

    def get(self, path: str, parameters: Mapping[str, str] | None = None) -> Any:
        status, text = plain_request(self.port, "GET", f"/api/v1/{path}?{urllib.parse.urlencode(parameters or {})}")
        if status != 200:
            raise Failure(f"Prometheus rejected {path} {parameters}: {text}")
        return json.loads(text)["data"]

    def query(self, expression: str) -> list[dict[str, Any]]:
        return list(self.get("query", {"query": expression})["result"])
