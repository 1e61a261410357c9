// Delivers the chunks that a service streams, which start over if its handler runs again.

import { misuse } from "../errors.ts";
import type { Batch } from "./parts.ts";
import type { Request } from "./records.ts";

type Handler = (report: unknown) => void;

/** Calls the handler, and returns the names of the properties that it has read. */
function propertiesRead(handler: Handler, report: object): Set<string> {
  const read = new Set<string>();
  const watched = {};
  for (const [name, value] of Object.entries(report)) {
    Object.defineProperty(watched, name, { enumerable: true, configurable: true, get: () => (read.add(name), value) });
  }
  handler(watched);
  // The handler may have kept the report.
  Object.defineProperties(watched, Object.getOwnPropertyDescriptors(report));
  return read;
}

export function deliverReport(request: Request, report: Batch, handler: Handler | undefined): void {
  if (report?.type !== "chunks") return handler?.(report);
  // The shard counts the streams of one call, but each resend is another call.
  if (report.offset === 0) request.streams = (request.streams ?? 0) + 1;
  if (!(request.streams! > 1)) return handler?.(report);
  const repeated = { ...report, attempt: request.streams };
  if (report.offset !== 0 || !handler) return handler?.(repeated);
  const read = propertiesRead(handler, repeated);
  if (read.has("chunks") && !read.has("offset") && !read.has("attempt")) {
    misuse("E0207", "the stream has started over, but `progress` would take its chunks twice; discard the earlier ones when `offset` is 0");
  }
}
