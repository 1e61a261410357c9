// The body of a response that arrives in parts.
//
// Chunks wait here as they arrived, and enter the stream one at a time when it is read. An error would discard the
// stream's own queue, and the node must learn how much the consumer has really taken.

import { ReadableStream } from "../streams/index.ts";
import type { SourceController } from "../streams/index.ts";
import { asDownload } from "./body-streams.ts";
import type { BodyStream } from "./body-streams.ts";
import { decodeBase64, networkError } from "./protocol.ts";
import type { Batch, Chunk, Outcome } from "./protocol.ts";

const acknowledgeStream = native("acknowledgeStream");
const closeStream = native("closeStream");

/** A quarter of what the node reads ahead. */
const ACKNOWLEDGED_BYTES = 256 << 10;

const RESTARTED: Outcome = {
  code: "E-http-connection",
  message: "the response was interrupted, and cannot be continued",
  passing: true,
};

export class Download {
  /** The script's view of the body. */
  readonly stream: BodyStream;
  #call: Promise<unknown>;
  #id: unknown;
  #controller!: SourceController<Uint8Array>;
  #queue: Chunk[] = [];
  /** The index of the next item. The head was the first. */
  #offset = 1;
  #takenBytes = 0;
  #acknowledgedBytes = 0;
  #isWanted = false;
  /** `complete` and `failed` take effect once the queue is empty. */
  #state: "receiving" | "complete" | "failed" | "ended" = "receiving";
  #error: unknown;

  /** Returns the head with which a batch begins. If it has none, the call is aborted. */
  static headOf(call: Promise<unknown>, batch: Batch): Outcome | undefined {
    if (batch.offset === 0) return batch.chunks[0] as Outcome | undefined;
    runtime.abortCall(call, RESTARTED);
    return undefined;
  }

  constructor(call: Promise<unknown>, first: Batch) {
    this.#call = call;
    this.#id = (first.chunks[0] as Outcome).stream;
    const stream = new ReadableStream<Uint8Array>({
      type: "bytes",
      start: controller => {
        this.#controller = controller;
      },
      pull: () => {
        this.#isWanted = true;
        this.#deliver();
      },
      cancel: () => this.#close(),
    });
    this.stream = asDownload(stream);
    this.#append(first.chunks.slice(1) as Chunk[]);
  }

  receive(batch: Batch): void {
    if (this.#state !== "receiving") return;
    if (batch.offset === this.#offset) return this.#append(batch.chunks as Chunk[]);
    // The server may answer differently each time, so two responses are never joined.
    this.fail(RESTARTED);
    runtime.abortCall(this.#call, RESTARTED);
  }

  /** Handles the reply of the call. One with a body belongs to another attempt. */
  finish(reply: Outcome): void {
    if (this.#state !== "receiving") return;
    if (reply.type === "error") return this.fail(reply);
    if (reply.body !== undefined || reply.base64 !== undefined) return this.fail(RESTARTED);
    this.#state = "complete";
    this.#deliver();
  }

  fail(error: Outcome): void {
    if (this.#state !== "receiving") return;
    this.#state = "failed";
    this.#error = error.code === "E-cancelled" ? error : networkError("terminated", error);
    this.#deliver();
  }

  abort(reason: unknown): void {
    this.#close();
    this.#controller.error(reason);
  }

  #append(chunks: Chunk[]): void {
    this.#offset += chunks.length;
    for (const chunk of chunks) this.#queue.push(chunk);
    this.#deliver();
  }

  #close(): void {
    if (this.#state === "receiving") closeStream(this.#call);
    this.#state = "ended";
    this.#queue.length = 0;
  }

  #deliver(): void {
    while (this.#isWanted && this.#queue.length > 0) {
      const chunk = this.#queue.shift()!;
      const bytes = typeof chunk === "string" ? runtime.encodeUtf8(chunk) : decodeBase64(chunk.base64);
      if (bytes.byteLength === 0) continue;
      this.#isWanted = false;
      this.#acknowledge(bytes.byteLength);
      this.#controller.enqueue(new Uint8Array(bytes));
    }
    if (this.#queue.length > 0) return;
    if (this.#state === "complete") {
      this.#state = "ended";
      this.#end();
    } else if (this.#state === "failed" && this.#isWanted) {
      this.#state = "ended";
      this.#controller.error(this.#error);
    }
  }

  #end(): void {
    try {
      this.#controller.close();
      this.#controller.byobRequest?.respond(0);
    } catch {
      // The body ends within an element of the reader's typed array. The stream has passed that error to the reader.
    }
  }

  #acknowledge(count: number): void {
    this.#takenBytes += count;
    if (this.#state !== "receiving" || this.#takenBytes - this.#acknowledgedBytes < ACKNOWLEDGED_BYTES) return;
    this.#acknowledgedBytes = this.#takenBytes;
    acknowledgeStream(this.#call, { stream: this.#id, read: this.#takenBytes });
  }
}
