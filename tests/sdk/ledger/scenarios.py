"""The scenarios of the ledger suite."""

import functools
import json
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path

from steps import await_redundancy, groups, named
from testbed import until

from sdk.ledger import commands, parts
from sdk.ledger.runtimes import RUNTIMES, Application, Runtime, plain
from sdk.ledger.trial import Fault, Trial
from sdk.servers import Deployment, Triple
from sdk.stage import MIB, Stage, check, check_equal

WORKERS = Path(__file__).resolve().parents[1] / "programs/ledger/workers.ts"
TIMEOUT_SECONDS = 2
# Clients retry for 30 seconds, so a shorter wait would also succeed if they counted each cut as a failure.
HOLD_SECONDS = 33


def launch(stage: Stage, timeout: int | None, start: Callable[[Application], None]) -> Application:
    stage.deployment.command("deploy", WORKERS)
    application = Application(Trial(stage, timeout))
    start(application)
    application.await_ready()
    return application


def run_with_kill[A](trial: Trial, triple: Triple, scenario: Sequence[Callable[[Trial, A], None]], argument: A) -> None:
    """Kills the node that leads the most groups. It stays down until all parts have ended."""
    leaders = until("a leader", lambda: Counter(group.leader for group in groups(triple.cluster) if group.leader))
    victim = named(triple.cluster, leaders.most_common()[0][0])
    trial.run(scenario, argument, Fault(victim.kill, HOLD_SECONDS))
    check(victim.poll() is not None, f"{victim.name} was not killed")
    victim.start()
    await_redundancy(triple.cluster, victim)
    trial.audit()
    timeouts = sum(request.status == "504" for request in trial.proxy.requests())
    print(f"  killed {victim.name}; {timeouts} of {len(trial.proxy.requests())} requests got 504", flush=True)


def one_node(stage: Stage, _deployment: Deployment) -> None:
    """A stream and a slow call through nginx, without a fault."""
    application = launch(stage, 1, plain)
    application.trial.run([parts.stream, parts.slow_reply], application)
    application.trial.audit()


def under(runtime: Runtime, stage: Stage, triple: Triple) -> None:
    application = launch(stage, TIMEOUT_SECONDS, runtime.start)
    run_with_kill(application.trial, triple, parts.ALL, application)
    application.finish()


def command_line(stage: Stage, triple: Triple) -> None:
    run_with_kill(launch(stage, TIMEOUT_SECONDS, plain).trial, triple, commands.ALL, None)


def documented_settings(stage: Stage, triple: Triple) -> None:
    """The configuration of docs/operate/proxies.md, unchanged, with a large body and a request from the console."""
    application = launch(stage, None, plain)
    trial = application.trial
    trial.run([parts.slow_reply], application)
    trial.audit()
    path = f"/v1/workers/Batch/instances/{trial.key('large')}/messages?wait=reply"
    headers = {**triple.cluster.authorization, "Origin": trial.proxy.url}
    status, text = trial.proxy.request("POST", path, headers, json.dumps({"id": "large", "padding": "x" * 7 * MIB}))
    check_equal(status, 200, f"the status of {text}")
    check_equal(json.loads(text)["id"], "large", "the reply")


SHORT: dict[str, Callable[[Stage, Deployment], None]] = {"nginx": one_node}
LONG: dict[str, Callable[[Stage, Triple], None]] = {
    **{f"ledger-{name}": functools.partial(under, runtime) for name, runtime in RUNTIMES.items()},
    "ledger-commands": command_line,
    "nginx-settings": documented_settings,
}
# The scenarios that run in only one language.
LANGUAGES = {
    **{f"ledger-{name}": runtime.language for name, runtime in RUNTIMES.items()},
    "ledger-commands": "TypeScript",
    "nginx-settings": "Python",
}
