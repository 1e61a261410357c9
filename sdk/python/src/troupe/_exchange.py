"""Sends one request until a node answers it: retries, failover, deadlines, and whether a write may have been applied.

This module performs no I/O. Its operations are generators that yield steps, which `_transport` performs either
synchronously or asynchronously.
"""

import logging
import math
import time
from collections.abc import Generator, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias, TypeVar
from urllib.parse import quote, urlencode

from troupe import _tracing
from troupe._cluster import Cluster, tls_error
from troupe._errors import NotDelivered, OutcomeUnknown, TroupeError, Unavailable, WorkerFailed, response_error
from troupe._values import decode

R = TypeVar("R")

logger = logging.getLogger("troupe.client")

# The time for a node to respond, beyond any wait that the request asks for. It exceeds the node's own deadline.
_RESPONSE_SECONDS = 15.0
# A wrong URL should be visible long before the timeout, but a brief failover is not worth a warning.
_WARNING_SECONDS = 2.0
_RETRYABLE = {408, 429, 502, 503, 504}
_NOT_APPLIED = {"E-disk-full", "E-not-ready", "E-unavailable"}
# Rejections that precede the check for duplicates, and so reveal nothing about an earlier attempt.
_INCONCLUSIVE = {
    "E-bad-response",
    "E-disk-full",
    "E-https",
    "E-late-answer",
    "E-no-path",
    "E-not-allowed",
    "E-setting",
    "E-unknown-client",
    "E-unknown-worker",
}


@dataclass
class Send:
    """A step whose result is a `Response` or a `Failure`. The body of a successful stream is left for `Read`."""

    method: str
    url: str
    headers: dict[str, str]
    body: bytes | None
    timeout: float
    is_stream: bool


class Read:
    """A step whose result is the next bytes of the open stream, or `None` if it has ended or broken."""


@dataclass
class Sleep:
    seconds: float


@dataclass
class Emit:
    """A step that passes an item to the caller's loop."""

    item: Any


@dataclass
class Response:
    status: int
    headers: Mapping[str, str]
    body: bytes
    url: str = ""
    value: Any = None


@dataclass
class Failure:
    error: Exception
    was_sent: bool


Step: TypeAlias = Send | Read | Sleep | Emit
Operation: TypeAlias = Generator[Step, Any, R]


@dataclass
class Request:
    method: str
    path: str
    query: Mapping[str, object] = field(default_factory=dict)
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    wait: float = 0
    """The seconds for which the node may hold the request."""
    timeout_min: float = 0.001
    """The seconds that an attempt gets even if the deadline is nearer."""
    requires: str | None = None
    """A field that a successful response has if it comes from a node."""


def deadline_after(timeout: float | None) -> float:
    return math.inf if timeout is None else time.monotonic() + timeout


def outcome_unknown(reason: str, key: str | None, message_id: str | None = None) -> OutcomeUnknown:
    hint = f"repeat the request with idempotency_key={key!r}" if key else "repeating the request is safe"
    error = OutcomeUnknown(reason, code="E-outcome-unknown", hint=hint)
    error.idempotency_key, error.message_id = key, message_id
    return error


class Exchange:
    """The attempts of one request. Without a deadline, it gives up `patience` seconds after the first failure."""

    def __init__(self, cluster: Cluster, request: Request, deadline: float, patience: float) -> None:
        self._cluster = cluster
        self._request = request
        self._deadline = deadline
        self._patience = patience
        self._is_stream = request.headers.get("Accept") == "text/event-stream"
        self._errors: dict[str, TroupeError] = {}
        self._may_be_applied = False
        self._retry_after = 0.0

    def run(self) -> Operation[Response]:
        try:
            return (yield from self._retry())
        except (WorkerFailed, NotDelivered):
            raise
        except TroupeError as error:
            is_open = isinstance(error, Unavailable) or error.code in _INCONCLUSIVE or (error.status or 0) >= 500
            if error.code == "E-outcome-unknown" or (self._may_be_applied and is_open):
                key = self._request.headers.get("Idempotency-Key")
                unknown = outcome_unknown(f"the request may have been applied: {error.message}", key)
                unknown.status = error.status
                raise unknown from error
            raise

    def _retry(self) -> Operation[Response]:
        failures, give_up, warn = 0, self._deadline, math.inf
        while True:
            url = self._cluster.url
            result = yield self._attempt(url)
            error = self._failed(url, result) if isinstance(result, Failure) else self._responded(url, result)
            if isinstance(error, Response):
                return error
            self._errors[url] = error
            self._cluster.avoid(url)
            failures += 1
            now = time.monotonic()
            if failures == 1:
                warn = now + _WARNING_SECONDS
                give_up = now + self._patience if give_up == math.inf else give_up
            if [known.code for known in self._errors.values()] == ["E-https"] * len(self._cluster.urls):
                raise error
            delay = self._cluster.backoff(failures)
            if error.status == 429 or delay:
                delay, self._retry_after = max(delay, self._retry_after), 0
            if now + delay >= give_up:
                raise self._unavailable(error)
            if now >= warn:
                logger.warning("%s; retrying for %.0f s", error.message, give_up - now)
                warn = math.inf
            yield Sleep(delay)

    def _attempt(self, url: str) -> Send:
        request = self._request
        remaining = self._deadline - time.monotonic()
        if self._errors:
            # A last attempt that is cut short would turn a series of clear rejections into an unknown outcome.
            remaining = max(remaining, 1)
        elif not request.wait and len(self._cluster.urls) > 1:
            # Leave time for another node in case this one hangs.
            remaining /= 2
        query = urlencode({name: value for name, value in request.query.items() if value is not None}, quote_via=quote)
        headers = {**self._cluster.headers(), **_tracing.headers(), **request.headers}
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        target = url + self._cluster.prefix + request.path + (query and f"?{query}")
        timeout = min(request.wait + _RESPONSE_SECONDS, max(remaining, request.timeout_min))
        return Send(request.method, target, headers, request.body, timeout, self._is_stream)

    def _failed(self, url: str, failure: Failure) -> TroupeError:
        reason = str(failure.error) or type(failure.error).__name__
        if not failure.was_sent:
            return tls_error(url, failure.error) or TroupeError(f"cannot connect to {url}: {reason}")
        self._may_be_applied |= self._request.method != "GET"
        return TroupeError(f"no response from {url}: {reason}")

    def _responded(self, url: str, response: Response) -> Response | TroupeError:
        """Returns the response if it is a success, or an error to retry. Raises a final error."""
        if response.status in (200, 202) and self._parse(response):
            response.url = url
            return response
        error = response_error(url, response.status, response.body, self._request.method)
        if response.status >= 500 and self._request.method != "GET":
            self._may_be_applied |= error.code not in _NOT_APPLIED
        if response.status not in _RETRYABLE:
            raise error
        after = response.headers.get("retry-after", "")
        self._retry_after = int(after) if after.isdecimal() else 0
        return error

    def _parse(self, response: Response) -> bool:
        if self._is_stream:
            return response.headers.get("content-type", "").startswith("text/event-stream")
        try:
            response.value = decode(response.body)
        except ValueError:
            return False
        required = self._request.requires
        if required is None or "troupe-message" in response.headers:
            return True
        return isinstance(response.value, dict) and required in response.value

    def _unavailable(self, last: TroupeError) -> Unavailable:
        reasons = "; ".join(error.message for error in self._errors.values())
        hint = last.hint or "check that a node is running, and that `url` or TROUPE_URL is its address"
        is_specific = last.code not in ("", "E-bad-response", "E-outcome-unknown")
        return Unavailable(reasons, code=last.code if is_specific else "E-unavailable", hint=hint, status=last.status)
