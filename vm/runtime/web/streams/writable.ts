// `WritableStream`, with its writer and its controller.

import { AbortController } from "../events.ts";
import type { AbortSignal } from "../events.ts";
import { INTERNAL } from "../idl.ts";
import {
  abort,
  acquireWriter,
  closeWritable,
  closedOf,
  desiredSize,
  failStart,
  failWritable,
  initWritable,
  lockOf,
  readyOf,
  releaseWriter,
  startWritable,
  streamOf,
  write,
} from "./engine.ts";
import { highWaterMarkOf, illegalConstructor, invoke, toCallback, toStrategy, toUnderlying } from "./options.ts";
import type { QueuingStrategy } from "./options.ts";
import { rejecting, resolved, upon } from "./promises.ts";

export interface UnderlyingSink<Chunk> {
  start?(controller: WritableStreamDefaultController): unknown;
  write?(chunk: Chunk, controller: WritableStreamDefaultController): unknown;
  close?(): unknown;
  abort?(reason: unknown): unknown;
}

export interface Sink {
  start(controller: WritableStreamDefaultController): unknown;
  /** A function, or the controller of a transform stream. */
  write: object | undefined;
  close(): unknown;
  abort(reason: unknown): unknown;
  /** The receiver of `write`. */
  underlying: unknown;
}

const STREAM = "WritableStream";
const WRITER = "WritableStreamDefaultWriter";

export class WritableStreamDefaultController {
  #aborter: () => AbortController;

  constructor(token: unknown = undefined, aborter?: () => AbortController) {
    if (token !== INTERNAL) illegalConstructor();
    this.#aborter = aborter!;
  }

  get signal(): AbortSignal {
    return this.#aborter().signal;
  }

  error(reason: unknown = undefined): void {
    failWritable(streamOf(this, "WritableStreamDefaultController")!, reason);
  }
}

export function setUpSink(stream: object, sink: Sink, highWaterMark: number, size: QueuingStrategy["size"]): void {
  // Few sinks use the signal.
  let aborter: AbortController | undefined;
  const getAborter = (): AbortController => (aborter ??= new AbortController());
  const controller = new WritableStreamDefaultController(INTERNAL, getAborter);
  const hooks: SinkHooks = { close: sink.close, abort: sink.abort, signal: reason => getAborter().abort(reason) };
  initWritable(stream, { controller, hooks, highWaterMark, size, algorithm: sink.write, underlying: sink.underlying });
  void upon(resolved(sink.start(controller)), () => startWritable(stream), error => failStart(stream, error));
}

function unlocked(value: unknown): object {
  const stream = streamOf(value, STREAM)!;
  if (lockOf(stream)) throw new TypeError("the stream is locked");
  return stream;
}

export class WritableStream<Chunk = unknown> {
  constructor(given: UnderlyingSink<Chunk> | undefined = undefined, givenStrategy: QueuingStrategy<Chunk> | undefined = undefined) {
    const underlying = toUnderlying(given, "sink");
    const strategy = toStrategy(givenStrategy);
    const onAbort = toCallback(underlying.abort, "abort");
    const onClose = toCallback(underlying.close, "close");
    const onStart = toCallback(underlying.start, "start");
    const { type } = underlying;
    const sink: Sink = {
      start: controller => invoke(onStart, underlying, controller),
      write: toCallback(underlying.write, "write"),
      close: () => invoke(onClose, underlying),
      abort: reason => invoke(onAbort, underlying, reason),
      underlying,
    };
    if (type !== undefined) throw new RangeError("a sink cannot have a `type`");
    setUpSink(this, sink, highWaterMarkOf(strategy, 1), strategy.size);
  }

  get locked(): boolean {
    return lockOf(streamOf(this, STREAM)!) !== undefined;
  }

  abort(reason: unknown = undefined): Promise<undefined> {
    return rejecting(() => abort(unlocked(this), reason));
  }

  close(): Promise<undefined> {
    return rejecting(() => closeWritable(unlocked(this)));
  }

  getWriter(): WritableStreamDefaultWriter<Chunk> {
    return new WritableStreamDefaultWriter(this);
  }
}

function lockedStream(writer: object): object {
  const stream = streamOf(writer, WRITER);
  if (!stream) throw new TypeError("the writer has released its lock on the stream");
  return stream;
}

export class WritableStreamDefaultWriter<Chunk = unknown> {
  constructor(stream: object) {
    acquireWriter(this, stream);
  }

  get closed(): Promise<undefined> {
    return rejecting(() => {
      streamOf(this, WRITER);
      return closedOf(this);
    });
  }

  get desiredSize(): number | null {
    return desiredSize(lockedStream(this));
  }

  get ready(): Promise<undefined> {
    return rejecting(() => {
      streamOf(this, WRITER);
      return readyOf(this);
    });
  }

  abort(reason: unknown = undefined): Promise<undefined> {
    return rejecting(() => abort(lockedStream(this), reason));
  }

  close(): Promise<undefined> {
    return rejecting(() => closeWritable(lockedStream(this)));
  }

  releaseLock(): void {
    if (streamOf(this, WRITER)) releaseWriter(this);
  }

  write(chunk: Chunk | undefined = undefined): Promise<undefined> {
    return write(this, chunk);
  }
}
