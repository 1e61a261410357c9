"""Long scenarios on a secured cluster: failover, a rolling restart, a service on NATS, and revoked tokens."""

import json
import re
import signal
from collections import Counter
from collections.abc import Callable

from testbed import run

from sdk.servers import Triple
from sdk.stage import Event, Program, Stage, check, check_equal

# This is more than the concurrency of one service, so some accounts continue while a service is held.
ACCOUNTS = 8
# A request that is lost without notice is retried after 30 s of silence. No request may have to wait for that.
LONGEST_WAIT_SECONDS = 25


class Ledger:
    """A client that makes deposits without a pause, each of which calls the service once."""

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.client = stage.client("ledger", ACCOUNTS, held=True)

    def counts(self) -> Counter[int]:
        return Counter(event["account"] for event in self.client.events("deposit"))

    def advance(self, when: str, accounts: int = ACCOUNTS) -> None:
        """Waits until that many accounts have each completed five more deposits."""
        before = self.counts()
        self.stage.wait(f"deposits {when}", lambda: sum(n >= 5 for n in (self.counts() - before).values()) >= accounts)

    def close(self, *services: Program) -> list[Event]:
        """Checks the balances, idempotency keys and delays, and returns the executions of the handler."""
        self.client.release()
        self.stage.finish(self.client)
        deposits, closings = self.client.events("deposit"), self.client.events("closing")
        check_equal(len(closings), ACCOUNTS, "closed accounts")
        check_equal([each for each in deposits + closings if each["balance"] != each["expected"]], [], "wrong balances")
        executions = [event for service in services for event in service.events("record")]
        check_equal({event["id"] for event in executions} ^ {event["id"] for event in deposits}, set(), "unmatched ids")
        check_equal(len({(event["id"], event["key"]) for event in executions}), len(deposits), "pairs of id and key")
        check_equal(len({event["key"] for event in executions}), len(deposits), "distinct keys")
        longest = max(event["seconds"] for event in deposits)
        print(f"  {len(deposits)} deposits, {len(executions)} executions, longest wait {longest:.1f} s")
        check(longest < LONGEST_WAIT_SECONDS, "a request was delayed as if its service had gone silent")
        return executions


def wait_until_serving(stage: Stage, service: Program) -> None:
    before = len(service.events("record"))
    stage.wait(f"{service.name} to get requests", lambda: len(service.events("record")) > before)


def hold_midway(stage: Stage, service: Program) -> None:
    """Returns once a handler of the service has begun and cannot end."""
    before = len(service.events("held"))
    service.hold()
    stage.wait(f"a running handler in {service.name}", lambda: len(service.events("held")) > before)


def check_no_repeats(executions: list[Event]) -> None:
    counts = Counter(event["id"] for event in executions)
    check_equal([deposit for deposit, count in counts.items() if count > 1], [], "deposits executed twice")


def failover(stage: Stage, triple: Triple) -> None:
    services, ledger = [stage.service(), stage.service()], Ledger(stage)
    ledger.advance("at the start")
    # Whichever node a program uses, that node is killed at some point.
    for node in triple.cluster.nodes:
        hold_midway(stage, services[0])
        node.kill()
        services[0].release()
        ledger.advance(f"without {node.name}")
        for service in services:
            wait_until_serving(stage, service)
        node.start()
        stage.wait(f"{node.name} to be ready", triple.cluster.is_ready)
        ledger.advance(f"after the restart of {node.name}")
    ledger.close(*services)


def rolling_restart(stage: Stage, _triple: Triple) -> None:
    services, ledger = [stage.service(), stage.service()], Ledger(stage)
    ledger.advance("at the start")
    for service in services * 2:
        hold_midway(stage, service)
        service.terminate()
        ledger.advance("while a service drains", accounts=1)
        check(service.is_running(), "the service exited before its handlers had ended")
        service.release()
        check_equal(stage.exit_status(service), 0, "exit status after SIGTERM")
        service.start()
        wait_until_serving(stage, service)
    check_no_repeats(ledger.close(*services))


def start_responder(stage: Stage, triple: Triple) -> Program:
    """Adds a NATS user, as docs/operate/security.md describes, and starts a responder with its key."""
    key_file, name = stage.testbed.directory / f"{stage.key}.nk", triple.cluster.NAME
    key_file.write_text(run(triple.troupe, "secrets", "key", triple.secrets, stage.key, "--may", "serve default/Work"))
    users = run(triple.troupe, "secrets", "nats", triple.secrets, "--cluster", name)
    (stage.testbed.directory / "nats.conf").write_text(users)
    triple.cluster.nats.send_signal(signal.SIGHUP)
    script = stage.testbed.directory / "typescript/responder.mjs"
    arguments = [triple.cluster.nats.url, f"troupe.{name}.default.service.Work", str(key_file)]
    return stage.start("responder", ["node", script, *arguments], {})


def beside_nats(stage: Stage, triple: Triple) -> None:
    host, responder, ledger = stage.service(), start_responder(stage, triple), Ledger(stage)
    for service in (host, responder, host, responder):
        wait_until_serving(stage, service)
    ledger.advance("with both services")
    host.terminate()
    check_equal(stage.exit_status(host), 0, "exit status after SIGTERM")
    ledger.advance("with only the NATS responder")
    check_no_repeats(ledger.close(host, responder))


def revoke(triple: Triple, client: str) -> None:
    file = triple.secrets / "access.toml"
    rules, count = re.subn(rf'(?ms)^\[who\."?{client}"?\]$.*?(?=^\[|\Z)', "", file.read_text())
    check_equal(count, 1, f"entries of {client} in access.toml")
    replacement = file.with_suffix(".new")
    replacement.write_text(rules)
    replacement.chmod(file.stat().st_mode)
    replacement.replace(file)


def revoked_tokens(stage: Stage, triple: Triple) -> None:
    host_name, reader_name = f"{stage.key}-host", f"{stage.key}-reader"
    host_token, reader_token = triple.add_client(host_name, "service"), triple.add_client(reader_name, "client")
    triple.wait_until_known(reader_token)
    service = stage.service(held=True, TROUPE_TOKEN_FILE=str(host_token))
    client = stage.client("order")
    reader = stage.client("stream", 200, TROUPE_TOKEN_FILE=str(reader_token))
    stage.wait("both handlers to be midway", lambda: len(service.events("held")) == 2 and reader.events("batch"))

    reader.may_exit = True
    revoke(triple, reader_name)
    check_equal(stage.exit_status(reader), 1, "exit status of the revoked reader")
    check("E-unknown-client" in reader.messages(), "the reader's error does not name the cause")

    revoke(triple, host_name)
    # The host could otherwise reconnect to a node that has not read the new rules yet.
    triple.wait_until_known(host_token, expected=False)
    stage.wait("the host to log the cause", lambda: re.search("E-unknown-client|valid token", service.messages()))
    stage.wait("the cluster to have no subscriber", lambda: is_served(triple) is False)
    service.release()
    renewed = triple.add_client(f"{host_name}-renewed", "service")
    triple.wait_until_known(renewed)
    check_equal([event["step"] for event in service.events("step")], [1, 2, 3], "steps executed without access")
    renewed.replace(host_token)
    check_equal(stage.finish(client)["results"][0]["digits"], "12345", "result after the token was replaced")
    check_equal(len({(event["step"], event["key"]) for event in service.events("step")}), 5, "pairs of step and key")


def is_served(triple: Triple) -> object:
    services = json.loads(triple.cluster.request(triple.cluster.nodes[0], "GET", "/v1/services")[1])["services"]
    return next(service["served"] for service in services if service["name"] == "Work")


SCENARIOS: dict[str, Callable[[Stage, Triple], None]] = {
    "failover": failover,
    "rolling-restart": rolling_restart,
    "beside-nats": beside_nats,
    "revoked-tokens": revoked_tokens,
}
