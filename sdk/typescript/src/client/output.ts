// Reads the output of a run as a stream that resumes after a lost connection.

import type { IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { backoffMs } from "../cluster.js";
import { TroupeError } from "../errors.js";
import type { Wire } from "../wire.js";
import { read } from "./http.js";
import type { ReadOptions } from "./transport.js";

/** A node sends a comment every 15 seconds. */
const SILENCE_MS = 45_000;

export interface OutputOptions extends ReadOptions {
  /** The `id` of the last event that was already read, such as a browser's `Last-Event-ID`. */
  after?: string | null | undefined;
}

export interface OutputEvent<Value> {
  /** The position in the output. Pass it as `after` to resume. */
  id: string;
  /** The value that the worker sent to its outbox. */
  value: Value;
  /** When the worker sent it, in Unix milliseconds. */
  atMs: number;
}

type Item<Value> = { kind: "alive" } | { kind: "event"; event: OutputEvent<Value> } | { kind: "end"; status: string };
type Open = (after: string | undefined, signal: AbortSignal | undefined) => Promise<IncomingMessage>;

/** The output of a run. Iteration ends when the run has ended, with any status. Events are read only on demand. */
export class Output<Value> implements AsyncIterable<OutputEvent<Value>> {
  readonly #open: Open;
  readonly #options: OutputOptions;

  /** @internal */
  constructor(open: Open, options: OutputOptions) {
    this.#open = open;
    this.#options = options;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<OutputEvent<Value>, void> {
    for await (const item of this.#items(this.#options.signal)) if (item.kind === "event") yield item.event;
  }

  /**
   * Relays the output as server-sent events, whose data is the JSON of each value. The last event is named `end` and
   * has the run's `status`. If the output does not exist or is no longer retained, the status is 404 or 410.
   */
  async toResponse(): Promise<Response> {
    const stop = new AbortController();
    const { signal } = this.#options;
    const items = this.#items(signal ? AbortSignal.any([signal, stop.signal]) : stop.signal);
    try {
      await items.next();
    } catch (error) {
      if (!(error instanceof TroupeError) || ![400, 404, 410].includes(error.status ?? 0)) throw error;
      return Response.json({ code: error.code }, { status: error.status });
    }
    const body = new ReadableStream<Uint8Array>({
      // The comment makes servers and proxies send the headers at once.
      start: controller => controller.enqueue(Buffer.from(format({ kind: "alive" }))),
      async pull(controller) {
        // After a failure the body just ends, so that the browser reconnects and gets the error as a status.
        const next = await items.next().catch(() => undefined);
        if (stop.signal.aborted) return;
        if (next?.value) controller.enqueue(Buffer.from(format(next.value)));
        else controller.close();
      },
      async cancel() {
        stop.abort();
        await items.return();
      },
    });
    const headers = { "content-type": "text/event-stream", "cache-control": "no-cache", "x-accel-buffering": "no" };
    return new Response(body, { headers });
  }

  async *#items(signal: AbortSignal | undefined): AsyncGenerator<Item<Value>, void> {
    let after = this.#options.after || undefined;
    for (let failures = 0; ; failures++) {
      const response = await this.#open(after, signal);
      try {
        yield { kind: "alive" };
        for await (const message of messages(response)) {
          signal?.throwIfAborted();
          if (message?.event === "end") {
            yield { kind: "end", status: (JSON.parse(message.data) as { status: string }).status };
            return;
          }
          if (!message?.id) {
            yield { kind: "alive" };
            continue;
          }
          const entry = JSON.parse(message.data) as Wire["OutboxMessage"];
          after = entry.id;
          failures = 0;
          yield { kind: "event", event: { id: entry.id, value: entry.message as Value, atMs: entry.at_ms } };
        }
      } finally {
        response.destroy();
      }
      signal?.throwIfAborted();
      await sleep(backoffMs(failures), undefined, { signal }).catch(() => {});
    }
  }
}

/** Yields the events of a response, and `undefined` for a comment. Ends if the connection breaks. */
async function* messages(response: IncomingMessage): AsyncGenerator<EventSourceMessage | undefined> {
  const parsed: (EventSourceMessage | undefined)[] = [];
  const parser = createParser({ onEvent: event => parsed.push(event), onComment: () => parsed.push(undefined) });
  try {
    for await (const text of read(response, SILENCE_MS)) {
      parser.feed(text);
      yield* parsed.splice(0);
    }
  } catch {
    // The caller reconnects, and reports the error if no node responds.
  }
}

function format(item: Item<unknown>): string {
  if (item.kind === "alive") return ":\n\n";
  if (item.kind === "end") return `event: end\ndata: ${JSON.stringify({ status: item.status })}\n\n`;
  return `id: ${item.event.id}\ndata: ${JSON.stringify(item.event.value)}\n\n`;
}
