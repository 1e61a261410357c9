"""The errors that the SDK raises, and those that handlers raise."""

import asyncio
import json
from typing import Any, TypedDict

from troupe import wire
from troupe._copies import shared

UNDELIVERED = ("dropped", "dead-letter", "undone", "late", "withdrawn")
INVALID_INPUT = "E-invalid-input"


class Issue(TypedDict):
    """A reason why a schema has refused a value. `path` names the field, as in `args[0].cents`."""

    path: str
    message: str


@shared
class TroupeError(Exception):
    """The base of all errors of the SDK. A write that raises exactly this class was rejected and had no effect.

    `code` is stable; `status` is the HTTP status, if the error came from a response.
    """

    def __init__(self, message: str, *, code: str = "", hint: str | None = None, status: int | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.hint = hint
        self.status = status

    def __str__(self) -> str:
        return f"[{self.code}] {self.message}" + (f" (hint: {self.hint})" if self.hint else "")


@shared
class InvalidValue(TroupeError, ValueError):
    """A value cannot be sent, for example because it contains NaN. Nothing was sent."""


@shared
class UnexpectedValue(TroupeError, ValueError):
    """The operation succeeded, but its `value` does not match `result_type`."""

    value: Any = None


@shared
class Unavailable(TroupeError):
    """No node accepted the request in time. A write was certainly not applied."""


@shared
class WaitTimeout(TroupeError, TimeoutError):
    """The `timeout` of a wait for a result, a submitted message's reply or output expired. The run continues."""


@shared
class OutcomeUnknown(TroupeError):
    """A write may have been applied. Repeat it with `idempotency_key` to learn its outcome without applying it twice.

    `message_id` is set if the message is known to be accepted, so that only its processing is in doubt.
    """

    idempotency_key: str | None = None
    message_id: str | None = None


@shared
class WorkerFailed(TroupeError):
    """The run or method failed or ended without a reply, or a schema refused a value.

    `value` is what it passed to `fail` or threw; it is `None` for a run that threw an `Error` without own properties.
    `outcome` is `failed`, `killed`, `cancelled`, `restarted` or another status of the run or turn.
    """

    outcome: str = "failed"
    value: Any = None
    stack: tuple[str, ...] = ()

    @property
    def issues(self) -> list[Issue]:
        """The invalid fields of a method's arguments, for `E-invalid-input`. A start names them in `message`."""
        issues = self.value.get("issues") if self.code == INVALID_INPUT and isinstance(self.value, dict) else None
        return issues if isinstance(issues, list) else []


@shared
class NotDelivered(TroupeError):
    """The worker did not take the message.

    `outcome` is `dropped`, `dead-letter`, `withdrawn` if it was cancelled, or `rejected` if it found no running run.
    `dead_letter` is the id to pass to `troupe dead-letters retry`.
    """

    outcome: str = "dropped"
    dead_letter: str | None = None
    value: Any = None


@shared
class FinalError(Exception):
    """Raise this in a handler to fail the call without a retry. The worker's error has `status` and `body`."""

    def __init__(self, message: str, *, status: int = 400, body: object = None) -> None:
        super().__init__(message)
        self.status = status
        self.body = body


@shared
class RetryableError(Exception):
    """Raise this in a handler to have the request retried, but not within `retry_after` seconds."""

    def __init__(self, message: str, *, status: int = 503, retry_after: float | None = None) -> None:
        super().__init__(message)
        self.status = status
        self.retry_after = retry_after


@shared
class Cancelled(asyncio.CancelledError):
    """Raised by the methods of `Context` once the caller no longer waits. `except Exception` does not catch it."""


def parse_problem(body: bytes) -> dict[str, Any] | None:
    """Returns the problem details in a response, or `None` if it did not come from a node."""
    try:
        problem = json.loads(body)
    except ValueError:
        return None
    is_problem = isinstance(problem, dict) and all(isinstance(problem.get(name), str) for name in ("code", "detail"))
    return problem if is_problem else None


def response_error(url: str, status: int, body: bytes, method: str = "GET") -> TroupeError:
    """Converts a response with an unexpected status or content to an error."""
    problem = parse_problem(body)
    if problem is None:
        return TroupeError(
            f"{url} did not respond like a Troupe node: status {status}, body {body[:120].decode(errors='replace')!r}",
            code="E-bad-response",
            hint="check `url` or TROUPE_URL, and any proxy in between",
            status=status,
        )
    code, hint = problem["code"], problem.get("hint")
    if code == "E-no-path":
        hint = f"check that {url} is the base URL of a node, and that the node is not older than this SDK"
    elif status == 401:
        hint = "pass a valid `token` or `token_file`, or set TROUPE_TOKEN_FILE"
    if outcome := problem.get("outcome"):
        error = outcome_error("the call", outcome)
        error.status = status
        return error
    if code in ("E-handler-failed", "E-no-reply", INVALID_INPUT):
        failed = WorkerFailed(problem["detail"], code=code, hint=hint, status=status)
        failed.value = problem.get("value")
        if isinstance(failed.value, dict) and isinstance(failed.value.get("code"), str):
            # The node reports the thrown error's own code for a run, and for a call that took longer than one wait.
            failed.code = failed.value["code"]
        return failed
    if code == "E-ended" and method == "POST":
        rejected = NotDelivered(problem["detail"], code=code, hint=hint, status=status)
        rejected.outcome = "rejected"
        return rejected
    return TroupeError(problem["detail"], code=code, hint=hint, status=status)


def outcome_error(subject: str, outcome: wire.Outcome) -> TroupeError:
    """Converts the outcome of a message or run that produced no value."""
    status, cause = outcome["status"], outcome.get("error")
    code = cause["code"] if cause else {"killed": "E-killed", "cancelled": "E-cancelled"}.get(status, "E-no-reply")
    detail = f": {cause['message']}" if cause else ""
    error: NotDelivered | WorkerFailed
    if status in UNDELIVERED:
        hint = "the worker was waiting for a different message" if status == "dropped" else None
        error = NotDelivered(f"{subject} was not delivered ({status}){detail}", code=code, hint=hint)
        error.dead_letter = outcome.get("dead_letter")
    else:
        verbs = {"failed": "failed", "killed": "was killed", "cancelled": "was cancelled", "restarted": "was restarted"}
        error = WorkerFailed(f"{subject} {verbs.get(status, f'got no reply ({status})')}{detail}", code=code)
        frames = cause.get("stack", []) if cause else []
        error.stack = tuple(f"{at['function']} ({at['file']}:{at['line']}:{at['column']})" for at in frames)
    error.outcome, error.value = status, cause.get("value") if cause else None
    return error
