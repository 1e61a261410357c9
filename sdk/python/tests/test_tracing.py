"""Trace propagation. A tracer provider is global, so the test that installs one runs in its own process."""

import subprocess
import sys

from opentelemetry import trace
from support import ACCEPTED, HERE, PATIENCE, start_call

import troupe

PROGRAM = """
import asyncio, sys, troupe
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from support import start_call

exporter, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)
tracer, service = trace.get_tracer("test"), troupe.Service("Traced")

@service.handler
def threaded():
    tracer.start_span("query").end()

@service.handler
async def failing():
    raise troupe.FinalError("declined")

async def main():
    async with troupe.Host(service, url=sys.argv[1]), troupe.AsyncClient(sys.argv[1]) as client:
        with tracer.start_as_current_span("checkout"):
            for handler in ("threaded", "failing"):
                await (await start_call(client, service, handler)).result()

asyncio.run(main())
query, threaded, failing, checkout = spans = exporter.get_finished_spans()
assert {span.context.trace_id for span in spans} == {checkout.context.trace_id}
assert (threaded.name, threaded.attributes["troupe.attempt"]) == ("Traced.threaded", 1)
assert threaded.parent.is_remote and query.parent.span_id == threaded.context.span_id
assert threaded.status.is_ok and not failing.status.is_ok
"""


def test_handler_spans_join_the_trace_of_the_client(env):
    subprocess.run([sys.executable, "-c", PROGRAM, env.url], cwd=HERE, check=True, timeout=PATIENCE)


def test_a_service_without_a_provider_passes_the_trace_on(env, service, mock):
    downstream = mock(ACCEPTED)

    @service.handler
    def forward():
        with troupe.Client(downstream.url) as client:
            client.worker("Next").send(1)

    env.serve(service)
    context = trace.SpanContext(0xABC, 1, False, trace.TraceFlags(1), trace.TraceState([("vendor", "x")]))
    with trace.use_span(trace.NonRecordingSpan(context)):
        start_call(env.client, service, "forward").result(timeout=PATIENCE)
    headers = downstream.requests[0].headers
    assert (headers["traceparent"].split("-")[1], headers["tracestate"]) == (f"{0xABC:032x}", "vendor=x")
