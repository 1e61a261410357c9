"""Sends one request until a node answers it: retries, failover, deadlines, and whether a write may have been applied.

This module performs no I/O. Its operations are generators that yield steps, which `_transport` performs either
synchronously or asynchronously.
"""

import logging
import math
import secrets
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from urllib.parse import quote, urlencode

from troupe import _tracing
from troupe._cluster import Cluster, tls_error, with_jitter
from troupe._errors import (
    NotDelivered,
    OutcomeUnknown,
    TroupeError,
    Unavailable,
    WorkerFailed,
    parse_problem,
    response_error,
)
from troupe._leaders import LEADERS
from troupe._steps import REQUEST_ID, Failure, Operation, Response, Send, Sleep
from troupe._values import decode

logger = logging.getLogger("troupe.client")

# The time for a node to respond, beyond any wait that the request asks for. It exceeds the node's own deadline.
_RESPONSE_SECONDS = 15.0
# A wrong URL should be visible long before the timeout, but a brief failover is not worth a warning.
_WARNING_SECONDS = 2.0
# A long poll that fails sooner than this was rejected, not cut.
_CUT_SECONDS = 0.2
# A node remembers an idempotency key for a day.
_RESEND_SECONDS = 23 * 3600
RETRYABLE = {408, 429, 502, 503, 504, 507, 520, 521, 522, 523, 524}
# The node holds a wait for a message this long; the other waits are shorter, to notice a hung node sooner.
MESSAGE_WAIT_SECONDS = 60.0
POLL_SECONDS = 20.0
EXPECT_REPLY = {"Troupe-Expect-Reply": "true"}
# Asks a node that makes no progress to refuse the request, because the client has another one to try.
_FAILOVER = {"Troupe-Failover": "true"}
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
class Request:
    method: str
    path: str
    query: Mapping[str, object] = field(default_factory=dict)
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    wait: float = 0
    """The seconds for which the node may hold the request. With `wait` in the query, it is a long poll."""
    timeout_min: float = 0.001
    """The seconds that an attempt gets even if the deadline is nearer."""
    requires: str | None = None
    """A field that a successful response has if it comes from a node."""
    once: bool = False
    """Whether the request must not be repeated once it may have been applied."""
    instance_key: str | None = None
    """The key of the instance that the request is for, which determines its shard."""
    is_read: bool = False
    """Set for a `POST` that changes nothing, so that its outcome is never unknown."""

    @property
    def is_write(self) -> bool:
        return self.method != "GET" and not self.is_read


def deadline_after(timeout: float | None) -> float:
    return math.inf if timeout is None else time.monotonic() + timeout


def outcome_unknown(reason: str, key: str | None, message_id: str | None = None) -> OutcomeUnknown:
    hint = f"repeat the request with idempotency_key={key!r}" if key else "repeating the request is safe"
    error = OutcomeUnknown(reason, code="E-outcome-unknown", hint=hint)
    error.idempotency_key, error.message_id = key, message_id
    return error


class Exchange:
    """The attempts of one request. Without a deadline, it gives up `patience` seconds after the first failure.

    If a long poll fails after a while, the further attempts do not wait. That tells a proxy's timeout from an outage,
    even with a node that ignores `Prefer`. The caller then polls again.
    """

    def __init__(self, cluster: Cluster, request: Request, deadline: float, patience: float) -> None:
        self._cluster = cluster
        self._request = request
        self._deadline = deadline
        self._patience = patience
        self._is_stream = request.headers.get("Accept") == "text/event-stream"
        self._errors: dict[str, TroupeError] = {}
        self._may_be_applied = False
        self._began_wall, self._began_monotonic = time.time(), time.monotonic()
        self._retry_after = 0.0
        self._is_polling = request.wait > 0 and "wait" in request.query
        self._was_cut = False
        self._give_up = deadline
        self._leader = cluster.leaders.find(request.instance_key) if cluster.leaders else None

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
                if self._request.once:
                    unknown.hint = "check with describe() whether it was applied before you repeat it"
                if self._is_too_old():
                    unknown.hint, unknown.idempotency_key = "check the instance before you repeat it", None
                raise unknown from error
            raise

    def _is_too_old(self) -> bool:
        # The monotonic clock stops while the machine sleeps, and the other one can be set back.
        age = max(time.time() - self._began_wall, time.monotonic() - self._began_monotonic)
        return "Idempotency-Key" in self._request.headers and age >= _RESEND_SECONDS

    def _retry(self) -> Operation[Response]:
        failures, warn = 0, math.inf
        while True:
            if self._may_be_applied and self._is_too_old():
                raise Unavailable("it is too old to be repeated safely", code="E-unavailable")
            url, started = self._leader or self._cluster.url, time.monotonic()
            result = yield self._attempt(url)
            now = time.monotonic()
            is_cut = self._is_polling and started + _CUT_SECONDS <= now < self._deadline
            error = self._failed(url, result) if isinstance(result, Failure) else self._responded(url, result, is_cut)
            if isinstance(error, Response):
                self._learn_leaders(error)
                return error
            # The other nodes would forward the request to the same overloaded leader.
            if self._leader and "E-overloaded" not in error.message and self._cluster.leaders:
                self._cluster.leaders.failed(url)
                self._leader = None
                continue
            self._errors[url] = error
            self._cluster.avoid(url)
            if self._request.once and self._may_be_applied:
                raise self._unavailable(error)
            if is_cut and (result.was_sent if isinstance(result, Failure) else result.status != 429):
                if isinstance(result, Failure) or parse_problem(result.body) is None:
                    self._cluster.shorten_waits(now - started)
                self._is_polling, self._was_cut, failures = False, True, 0
                self._give_up = now + self._patience if self._deadline == math.inf else self._deadline
                continue
            failures += 1
            if failures == 1:
                warn = now + _WARNING_SECONDS
                self._give_up = now + self._patience if self._give_up == math.inf else self._give_up
            if [known.code for known in self._errors.values()] == ["E-https"] * len(self._cluster.urls):
                raise error
            delay = self._cluster.backoff(failures)
            if error.status == 429 or delay:
                jittered = with_jitter(self._retry_after)
                requested = jittered if now + jittered < self._give_up else self._retry_after
                delay, self._retry_after = max(delay, requested), 0
            if now + delay >= self._give_up:
                raise self._unavailable(error)
            if now >= warn:
                limit = "until a node responds" if self._give_up == math.inf else f"for {self._give_up - now:.0f} s"
                logger.warning("%s; retrying %s", error.message, limit)
                warn = math.inf
            yield Sleep(delay)

    def _learn_leaders(self, response: Response) -> None:
        if leaders := self._cluster.leaders:
            if self._leader:
                leaders.succeeded(self._leader)
            if leader_map := response.headers.get(LEADERS):
                leaders.update(leader_map)

    def _attempt(self, url: str) -> Send:
        request = self._request
        remaining = (self._give_up if self._was_cut else self._deadline) - time.monotonic()
        has_alternative = self._leader is not None or len(self._cluster.urls) > 1
        if (self._leader or self._was_cut or not (request.wait or self._errors)) and has_alternative:
            # Leave time for another node in case this one hangs.
            remaining /= 2
        if self._errors:
            # A last attempt that is cut short would turn a series of clear rejections into an unknown outcome.
            remaining = max(remaining, 1)
        query = {name: value for name, value in request.query.items() if value is not None}
        headers = {**self._cluster.headers(), **_tracing.headers(), **request.headers}
        headers[REQUEST_ID] = secrets.token_hex(12)
        if self._cluster.leaders:
            headers[LEADERS] = self._cluster.leaders.version
        # After the first round, even a node that makes little progress is better than none.
        if has_alternative and not request.once and len(self._errors) < len(self._cluster.urls):
            headers.update(_FAILOVER)
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        wait = self._shorten(query, headers) if self._is_polling or self._was_cut else request.wait
        target = url + self._cluster.prefix + request.path + (f"?{urlencode(query, quote_via=quote)}" if query else "")
        timeout = min(wait + _RESPONSE_SECONDS, max(remaining, 0 if self._was_cut else request.timeout_min))
        return Send(request.method, target, headers, request.body, timeout, self._is_stream)

    def _shorten(self, query: dict[str, object], headers: dict[str, str]) -> float:
        """Limits the wait of a long poll, and returns the seconds for which the node may still hold it."""
        wait = 0 if self._was_cut else min(self._request.wait, self._cluster.wait_limit())
        if isinstance(query["wait"], int):
            query["wait"] = round(wait * 1000)
            return wait
        if self._was_cut:
            if query["wait"] == "reply" and self._request.method == "POST":
                headers.update(EXPECT_REPLY)
            query["wait"] = "commit"
        elif wait < self._request.wait:
            headers["Prefer"] = f"wait={wait:.3g}"
        return wait

    def _failed(self, url: str, failure: Failure) -> TroupeError:
        if failure.is_final:
            raise Unavailable(failure.reason, code="E-unavailable")
        if not failure.was_sent:
            misconfigured = tls_error(url, failure.cause) if failure.cause else None
            return misconfigured or TroupeError(f"cannot connect to {url}: {failure.reason}")
        self._may_be_applied |= self._request.is_write
        return TroupeError(f"no response from {url}: {failure.reason}")

    def _responded(self, url: str, response: Response, is_cut: bool) -> Response | TroupeError:
        """Returns the response if it is a success, or an error to retry. Raises a final error."""
        status = response.status
        if status in (200, 202) and self._parse(response):
            response.url, response.has_waited = url, not self._was_cut
            return response
        error = response_error(url, status, response.body, self._request.method)
        # A proxy has truncated the node's response, or has replaced it with a page of its own.
        is_lost = parse_problem(response.body) is None and (
            status == 408 or (status < 300 and REQUEST_ID in response.headers) or (is_cut and not 300 <= status < 500)
        )
        if self._request.is_write:
            self._may_be_applied |= is_lost or (status >= 500 and error.code not in _NOT_APPLIED)
        # The address in an outdated map can belong to another server by now.
        is_stranger = self._leader is not None and (status in (401, 403) or parse_problem(response.body) is None)
        if status not in RETRYABLE and not is_lost and not is_stranger:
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
