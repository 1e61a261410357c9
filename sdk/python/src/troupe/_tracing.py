"""Propagates W3C trace context through the OpenTelemetry API. The SDK installs no provider or exporter."""

from collections.abc import Mapping
from contextlib import AbstractContextManager
from typing import Any

from opentelemetry import trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from troupe._context import current

_propagator = TraceContextTextMapPropagator()
_tracer = trace.get_tracer("troupe")


def _carrier(request: Mapping[str, Any]) -> dict[str, str]:
    return {name: request[name] for name in ("traceparent", "tracestate") if request.get(name)}


def headers() -> dict[str, str]:
    """Returns the headers that continue the active trace."""
    carrier: dict[str, str] = {}
    _propagator.inject(carrier)
    # The request being handled keeps a trace connected through a service that records no spans.
    return carrier or _carrier(getattr(current.get(None), "_request", {}))


def is_enabled() -> bool:
    """Returns whether the application has installed a tracer provider."""
    return not isinstance(trace.get_tracer_provider(), trace.ProxyTracerProvider | trace.NoOpTracerProvider)


def span(service: str, handler: str | None, request: Mapping[str, Any]) -> AbstractContextManager[trace.Span]:
    """Returns the span of one handler execution, as a child of the node's span."""
    return _tracer.start_as_current_span(
        f"{service}.{handler}" if handler else service,
        _propagator.extract(_carrier(request)),
        trace.SpanKind.SERVER,
        {"troupe.service": service, "troupe.key": request["key"], "troupe.attempt": request["attempt"]},
    )
