// The bounded buffer of the chunks that one execution of a handler has emitted.

import { FinalError } from "../errors.js";

const BATCH_BYTES = 64 * 1024;
/** `emit` waits while this much is unacknowledged. */
const BUFFER_BYTES = 256 * 1024;
/** The limit for a handler that does not await `emit`. */
const OVERFLOW_BYTES = 16 * 1024 * 1024;

const READY = Promise.resolve();

export class ChunkBuffer {
  /** Distinguishes these chunks from those of other executions of the request. */
  readonly stream = 1 + Math.floor(Math.random() * (Number.MAX_SAFE_INTEGER - 1));
  /** The JSON of the unacknowledged chunks. */
  readonly #chunks: string[] = [];
  #bytes = 0;
  #offset = 0;
  /** The number of chunks in the batch that awaits its acknowledgement. */
  #inFlight = 0;
  #space: { promise: Promise<void>; resolve(): void; reject(reason: unknown): void } | undefined;

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  /** Adds a chunk. The promise resolves when the buffer has space for more. */
  push(json: string): Promise<void> {
    if (this.#bytes > OVERFLOW_BYTES) {
      throw new FinalError("more than 16 MiB of chunks are waiting for the worker; await `ctx.emit`", { status: 413 });
    }
    this.#chunks.push(json);
    this.#bytes += size(json);
    if (this.#bytes < BUFFER_BYTES) return READY;
    if (!this.#space) {
      let settle!: { resolve(): void; reject(reason: unknown): void };
      const promise = new Promise<void>((resolve, reject) => (settle = { resolve, reject }));
      // A handler that ignores the promise must not crash the process when it is cancelled.
      promise.catch(() => {});
      this.#space = { promise, ...settle };
    }
    return this.#space.promise;
  }

  /** Returns the fields of the next `chunks` frame, unless a batch is in flight or nothing is buffered. */
  nextBatch(maxBytes: number): string | undefined {
    if (this.#inFlight > 0 || this.isEmpty) return undefined;
    let available = Math.min(BATCH_BYTES, maxBytes) - 1;
    for (const json of this.#chunks) {
      available -= size(json);
      if (available < 0 && this.#inFlight > 0) break;
      this.#inFlight++;
    }
    const batch = this.#chunks.slice(0, this.#inFlight);
    return `"stream":${this.stream},"offset":${this.#offset},"chunks":[${batch.join()}]`;
  }

  /** Removes the batch in flight. */
  acknowledge(): void {
    for (const json of this.#chunks.splice(0, this.#inFlight)) this.#bytes -= size(json);
    this.#offset += this.#inFlight;
    this.#inFlight = 0;
    if (this.#bytes >= BUFFER_BYTES) return;
    this.#space?.resolve();
    this.#space = undefined;
  }

  /** Removes all chunks, and fails an `emit` that is waiting. */
  discard(reason: unknown): void {
    this.#chunks.length = this.#bytes = this.#inFlight = 0;
    this.#space?.reject(reason);
    this.#space = undefined;
  }
}

/** The bytes of a chunk in a batch, with its comma. */
function size(json: string): number {
  return Buffer.byteLength(json) + 1;
}
