// Reads the output of a run as a stream that resumes after a lost connection.

import type { IncomingMessage } from "node:http";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { now, pause } from "../clock.js";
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
  /** Continues with the oldest retained event if earlier ones are gone, instead of throwing `E-gone`. */
  skipMissing?: boolean | undefined;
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
type Open = (after: string | undefined, signal: AbortSignal | undefined) => Promise<IncomingMessage | undefined>;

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
    const position = new Position(this.#options);
    for (let failures = 0; ; failures++) {
      const response = await this.#connect(position, signal);
      const opened = now();
      try {
        yield { kind: "alive" };
        for await (const message of messages(response)) {
          signal?.throwIfAborted();
          const item = parseItem<Value>(message);
          if (!item) break;
          if (item.kind === "event") {
            const order = position.advance(item.event.id);
            if (order === "repeated") continue;
            if (order === "ahead") break;
            failures = 0;
          }
          yield item;
          if (item.kind === "end") return;
        }
      } finally {
        response.destroy();
      }
      signal?.throwIfAborted();
      // A stream that a proxy closed for being idle has not failed.
      if (now() - opened > 500) failures = 0;
      await pause(backoffMs(failures), signal);
    }
  }

  async #connect(position: Position, signal: AbortSignal | undefined): Promise<IncomingMessage> {
    const { skipMissing } = this.#options;
    let { after } = position;
    for (;;) {
      let response: IncomingMessage | undefined;
      try {
        response = await this.#open(after, signal);
      } catch (error) {
        if (!skipMissing || after === undefined || !(error instanceof TroupeError) || error.status !== 410) throw error;
        after = undefined;
      }
      if (!response) continue;
      const oldest = response.headers["troupe-output-gap"];
      if (oldest === undefined || skipMissing) return response;
      response.destroy();
      throw gone(`the start of the output is no longer retained; the oldest event is ${oldest}`);
    }
  }
}

/** The last event that was read. Checks that the next one follows it. */
class Position {
  after: string | undefined;
  /** Whether any later event may come next. The first event of a run can have any number. */
  #allowsJump = true;
  #hasRetried = false;
  readonly #skipMissing: boolean;

  constructor({ after, skipMissing = false }: OutputOptions) {
    this.after = after || undefined;
    this.#skipMissing = skipMissing;
  }

  /** After `ahead`, the stream must be opened again, which either supplies the missing events or fails. */
  advance(id: string): "next" | "repeated" | "ahead" {
    const [incarnation, number] = id.split("-");
    const [lastIncarnation, lastNumber] = this.after?.split("-") ?? [];
    const step = incarnation === lastIncarnation ? Number(number) - Number(lastNumber) : 1;
    if (step < 1) return "repeated";
    if (step > 1 && !this.#allowsJump) {
      if (this.#hasRetried) throw gone(`the events between ${this.after} and ${id} are missing`);
      this.#hasRetried = true;
      return "ahead";
    }
    this.after = id;
    this.#allowsJump = this.#skipMissing;
    this.#hasRetried = false;
    return "next";
  }
}

function gone(message: string): TroupeError {
  return new TroupeError("E-gone", message, { status: 410, hint: "pass `skipMissing: true` to read the rest" });
}

/** Returns `undefined` for a damaged event: a proxy that cuts a stream can append its own text. */
function parseItem<Value>(message: EventSourceMessage | undefined): Item<Value> | undefined {
  try {
    if (message?.event === "end") return { kind: "end", status: (JSON.parse(message.data) as Wire["RunResult"]).status };
    if (!message?.id) return { kind: "alive" };
    const entry = JSON.parse(message.data) as Wire["OutboxMessage"];
    return { kind: "event", event: { id: entry.id, value: entry.message as Value, atMs: entry.at_ms } };
  } catch {
    return undefined;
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
