"""The interface between the programs and the driver. common.mjs is the same in JavaScript."""

import asyncio
import json
import os
import time


def report(event, **fields):
    """Prints an event for the driver. One write keeps the lines of different threads apart."""
    os.write(1, json.dumps({"event": event, **fields}).encode() + b"\n")


def is_held():
    return os.path.exists(os.environ["HOLD_FILE"])


def hold_thread():
    """Waits for as long as the driver holds this program."""
    if is_held():
        report("held")
    while is_held():
        time.sleep(0.01)


async def hold_point():
    if is_held():
        report("held")
    while is_held():
        await asyncio.sleep(0.01)


def set_up_tracing():
    """Sets up OpenTelemetry as an application would, if there is a collector."""
    if "OTEL_EXPORTER_OTLP_ENDPOINT" not in os.environ:
        return
    from opentelemetry import trace
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor

    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter()))
    trace.set_tracer_provider(provider)
