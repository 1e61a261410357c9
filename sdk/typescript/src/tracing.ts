// Carries W3C trace context through the OpenTelemetry API. Does nothing unless the application has set up tracing.

import { types } from "node:util";
import {
  ROOT_CONTEXT, SpanKind, SpanStatusCode, context, createTraceState, isSpanContextValid, trace, type Attributes,
} from "@opentelemetry/api";
import { messageOf } from "./errors.js";

const SCOPE = "@troupe/sdk";

export interface TraceHeaders {
  traceparent?: string;
  tracestate?: string;
}

/** Returns the headers for the active span. Nodes read only this format, so the global propagator is not used. */
export function traceHeaders(): TraceHeaders {
  const span = trace.getSpanContext(context.active());
  if (!span || !isSpanContextValid(span)) return {};
  const traceparent = `00-${span.traceId}-${span.spanId}-0${span.traceFlags & 1}`;
  const tracestate = span.traceState?.serialize();
  return tracestate ? { traceparent, tracestate } : { traceparent };
}

/** Tests whether a tracer provider is registered. Until then, the API returns a proxy that has no delegate. */
export function isTracing(): boolean {
  const provider = trace.getTracerProvider() as { getDelegateTracer?(name: string): unknown };
  return !provider.getDelegateTracer || provider.getDelegateTracer(SCOPE) !== undefined;
}

/** Runs a handler in a span that is a child of its request's span. */
export function inSpan(name: string, attributes: Attributes, headers: TraceHeaders, run: () => unknown): unknown {
  const [, traceId, spanId, flags = ""] = headers.traceparent?.split("-") ?? [];
  const traceState = headers.tracestate ? createTraceState(headers.tracestate) : undefined;
  const traceFlags = parseInt(flags, 16);
  const parent = traceId && spanId
    ? trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags, traceState, isRemote: true })
    : ROOT_CONTEXT;
  return trace.getTracer(SCOPE).startActiveSpan(name, { kind: SpanKind.SERVER, attributes }, parent, async span => {
    try {
      return await run();
    } catch (error) {
      span.recordException(types.isNativeError(error) ? error : messageOf(error));
      span.setStatus({ code: SpanStatusCode.ERROR, message: messageOf(error) });
      throw error;
    } finally {
      span.end();
    }
  });
}
