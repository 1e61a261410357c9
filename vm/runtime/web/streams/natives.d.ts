// The state machines of streams. `vm/js/src/builtins/standard/web/streams` implements them.

type StreamClass =
  | "ReadableStream"
  | "ReadableStreamDefaultController"
  | "ReadableStreamDefaultReader"
  | "ReadableStreamBYOBReader"
  | "WritableStream"
  | "WritableStreamDefaultController"
  | "WritableStreamDefaultWriter"
  | "TransformStream"
  | "TransformStreamDefaultController";

/** Receives the answer to a read. */
interface ReadRequest<Chunk = unknown> {
  chunk(chunk: Chunk): void;
  /** A BYOB read gets its buffer back, unless the stream was cancelled. */
  close(chunk?: Chunk): void;
  error(reason: unknown): void;
}

interface StreamSettings<Hooks> {
  /** An empty object, which becomes the stream's controller. */
  controller: object;
  hooks: Hooks;
  highWaterMark: number;
  size: ((chunk: never) => number) | undefined;
  /** The function `pull` or `write`, or the controller of a transform stream. */
  algorithm: object | undefined;
  /** The receiver of that function. */
  underlying: unknown;
}

interface SourceHooks {
  cancel(reason: unknown): unknown;
}

interface ByteSourceHooks extends SourceHooks {
  /** Answers the request of a default reader with `deliver`, or adds it to the pending ones. */
  serve(request: object): void;
  /** Is called before a reader releases its lock. */
  release(): void;
}

interface SinkHooks {
  close(): unknown;
  abort(reason: unknown): unknown;
  /** Aborts the controller's signal. */
  signal(reason: unknown): void;
}

interface Natives {
  "streams.kindOf"(value: unknown): StreamClass | undefined;
  /** Throws unless the value is of that class. Returns its stream, the readable side of a transform, or `undefined` for a released lock. */
  "streams.streamOf"(value: unknown, kind: StreamClass): object | undefined;
  "streams.stateOf"(stream: object): "open" | "closed" | "erroring" | "errored";
  "streams.errorOf"(stream: object): unknown;
  /** Returns the reader or writer. */
  "streams.lockOf"(stream: object): object | undefined;
  /** Returns `undefined` once a default stream no longer needs them. */
  "streams.hooksOf"(stream: object): object | undefined;
  "streams.closedOf"(readerOrWriter: object): Promise<undefined>;
  "streams.desiredSize"(stream: object): number | null;
  /** Returns whether so many built-ins are running that further calls should continue in a new job. */
  "streams.isDeeplyNested"(): boolean;
  /** Keeps an error of the engine from counting as an uncaught bug, because a stream has taken it over. */
  "streams.noteHandled"(error: unknown): void;

  "streams.initReadable"(stream: object, settings: StreamSettings<SourceHooks>): void;
  "streams.initByteStream"(stream: object, hooks: ByteSourceHooks): void;
  /** Reports that the source has started. */
  "streams.startReadable"(stream: object): void;
  /** Returns false if the stream accepts no more chunks. */
  "streams.enqueue"(stream: object, chunk: unknown): boolean;
  /** Closes a default stream once its queue is empty. Returns false if it has already ended. */
  "streams.requestClose"(stream: object): boolean;
  /** Closes a stream at once. */
  "streams.closeReadable"(stream: object): void;
  "streams.failReadable"(stream: object, error: unknown): void;
  "streams.cancel"(stream: object, reason: unknown): Promise<undefined>;
  /** Returns whether the stream has been read or cancelled. */
  "streams.isDisturbed"(stream: object): boolean;
  "streams.disturb"(stream: object): void;

  /** Makes an object the reader of a stream. Throws if that is not possible. */
  "streams.acquireReader"(reader: object, stream: unknown, isByob: boolean): void;
  "streams.releaseReader"(reader: object): void;
  "streams.read"(reader: unknown): Promise<IteratorResult<unknown, undefined>>;
  "streams.readWith"(reader: object, request: ReadRequest<never>): void;
  "streams.addRequest"(stream: object, request: object): void;
  "streams.takeRequest"(stream: object): object | undefined;
  "streams.requestCount"(stream: object): number;
  /** Answers a request of any kind with a chunk. */
  "streams.deliver"(request: object, chunk: unknown): void;

  "streams.initWritable"(stream: object, settings: StreamSettings<SinkHooks>): void;
  /** Reports that the sink has started. */
  "streams.startWritable"(stream: object): void;
  "streams.failStart"(stream: object, error: unknown): void;
  "streams.failWritable"(stream: object, error: unknown): void;
  /** Returns whether a close is queued or in flight. */
  "streams.isClosing"(stream: object): boolean;
  "streams.closeWritable"(stream: object): Promise<undefined>;
  "streams.abort"(stream: object, reason: unknown): Promise<undefined>;

  /** Makes an object the writer of a stream. Throws if that is not possible. */
  "streams.acquireWriter"(writer: object, stream: unknown): void;
  "streams.releaseWriter"(writer: object): void;
  "streams.readyOf"(writer: object): Promise<undefined>;
  "streams.write"(writer: unknown, chunk: unknown): Promise<undefined>;

  "streams.initTransformer"(controller: object, settings: { stream: object; readable: object; writable: object; transform: unknown; underlying: unknown }): void;
  /** Returns the writable side of a transform stream. */
  "streams.inputOf"(stream: object): object;
  "streams.enqueueOutput"(controller: unknown, chunk: unknown): void;
  /** Errors the writable side, and ends a write that waits for the readable side. */
  "streams.failInput"(controller: object, error: unknown): void;
  /** Stops calling `transform`. Returns false if that has happened before. */
  "streams.endTransformer"(controller: object): boolean;

  /** Starts moving chunks, and returns the pipe. */
  "streams.startPipe"(reader: object, writer: object): object;
  /** Stops reading. Returns the promise of the last write, unless that has ended. It can be called again. */
  "streams.stopPipe"(pipe: object): Promise<unknown> | undefined;
}
