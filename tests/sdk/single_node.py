"""The default scenarios: kills in the middle of a workflow and of a stream, a trace, bad input, and the handles."""

import re
from collections import Counter
from collections.abc import Callable
from functools import partial

from testbed import HOST, Failure

from sdk.servers import Single
from sdk.stage import Event, Program, Stage, check, check_equal

CHUNKS = 1000


def kill_and_restart(single: Single, service: Program, victims: tuple[str, ...]) -> None:
    """Sends SIGKILL to the victims. A service that survives continues while the node is down."""
    processes = [{"node": single.node, "service": service}[victim] for victim in victims]
    for process in processes:
        process.kill()
    service.release()
    for process in processes:
        process.start()


def workflow(stage: Stage, single: Single, victims: tuple[str, ...]) -> None:
    service, client = stage.service(held=True), stage.client("order")
    stage.wait("the third step to begin", lambda: service.events("held"))
    check_equal([event["step"] for event in service.events("step")], [1, 2, 3], "steps before the kill")
    kill_and_restart(single, service, victims)
    done = stage.finish(client)

    executions = service.events("step")
    # A surviving host delivers the answer that it already has; only a killed one repeats the step.
    expected = [1, 2, 3, 3, 4, 5] if "service" in victims else [1, 2, 3, 4, 5]
    check_equal([event["step"] for event in executions], expected, "executed steps")
    check_equal(len({(event["step"], event["key"]) for event in executions}), 5, "pairs of step and key")
    check_equal(len({event["key"] for event in executions}), 5, "distinct keys")
    check_equal(len({event["run"] for event in executions}), 1, "runs seen by the service")
    check_equal(done["results"], [{"run": executions[0]["run"], "digits": "12345"}] * 2, "results")
    run_id = done["starts"][0]["id"]
    check(run_id, "the run has no id")
    check_equal(done["starts"], [{"id": run_id, "created": True}, {"id": run_id, "created": False}], "starts")


def stream(stage: Stage, single: Single, victims: tuple[str, ...]) -> None:
    # The handler is still emitting at the kill, or at the latest is held 100 chunks before its end.
    service, client = stage.service(held=True), stage.client("stream", CHUNKS)
    stage.wait("the client to read 200 chunks", lambda: any(batch["offset"] >= 200 for batch in client.events("batch")))
    kill_and_restart(single, service, victims)
    done = stage.finish(client)

    executions, batches = service.events("tokens"), client.events("batch")
    attempts = [1, 2] if "service" in victims else [1]
    check_equal(len(executions), len(attempts), "executions of the handler")
    check_equal(len({event["key"] for event in executions}), 1, "distinct keys")
    check_equal(sorted({batch["attempt"] for batch in batches}), attempts, "attempts seen by the client")
    check_equal([batch for batch in batches if batch["offset"] != batch["expected"]], [], "batches out of place")
    last = executions[-1]["execution"]
    misplaced = [(place, chunk["index"]) for place, chunk in enumerate(done["chunks"]) if place != chunk["index"]]
    check_equal(misplaced, [], "positions that have another chunk")
    check_equal(len(done["chunks"]), CHUNKS, "number of chunks")
    check_equal({chunk["execution"] for chunk in done["chunks"]} | {done["result"]}, {last}, "origin of the chunks")


def trace_paths(spans: list[Event]) -> Counter[str]:
    """Counts the chains of spans from the root of a trace. A chain whose parent is missing starts with `?`."""
    by_id = {span["id"]: span for span in spans}

    def path(span: Event) -> str:
        label = f"{span['service']}:{span['name']}"
        if span["parent"] is None:
            return label
        return f"{path(by_id[span['parent']]) if span['parent'] in by_id else '?'} > {label}"

    return Counter(map(path, spans))


def trace(stage: Stage, single: Single) -> None:
    stage.service(OTEL_EXPORTER_OTLP_ENDPOINT=single.jaeger.url, OTEL_SERVICE_NAME="work")
    client = stage.client("traced", OTEL_EXPORTER_OTLP_ENDPOINT=single.jaeger.url, OTEL_SERVICE_NAME="shop")
    trace_id = stage.finish(client)["trace"]
    handler = r"shop:checkout > troupe:\w+ (\w+)( > \1:[^>]+)+ > \1:Work\.step > work:Work\.step"

    def is_complete() -> bool:
        paths = list(trace_paths(single.jaeger.spans(trace_id)).elements())
        ends = ("", " > work:database")
        counts = [sum(bool(re.fullmatch(handler + end, path)) for path in paths) for end in ends]
        return counts == [5, 5] and all(path.startswith("shop:checkout") for path in paths)

    try:
        stage.wait("one trace from the client to all five handlers", is_complete, 30)
    except Failure as failure:
        raise Failure("\n".join([str(failure), *sorted(trace_paths(single.jaeger.spans(trace_id)))])) from None


def check_errors(program: Program, expected: dict[str, tuple[str, str]]) -> None:
    """Compares each error with its expected code and a pattern for the cause in its message."""
    errors = {event["name"]: event for event in program.events("error")}
    wrong = [
        f"{name}: expected {code} and /{cause}/, got {errors.get(name, 'no error')!r:.400}"
        for name, (code, cause) in expected.items()
        if errors.get(name, {}).get("code") != code or not re.search(cause, errors[name]["message"])
    ]
    check(not wrong, "\n".join(wrong))


def bad_input(stage: Stage, single: Single) -> None:
    closed, foreign = f"{HOST}:{next(stage.testbed.ports)}", single.jaeger.url
    too_large, unserializable = r"(?i)too large|larger than|limit", r"(?i)serializ|JSON"
    of_clients = {
        "malformed URL": ("E-setting", "localhost:7070"),
        "closed port": ("E-unavailable", closed),
        "other server": ("E-bad-response", foreign),
        "wrong token": ("E-unknown-client", "token"),
        "missing token file": ("E-setting", "missing.token"),
        "unknown worker": ("E-unknown-worker", "Acount"),
        "unknown handler": ("E0351", "deposti"),
        "oversized message": ("E-too-large", too_large),
        "unserializable message": ("E-bad-body", unserializable),
        "host: closed port": ("E-unavailable", closed),
        "host: other server": ("E-bad-response", foreign),
        "host: wrong token": ("E-unknown-client", "token"),
        "host: no permission": ("E-not-allowed", "serve default/Payroll"),
    }
    of_calls = {
        "unknown stpe": ("E-service-error", "no handler `stpe`"),
        "oversized answer": ("E-service-error", too_large),
        "oversized chunk": ("E-service-error", too_large),
        "unserializable answer": ("E-service-error", unserializable),
        "unserializable chunk": ("E-service-error", unserializable),
    }
    service = stage.service()
    client, probe = stage.client("errors", f"http://{closed}", foreign), stage.client("probe", *of_calls)
    stage.finish(client)
    check_errors(client, of_clients)
    # A call whose error was retried would not end for a day.
    stage.finish(probe)
    check_errors(probe, of_calls)
    check(service.is_running(), "the service has exited")


def workflows_and_actors(stage: Stage, _single: Single) -> None:
    done = stage.finish(stage.client("workflows"))
    expected = {
        "unstarted": {"code": "E-unknown-instance", "issues": []},
        "created": [True, False],
        "runs": 1,
        "early": "shipped",
        "output": ["paid"],
        "result": {"cents": 5, "tracking": "DHL-1"},
        "conflict": {"code": "E-start-conflict", "issues": []},
        "input": {"code": "E-invalid-input", "issues": []},
        "corrected": True,
        "argument": {"code": "E-invalid-input", "issues": [{"path": "args[0].cents", "message": "must be positive"}]},
        "balances": [2, 2, 5, 5],
    }
    for name, value in expected.items():
        check_equal(done[name], value, name)


def decisions(stage: Stage, _single: Single) -> None:
    service = stage.service()
    done = stage.finish(stage.start("operator", stage.language.command("client", "decisions", stage.key), {}))
    failure = done["outcomes"].pop("fail")
    check("not needed" in failure, f"the failure lacks the operator's reason: {failure}")
    check_equal(done["outcomes"], {"resend": "paid", "answer": {"id": 7}, "null": None}, "results")
    requests = Counter(event["id"] for event in service.events("failOnce"))
    check_equal(requests, {"resend": 2, "answer": 1, "null": 1, "fail": 1}, "requests")
    check_equal(done["both"]["code"], "E-bad-request", "the error for two decisions")


SCENARIOS: dict[str, Callable[[Stage, Single], None]] = {
    "trace": trace,
    "bad-input": bad_input,
    "workflows-and-actors": workflows_and_actors,
    "decisions": decisions,
    "workflow-node-killed": partial(workflow, victims=("node",)),
    "workflow-service-killed": partial(workflow, victims=("service",)),
    "workflow-both-killed": partial(workflow, victims=("node", "service")),
    "stream-node-killed": partial(stream, victims=("node",)),
    "stream-service-killed": partial(stream, victims=("service",)),
}
