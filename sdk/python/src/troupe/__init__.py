"""Client and service host for Troupe. Test fixtures are in `troupe.testing`."""

from troupe import wire
from troupe._async_client import AsyncClient, AsyncMessage, AsyncRun, AsyncWorker
from troupe._client import Client, Message, Run, Worker
from troupe._context import Context, context
from troupe._errors import (
    Cancelled,
    FinalError,
    InvalidValue,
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
from troupe._service import Service

__all__ = [
    "SSE_HEADERS",
    "AsyncClient",
    "AsyncMessage",
    "AsyncRun",
    "AsyncWorker",
    "Cancelled",
    "Client",
    "Context",
    "Event",
    "FinalError",
    "Host",
    "InvalidValue",
    "Message",
    "NotDelivered",
    "OutcomeUnknown",
    "RetryableError",
    "Run",
    "Service",
    "TroupeError",
    "Unavailable",
    "UnexpectedValue",
    "WaitTimeout",
    "Worker",
    "WorkerFailed",
    "context",
    "serve",
    "wire",
]
