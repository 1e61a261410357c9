"""The JSON objects of the HTTP API that the clients return or read.

Names and fields are those of the node's `/openapi.json`, against which a test checks them.
"""

from typing import Any, NotRequired, TypedDict


class StackFrame(TypedDict):
    function: str
    file: str
    line: int
    column: int


class ErrorView(TypedDict):
    code: str
    message: str
    value: NotRequired[Any]
    stack: NotRequired[list[StackFrame]]


class Outcome(TypedDict):
    status: str
    result: NotRequired[Any]
    error: NotRequired[ErrorView | None]
    dead_letter: NotRequired[str | None]


class Accepted(TypedDict):
    """The acknowledgement of a write, which is durable on a quorum of replicas."""

    message: str
    trace: str
    instance: NotRequired[str | None]
    run: NotRequired[str | None]
    first: NotRequired[str | None]
    created: NotRequired[bool | None]
    duplicate: NotRequired[bool]
    outcome: NotRequired[Outcome | None]
    left: NotRequired[dict[str, Any] | None]
    due_ms: NotRequired[int | None]


class MessageView(TypedDict):
    id: str
    status: str
    applied: NotRequired[dict[str, Any] | None]
    outcome: NotRequired[Outcome | None]
    reply: NotRequired[Any]
    due_ms: NotRequired[int | None]


class LiveValueView(TypedDict):
    """A live value. `version` is absent if there is no value yet, and `value` if it is `undefined`."""

    version: NotRequired[str | None]
    value: NotRequired[Any]


class UserTokenView(TypedDict):
    token: str
    expires_at_ms: int


class OutboxMessage(TypedDict):
    id: str
    at_ms: int
    message_id: str
    message: Any


class LineView(TypedDict):
    file: str
    line: int
    column: int
    text: str


class CallView(TypedDict):
    """An open call to a service."""

    id: str
    service: str
    status: str
    attempts: int
    last_error: NotRequired[dict[str, Any] | None]
    next_retry_ms: NotRequired[int | None]
    expires_ms: NotRequired[int | None]
    note: NotRequired[str | None]


class InstanceSummary(TypedDict):
    """An entry in a list of instances."""

    name: str
    key: str
    status: str
    step: int
    shard: int
    started_ms: int
    program: str
    ended_ms: NotRequired[int | None]
    labels: NotRequired[dict[str, str]]
    error: NotRequired[ErrorView | None]
    waits_at: NotRequired[LineView | None]
    wait_state: NotRequired[str | None]


class InstancePage(TypedDict):
    instances: list[InstanceSummary]
    next: NotRequired[str | None]


class InstanceView(InstanceSummary):
    """The details of an instance."""

    run: str
    state: list[Any]
    mailbox: int
    history_first: int
    state_names: NotRequired[list[str | None]]
    result: NotRequired[Any]
    deadlock: NotRequired[str | None]
    undoes: NotRequired[bool]
    unresolved: NotRequired[list[dict[str, Any]]]
    waits_until_ms: NotRequired[int | None]
    waits_for: NotRequired[list[str]]
    calls: NotRequired[list[CallView]]


class Erasure(TypedDict):
    """The amounts of data that an erasure removed, and the instances that have copies."""

    instance: str
    found: bool
    killed: bool
    steps: int
    outputs: int
    dead_letters: int
    children: NotRequired[list[str]]
    recipients: NotRequired[list[str]]
    partial: NotRequired[bool]
