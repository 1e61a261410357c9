// The controller of a byte stream. It answers a default reader with chunks, and fills the buffers of a BYOB reader.

import { INTERNAL } from "../idl.ts";
import { ReadableByteStreamController, ReadableStreamBYOBRequest } from "./byte-controller.ts";
import { addRequest, closeReadable, deliver, disturb, errorOf, failReadable, initByteStream, kindOf, lockOf, requestCount, stateOf, takeRequest } from "./engine.ts";
import { attempt, propagate, resolved, upon } from "./promises.ts";
import { copyOf, elementSizeOf, requireAttached, take, typeOf } from "./views.ts";
import type { ViewType } from "./views.ts";

export interface ByteAlgorithms {
  start: ((controller: ReadableByteStreamController) => unknown) | undefined;
  pull(controller: ReadableByteStreamController): unknown;
  cancel(reason: unknown): unknown;
}

/** A part of a buffer that waits to be filled. The standard calls it a pull-into descriptor. */
interface Target {
  buffer: ArrayBuffer;
  bufferLength: number;
  offset: number;
  length: number;
  filled: number;
  /** The number of bytes from which the read is complete. */
  minimum: number;
  type: ViewType;
  /** The reader that has asked for it. After a release, the bytes go to the queue instead. */
  reader: "default" | "byob" | "released";
}

/** Returns the filled part, and detaches the views of it that the source has seen. */
function viewOf({ buffer, offset, filled, type }: Target): ArrayBufferView {
  return new type(take(buffer), offset, filled / elementSizeOf(type));
}

export class ByteSource implements ByteSourceHooks {
  readonly stream: object;
  #controller = new ReadableByteStreamController(INTERNAL, this);
  #algorithms: ByteAlgorithms | undefined;
  #highWaterMark: number;
  #autoAllocateSize: number | undefined;
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #targets: Target[] = [];
  #request: { object: ReadableStreamBYOBRequest; view: Uint8Array } | undefined;
  #isStarted = false;
  #isCloseRequested = false;
  #isPulling = false;
  #pullsAgain = false;

  constructor(stream: object, algorithms: ByteAlgorithms, highWaterMark: number, autoAllocateSize?: number) {
    this.stream = stream;
    this.#algorithms = algorithms;
    this.#highWaterMark = highWaterMark;
    this.#autoAllocateSize = autoAllocateSize;
    initByteStream(stream, this);
    const started = (): void => {
      this.#isStarted = true;
      this.#pullIfNeeded();
    };
    void upon(resolved(algorithms.start?.(this.#controller)), started, error => this.fail(error));
  }

  get desiredSize(): number | null {
    const state = stateOf(this.stream);
    if (state === "errored") return null;
    return state === "closed" ? 0 : this.#highWaterMark - this.#queuedBytes;
  }

  get canEnqueue(): boolean {
    return !this.#isCloseRequested && stateOf(this.stream) === "open";
  }

  get hasTargets(): boolean {
    return this.#targets.length > 0;
  }

  /** Returns the request for the first target. */
  request(): ReadableStreamBYOBRequest | null {
    if (!this.#request && this.hasTargets) {
      const { buffer, offset, length, filled } = this.#targets[0];
      const view = new Uint8Array(buffer, offset + filled, length - filled);
      this.#request = { object: new ReadableStreamBYOBRequest(INTERNAL, this), view };
    }
    return this.#request ? this.#request.object : null;
  }

  /** Returns `null` if the request is not the current one. */
  viewFor(request: ReadableStreamBYOBRequest): Uint8Array | null {
    return this.#request?.object === request ? this.#request.view : null;
  }

  serve(request: object): void {
    if (this.#queuedBytes > 0) return this.#deliverFromQueue(request);
    const length = this.#autoAllocateSize;
    if (length !== undefined) {
      const buffer = new ArrayBuffer(length);
      this.#targets.push({ buffer, bufferLength: length, offset: 0, length, filled: 0, minimum: 1, type: Uint8Array, reader: "default" });
    }
    addRequest(this.stream, request);
    this.#pullIfNeeded();
  }

  /** `ReadableStreamBYOBReaderRead`. `minimum` counts elements. */
  readInto(view: ArrayBufferView, minimum: number, request: ReadRequest<ArrayBufferView>): void {
    const { stream } = this;
    disturb(stream);
    if (stateOf(stream) === "errored") return request.error(errorOf(stream));
    const type = typeOf(view);
    const { byteOffset: offset, byteLength: length } = view;
    const buffer = take(view.buffer);
    const bufferLength = buffer.byteLength;
    const target: Target = { buffer, bufferLength, offset, length, filled: 0, minimum: minimum * elementSizeOf(type), type, reader: "byob" };
    if (!this.hasTargets) {
      if (stateOf(stream) === "closed") return request.close(new type(buffer, offset, 0));
      if (this.#queuedBytes > 0 && this.#fillFromQueue(target)) {
        const filled = viewOf(target);
        this.#afterDequeue();
        return request.chunk(filled);
      }
      if (this.#isCloseRequested) return request.error(this.#failWithinElement());
    }
    this.#targets.push(target);
    addRequest(stream, request);
    if (this.#targets.length === 1) this.#pullIfNeeded();
  }

  release(): void {
    if (!this.hasTargets) return;
    this.#targets[0].reader = "released";
    this.#targets.length = 1;
  }

  cancel(reason: unknown): Promise<unknown> {
    const algorithms = this.#algorithms;
    this.#reset();
    return attempt(() => propagate(() => algorithms?.cancel(reason)));
  }

  fail(error: unknown): void {
    if (stateOf(this.stream) !== "open") return;
    this.#reset();
    failReadable(this.stream, error);
  }

  close(): void {
    if (!this.canEnqueue) return;
    if (this.#queuedBytes > 0) {
      this.#isCloseRequested = true;
      return;
    }
    if (this.hasTargets && this.#targets[0].filled % elementSizeOf(this.#targets[0].type) !== 0) throw this.#failWithinElement();
    this.#algorithms = undefined;
    closeReadable(this.stream);
  }

  enqueue(chunk: ArrayBufferView): void {
    if (!this.canEnqueue) return;
    const { byteOffset, byteLength } = chunk;
    const bytes = new Uint8Array(take(chunk.buffer), byteOffset, byteLength);
    if (this.hasTargets) {
      const first = this.#targets[0];
      first.buffer = take(first.buffer);
      this.#request = undefined;
      if (first.reader === "released") this.#moveToQueue(first);
    }
    const reader = kindOf(lockOf(this.stream));
    if (reader === "ReadableStreamDefaultReader") {
      this.#serveRequests();
      const request = takeRequest(this.stream);
      if (request) {
        // The buffer that was allocated for this request is not needed.
        this.#targets.shift();
        deliver(request, bytes);
      } else {
        this.#push(bytes);
      }
    } else {
      this.#push(bytes);
      if (reader) this.#commitAll(this.#fillTargets());
    }
    this.#pullIfNeeded();
  }

  /** Reports that the source has written `count` bytes to the view of its request. */
  respond(count: number): void {
    const first = this.#targets[0];
    this.#checkCount(count);
    if (first.filled + count > first.length) throw new RangeError("more bytes were written than the view holds");
    first.buffer = take(first.buffer);
    this.#finishResponse(first, count);
  }

  respondWithNewView(view: ArrayBufferView): void {
    const first = this.#targets[0];
    const count = view.byteLength;
    requireAttached(view.buffer);
    this.#checkCount(count);
    if (view.byteOffset !== first.offset + first.filled) throw new RangeError("the view must start where the request's view starts");
    if (view.buffer.byteLength !== first.bufferLength) throw new RangeError("the view's buffer must be as long as the request's");
    if (first.filled + count > first.length) throw new RangeError("the view is longer than the request's");
    first.buffer = take(view.buffer);
    this.#finishResponse(first, count);
  }

  #checkCount(count: number): void {
    const isClosed = stateOf(this.stream) === "closed";
    if (isClosed && count > 0) throw new TypeError("a closed stream cannot get more bytes");
    if (!isClosed && count === 0) throw new TypeError("the response to an open stream needs at least one byte");
  }

  #finishResponse(first: Target, count: number): void {
    this.#request = undefined;
    if (stateOf(this.stream) === "closed") this.#returnBuffers();
    else this.#addWritten(first, count);
    this.#pullIfNeeded();
  }

  /** Ends the reads of a BYOB reader after the stream has closed. */
  #returnBuffers(): void {
    if (this.#targets[0].reader === "released") this.#targets.shift();
    if (kindOf(lockOf(this.stream)) !== "ReadableStreamBYOBReader") return;
    this.#commitAll(this.#targets.splice(0, requestCount(this.stream)));
  }

  #addWritten(first: Target, count: number): void {
    first.filled += count;
    if (first.reader === "released") {
      this.#moveToQueue(first);
      // A default reader may have taken over, whose requests need no target.
      if (kindOf(lockOf(this.stream)) === "ReadableStreamDefaultReader" && !this.hasTargets) this.#serveRequests();
      return this.#commitAll(this.#fillTargets());
    }
    if (first.filled < first.minimum) return;
    this.#targets.shift();
    const remainder = first.filled % elementSizeOf(first.type);
    first.filled -= remainder;
    if (remainder > 0) this.#push(copyOf(new Uint8Array(first.buffer, first.offset + first.filled, remainder)));
    this.#commitAll([first, ...this.#fillTargets()]);
  }

  /** Answers a request with each target. Script code can run here, so all targets must have been filled before. */
  #commitAll(targets: Target[]): void {
    for (const target of targets) {
      const isDone = stateOf(this.stream) === "closed";
      const request = takeRequest(this.stream);
      if (request && isDone) (request as ReadRequest).close(viewOf(target));
      else if (request) deliver(request, viewOf(target));
    }
  }

  /** Removes and returns the targets that the queue can complete. */
  #fillTargets(): Target[] {
    const complete: Target[] = [];
    while (this.hasTargets && this.#queuedBytes > 0) {
      if (this.#fillFromQueue(this.#targets[0])) complete.push(this.#targets.shift()!);
    }
    return complete;
  }

  /** Moves bytes from the queue to a target. Returns whether it is complete, in which case it has only whole elements. */
  #fillFromQueue(target: Target): boolean {
    const reachable = target.filled + Math.min(this.#queuedBytes, target.length - target.filled);
    const aligned = reachable - (reachable % elementSizeOf(target.type));
    const isComplete = aligned >= target.minimum;
    const end = isComplete ? aligned : reachable;
    while (target.filled < end) {
      const head = this.#queue[0];
      const count = Math.min(end - target.filled, head.length);
      new Uint8Array(target.buffer).set(head.subarray(0, count), target.offset + target.filled);
      if (count === head.length) this.#queue.shift();
      else this.#queue[0] = head.subarray(count);
      this.#queuedBytes -= count;
      target.filled += count;
    }
    return isComplete;
  }

  /** Removes the first target, whose reader is gone, and keeps its bytes for the next one. */
  #moveToQueue({ buffer, offset, filled }: Target): void {
    if (filled > 0) this.#push(copyOf(new Uint8Array(buffer, offset, filled)));
    this.#targets.shift();
  }

  #push(bytes: Uint8Array): void {
    this.#queue.push(bytes);
    this.#queuedBytes += bytes.length;
  }

  #serveRequests(): void {
    while (this.#queuedBytes > 0 && requestCount(this.stream) > 0) this.#deliverFromQueue(takeRequest(this.stream)!);
  }

  #deliverFromQueue(request: object): void {
    const bytes = this.#queue.shift()!;
    this.#queuedBytes -= bytes.length;
    this.#afterDequeue();
    deliver(request, bytes);
  }

  #afterDequeue(): void {
    if (this.#queuedBytes > 0 || !this.#isCloseRequested) return this.#pullIfNeeded();
    this.#algorithms = undefined;
    closeReadable(this.stream);
  }

  #pullIfNeeded(): void {
    const isWanted = requestCount(this.stream) > 0 || this.#queuedBytes < this.#highWaterMark;
    if (!isWanted || !this.#isStarted || !this.canEnqueue) return;
    if (this.#isPulling) {
      this.#pullsAgain = true;
      return;
    }
    this.#isPulling = true;
    const pulling = attempt(() => propagate(() => this.#algorithms?.pull(this.#controller)));
    void upon(pulling, () => this.#finishPull(), error => this.fail(error));
  }

  #finishPull(): void {
    this.#isPulling = false;
    if (!this.#pullsAgain) return;
    this.#pullsAgain = false;
    this.#pullIfNeeded();
  }

  #failWithinElement(): TypeError {
    const error = new TypeError("the stream ends within an element of the reader's view");
    this.fail(error);
    return error;
  }

  #reset(): void {
    this.#algorithms = undefined;
    this.#request = undefined;
    this.#targets = [];
    this.#queue = [];
    this.#queuedBytes = 0;
  }
}
