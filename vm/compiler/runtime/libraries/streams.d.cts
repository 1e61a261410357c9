// The parts of web-streams-polyfill that the runtime uses.

export interface QueuingStrategy<Chunk> {
  highWaterMark?: number;
  size?(chunk: Chunk): number;
}

export class ReadableStreamDefaultController<Chunk = unknown> {
  readonly desiredSize: number | null;
  /** Only in a byte stream. */
  readonly byobRequest?: ReadableStreamBYOBRequest | null;
  enqueue(chunk: Chunk): void;
  close(): void;
  error(reason?: unknown): void;
}

export class ReadableStreamBYOBRequest {
  respond(count: number): void;
}

export class ReadableStreamDefaultReader<Chunk = unknown> {
  readonly closed: Promise<void>;
  read(): Promise<{ done: false; value: Chunk } | { done: true; value: undefined }>;
  cancel(reason?: unknown): Promise<void>;
  releaseLock(): void;
}

export interface UnderlyingSource<Chunk> {
  type?: "bytes";
  start?(controller: ReadableStreamDefaultController<Chunk>): unknown;
  pull?(controller: ReadableStreamDefaultController<Chunk>): unknown;
  cancel?(reason: unknown): unknown;
}

export class ReadableStream<Chunk = unknown> {
  static from<Chunk>(chunks: Iterable<Chunk> | AsyncIterable<Chunk>): ReadableStream<Chunk>;
  constructor(source?: UnderlyingSource<Chunk>, strategy?: QueuingStrategy<Chunk>);
  readonly locked: boolean;
  /** The library's own record of whether the stream has been read or cancelled. */
  _disturbed: boolean;
  readonly _readableStreamController: { _queue: object };
  cancel(reason?: unknown): Promise<void>;
  getReader(): ReadableStreamDefaultReader<Chunk>;
  pipeThrough<Out>(pair: { readable: ReadableStream<Out>; writable: WritableStream<Chunk> }): ReadableStream<Out>;
  pipeTo(destination: WritableStream<Chunk>, options?: object): Promise<void>;
  tee(): [ReadableStream<Chunk>, ReadableStream<Chunk>];
  [Symbol.asyncIterator](): AsyncIterableIterator<Chunk>;
}

export class WritableStreamDefaultController {
  error(reason?: unknown): void;
}

export class WritableStreamDefaultWriter<Chunk = unknown> {
  readonly closed: Promise<void>;
  readonly ready: Promise<void>;
  write(chunk: Chunk): Promise<void>;
  close(): Promise<void>;
  abort(reason?: unknown): Promise<void>;
  releaseLock(): void;
}

export interface UnderlyingSink<Chunk> {
  start?(controller: WritableStreamDefaultController): unknown;
  write?(chunk: Chunk, controller: WritableStreamDefaultController): unknown;
  close?(): unknown;
  abort?(reason: unknown): unknown;
}

export class WritableStream<Chunk = unknown> {
  constructor(sink?: UnderlyingSink<Chunk>, strategy?: QueuingStrategy<Chunk>);
  readonly locked: boolean;
  abort(reason?: unknown): Promise<void>;
  close(): Promise<void>;
  getWriter(): WritableStreamDefaultWriter<Chunk>;
}

export class TransformStreamDefaultController<Chunk = unknown> {
  enqueue(chunk: Chunk): void;
  error(reason?: unknown): void;
  terminate(): void;
}

export interface Transformer<In, Out> {
  start?(controller: TransformStreamDefaultController<Out>): unknown;
  transform?(chunk: In, controller: TransformStreamDefaultController<Out>): unknown;
  flush?(controller: TransformStreamDefaultController<Out>): unknown;
  cancel?(reason: unknown): unknown;
}

export class TransformStream<In = unknown, Out = unknown> {
  constructor(transformer?: Transformer<In, Out>, writable?: QueuingStrategy<In>, readable?: QueuingStrategy<Out>);
  readonly readable: ReadableStream<Out>;
  readonly writable: WritableStream<In>;
}

export const ByteLengthQueuingStrategy: new (options: { highWaterMark: number }) => QueuingStrategy<ArrayBufferView>;
export const CountQueuingStrategy: new (options: { highWaterMark: number }) => QueuingStrategy<unknown>;
export const ReadableByteStreamController: new () => object;
export const ReadableStreamBYOBReader: object;
