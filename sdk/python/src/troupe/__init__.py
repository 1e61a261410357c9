"""Client and service host for Troupe. Test fixtures are in `troupe.testing`."""

from troupe import wire
from troupe._async_client import (
    AsyncActor,
    AsyncClient,
    AsyncMessage,
    AsyncReactive,
    AsyncRun,
    AsyncWorker,
    AsyncWorkflow,
)
from troupe._client import Actor, Client, Message, Reactive, Run, Worker, Workflow
from troupe._context import Context, context
from troupe._errors import (
    Cancelled,
    FinalError,
    InvalidValue,
    Issue,
    NotDelivered,
    OutcomeUnknown,
    RetryableError,
    TroupeError,
    Unavailable,
    UnexpectedValue,
    WaitTimeout,
    WorkerFailed,
)
from troupe._events import SSE_HEADERS, Event
from troupe._host import Host, serve
from troupe._search import Group, Match
from troupe._service import Service
from troupe._transaction import async_transaction, transaction
from troupe._user_tokens import UserGrant, UserToken

__all__ = [
    "SSE_HEADERS",
    "Actor",
    "AsyncActor",
    "AsyncClient",
    "AsyncMessage",
    "AsyncReactive",
    "AsyncRun",
    "AsyncWorker",
    "AsyncWorkflow",
    "Cancelled",
    "Client",
    "Context",
    "Event",
    "FinalError",
    "Group",
    "Host",
    "InvalidValue",
    "Issue",
    "Match",
    "Message",
    "NotDelivered",
    "OutcomeUnknown",
    "Reactive",
    "RetryableError",
    "Run",
    "Service",
    "TroupeError",
    "Unavailable",
    "UnexpectedValue",
    "UserGrant",
    "UserToken",
    "WaitTimeout",
    "Worker",
    "WorkerFailed",
    "Workflow",
    "async_transaction",
    "context",
    "serve",
    "transaction",
    "wire",
]
