// `ReadableStream`.

import { toChoice, toOptions } from "../idl.ts";
import type { ReadableByteStreamController } from "./byte-controller.ts";
import { ByteSource } from "./byte-source.ts";
import { cancel, hooksOf, kindOf, lockOf, streamOf } from "./engine.ts";
import { StreamIterator, setUpFromIterable } from "./iteration.ts";
import { blank, highWaterMarkOf, invoke, toCallback, toCount, toStrategy, toUnderlying } from "./options.ts";
import type { QueuingStrategy, Underlying } from "./options.ts";
import { pipe, toPipeOptions } from "./pipe.ts";
import type { PipeOptions } from "./pipe.ts";
import { ignore, rejecting, upon } from "./promises.ts";
import { ReadableStreamBYOBReader, ReadableStreamDefaultReader } from "./readers.ts";
import { setUpSource } from "./sources.ts";
import type { ReadableStreamDefaultController } from "./sources.ts";
import { ByteTee, teeChunks } from "./tee.ts";
import type { WritableStream } from "./writable.ts";

/** The controller that a source gets. Only that of a byte stream has `byobRequest`. */
export type SourceController<Chunk> = ReadableStreamDefaultController<Chunk> & Partial<Pick<ReadableByteStreamController, "byobRequest">>;

export interface UnderlyingSource<Chunk> {
  type?: "bytes";
  autoAllocateChunkSize?: number;
  start?(controller: SourceController<Chunk>): unknown;
  pull?(controller: SourceController<Chunk>): unknown;
  cancel?(reason: unknown): unknown;
}

const STREAM = "ReadableStream";

function setUp(stream: object, source: Underlying, strategy: QueuingStrategy): void {
  const givenSize = source.autoAllocateChunkSize;
  const chunkSize = givenSize === undefined ? undefined : toCount(givenSize, "autoAllocateChunkSize");
  const onCancel = toCallback(source.cancel, "cancel");
  const onPull = toCallback(source.pull, "pull");
  const onStart = toCallback(source.start, "start");
  const { type } = source;
  const start = onStart && ((controller: object): unknown => invoke(onStart, source, controller));
  const cancelSource = (reason: unknown): unknown => invoke(onCancel, source, reason);
  if (type === undefined) {
    return setUpSource(stream, { start, pull: onPull, cancel: cancelSource, underlying: source }, highWaterMarkOf(strategy, 1), strategy.size);
  }
  toChoice(type, ["bytes"], "type");
  if (strategy.size) throw new RangeError("the strategy of a byte stream cannot have a function `size`");
  const highWaterMark = highWaterMarkOf(strategy, 0);
  if (chunkSize === 0) throw new TypeError("`autoAllocateChunkSize` must be greater than 0");
  const pull = (controller: object): unknown => invoke(onPull, source, controller);
  void new ByteSource(stream, { start, pull, cancel: cancelSource }, highWaterMark, chunkSize);
}

function requireUnlocked(stream: object): object {
  if (lockOf(stream)) throw new TypeError("the stream is locked");
  return stream;
}

function requireKind<Stream>(value: Stream | undefined, kind: StreamClass, role: string): Stream {
  if (kindOf(value) !== kind) throw new TypeError(`${role} must be a ${kind}`);
  return value!;
}

export function isByteStream(stream: object): boolean {
  return hooksOf(stream) instanceof ByteSource;
}

export class ReadableStream<Chunk = unknown> {
  declare [Symbol.asyncIterator]: () => AsyncIterableIterator<Chunk>;

  constructor(source: UnderlyingSource<Chunk> | undefined = undefined, strategy: QueuingStrategy<Chunk> | undefined = undefined) {
    setUp(this, toUnderlying(source, "source"), toStrategy(strategy));
  }

  static from<Chunk>(iterable: Iterable<Chunk> | AsyncIterable<Chunk>): ReadableStream<Chunk> {
    const stream = blank(ReadableStream);
    setUpFromIterable(stream, iterable);
    return stream;
  }

  get locked(): boolean {
    return lockOf(streamOf(this, STREAM)!) !== undefined;
  }

  cancel(reason: unknown = undefined): Promise<undefined> {
    return rejecting(() => cancel(requireUnlocked(streamOf(this, STREAM)!), reason));
  }

  getReader(): ReadableStreamDefaultReader<Chunk>;
  getReader(options: { mode: "byob" }): ReadableStreamBYOBReader;
  getReader(options: { mode?: "byob" } | undefined = undefined): object {
    streamOf(this, STREAM);
    const { mode } = toOptions(options);
    if (mode === undefined) return new ReadableStreamDefaultReader(this);
    toChoice(mode, ["byob"], "mode");
    return new ReadableStreamBYOBReader(this);
  }

  pipeThrough<Out>(pair: { readable: ReadableStream<Out>; writable: WritableStream<Chunk> }, options: PipeOptions | undefined = undefined): ReadableStream<Out> {
    streamOf(this, STREAM);
    const sides = toOptions(pair);
    const readable = requireKind(sides.readable, STREAM, "`readable`");
    const writable = requireKind(sides.writable, "WritableStream", "`writable`");
    const settings = toPipeOptions(options);
    void upon(pipe(requireUnlocked(this), requireUnlocked(writable), settings), undefined, ignore);
    return readable;
  }

  pipeTo(destination: WritableStream<Chunk>, options: PipeOptions | undefined = undefined): Promise<void> {
    return rejecting(() => {
      streamOf(this, STREAM);
      requireKind(destination, "WritableStream", "the destination");
      const settings = toPipeOptions(options);
      return pipe(requireUnlocked(this), requireUnlocked(destination), settings);
    });
  }

  tee(): [ReadableStream<Chunk>, ReadableStream<Chunk>] {
    const hooks = hooksOf(streamOf(this, STREAM)!);
    const first = blank(ReadableStream);
    const second = blank(ReadableStream);
    if (hooks instanceof ByteSource) void new ByteTee(hooks, [first, second]);
    else teeChunks(this, [first, second]);
    return [first, second];
  }

  values(options: { preventCancel?: boolean } | undefined = undefined): AsyncIterator<Chunk> {
    streamOf(this, STREAM);
    return new StreamIterator(this, Boolean(toOptions(options).preventCancel)) as AsyncIterator<Chunk>;
  }
}

Object.defineProperty(ReadableStream.prototype, Symbol.asyncIterator, { value: ReadableStream.prototype.values, writable: true, configurable: true });
