"""Starts the application of tests/sdk/programs/ledger under each kind of server, and sends operations to it."""

import contextlib
import http.client
import json
import random
import socket
import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from testbed import HOST, NETWORK_ERRORS, Failure, tool

from sdk.ledger.trial import WAIT_SECONDS, Trial
from sdk.stage import Program, check, check_equal

NPM = ["jest@30.5.2"]
PIP = ["celery[redis]==5.7.0", "gunicorn==27.0.1", "redis==8.2.1", "starlette==1.11.2", "uvicorn==0.59.1"]
# Five operations stay open across the fault, and each occupies a thread or a process. In Celery, up to six more
# processes wait for an operation that they have passed on.
SLOTS = 12


@dataclass(frozen=True)
class Answer:
    """The value of an operation, and the process that performed it."""

    value: Any
    pid: int


class Application:
    """The processes of one runtime."""

    def __init__(self, trial: Trial) -> None:
        self.trial = trial
        self.ports: list[int] = []
        self.startup_key = trial.key("startup")
        # Whether a parent uses the client and then forks.
        self.forks = False
        # Programs that must exit by themselves once they are released.
        self.held: list[Program] = []
        trial.stage.deployment.command("start", "Wallet", "--key", self.startup_key, "--wait", "turn")

    def port(self) -> str:
        self.ports.append(next(self.trial.stage.testbed.ports))
        return str(self.ports[-1])

    def start(self, *arguments: str | Path, held: bool = False, **env: str) -> Program:
        """Runs the language's interpreter in the directory in which the SDK is installed."""
        stage = self.trial.stage
        command: list[str | Path] = ["env", "-C", stage.language.directory, stage.language.interpreter, *arguments]
        variables = {**self.trial.variables, "STARTUP_KEY": self.startup_key, **env}
        return stage.start("application", command, variables, held)

    def await_ready(self) -> None:
        self.trial.wait("the application to listen", lambda: all(map(is_listening, self.ports)))

    def post(self, request: object) -> Any:
        port = random.choice(self.ports)
        with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=WAIT_SECONDS)) as connection:
            connection.request("POST", "/", json.dumps(request))
            return json.load(connection.getresponse())

    def ask(self, operation: str, *arguments: object, avoid: int | None = None) -> Answer:
        """Performs an operation exactly once, in any process other than `avoid`."""

        def attempt() -> Answer | None:
            try:
                response = self.post({"operation": operation, "arguments": arguments, "avoid": avoid})
            except NETWORK_ERRORS as error:
                raise Failure(f"{operation}{arguments}: the application did not respond: {error!r}") from None
            check("error" not in response, f"{operation}{arguments} failed: {response.get('error')}")
            return None if "declined" in response else Answer(response.get("value"), response["pid"])

        return self.trial.wait(f"a process other than {avoid}", attempt)

    def begin(self, operation: str, *arguments: object, avoid: int | None = None) -> Future[Answer]:
        """Like `ask`, but does not wait."""
        future: Future[Answer] = Future()

        def perform() -> None:
            try:
                future.set_result(self.ask(operation, *arguments, avoid=avoid))
            except Exception as error:
                future.set_exception(error)

        threading.Thread(target=perform, daemon=True).start()
        return future

    def finish(self) -> None:
        for program in self.held:
            program.release()
            check_equal(self.trial.stage.exit_status(program), 0, f"the exit status of {program.name}")
        if self.forks:
            [startup] = self.trial.proxy.requests(self.startup_key)
            shared = [each for each in self.trial.proxy.requests() if each.connection == startup.connection]
            check_equal(shared, [startup], "requests on the connection that the parent opened")


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def plain(application: Application) -> None:
    """One process, which needs no other packages than the SDK."""
    if application.trial.stage.language.name == "Python":
        application.start("-m", "ledger.bank")
        application.start("-m", "ledger.wsgi", PORT=application.port())
    else:
        application.start("ledger/server.mjs", PORT=application.port())


def gunicorn(application: Application) -> None:
    application.forks = True
    application.start("-m", "ledger.bank")
    options = ["--preload", "--workers=3", f"--threads={SLOTS}", f"--bind={HOST}:{application.port()}"]
    application.start("-m", "gunicorn", *options, "--no-control-socket", "ledger.wsgi:application")


def uvicorn(application: Application) -> None:
    options = ["--workers=3", f"--host={HOST}", f"--port={application.port()}", "--no-access-log"]
    # On a busy machine, a worker can take longer to start than the default allows.
    application.start("-m", "uvicorn", *options, "--timeout-worker-healthcheck=60", "ledger.asgi:application")


def celery(application: Application, client: str) -> None:
    application.forks = True
    stage = application.trial.stage
    port = next(stage.testbed.ports)
    options = ["--bind", HOST, "--port", str(port), "--save", "", "--dir", str(stage.testbed.directory)]
    stage.start("broker", [tool("tool.sh", "valkey-server"), *options], {})
    stage.wait("the broker", lambda: is_listening(port))
    broker = f"redis://{HOST}:{port}"
    worker = ["worker", "--pool=prefork", f"--concurrency={SLOTS}", "--without-mingle", "--without-gossip"]
    application.start("-m", "ledger.bank")
    application.start("-m", "celery", "--app=ledger.tasks:application", *worker, BROKER=broker, CLIENT=client)
    application.start("-m", "ledger.tasks", PORT=application.port(), BROKER=broker, CLIENT=client)


def jest(application: Application) -> None:
    options = [f"--cacheDirectory={application.trial.proxy.directory / 'jest'}", "ledger.test.js"]
    for _ in range(2):
        program = application.start("node_modules/jest/bin/jest.js", *options, held=True, PORT=application.port())
        application.held.append(program)


def cluster(application: Application) -> None:
    application.start("ledger/server.mjs", "3", PORT=application.port())


@dataclass(frozen=True)
class Runtime:
    language: str
    start: Callable[[Application], None]


RUNTIMES = {
    "gunicorn": Runtime("Python", gunicorn),
    "uvicorn": Runtime("Python", uvicorn),
    "celery": Runtime("Python", lambda application: celery(application, "sync")),
    "celery-asyncio": Runtime("Python", lambda application: celery(application, "async")),
    "jest": Runtime("TypeScript", jest),
    "cluster": Runtime("TypeScript", cluster),
}
