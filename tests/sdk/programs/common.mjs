// The interface between the programs and the driver. common.py is the same in Python.

import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** Prints an event for the driver. */
export function report(event, fields = {}) {
  console.log(JSON.stringify({ event, ...fields }));
}

export function isHeld() {
  return existsSync(process.env.HOLD_FILE);
}

/** Waits for as long as the driver holds this program. */
export async function holdPoint() {
  if (!isHeld()) return;
  report("held");
  while (isHeld()) await sleep(10);
}

/** Sets up OpenTelemetry as an application would, if there is a collector. Returns the provider. */
export async function setUpTracing() {
  if (!process.env.OTEL_EXPORTER_OTLP_ENDPOINT) return undefined;
  const { NodeTracerProvider, SimpleSpanProcessor } = await import("@opentelemetry/sdk-trace-node");
  const { OTLPTraceExporter } = await import("@opentelemetry/exporter-trace-otlp-http");
  const { resourceFromAttributes } = await import("@opentelemetry/resources");
  const provider = new NodeTracerProvider({
    resource: resourceFromAttributes({ "service.name": process.env.OTEL_SERVICE_NAME }),
    spanProcessors: [new SimpleSpanProcessor(new OTLPTraceExporter())],
  });
  provider.register();
  return provider;
}
