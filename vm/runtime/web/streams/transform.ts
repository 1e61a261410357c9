// `TransformStream` and its controller.

import { desiredSize, endTransformer, enqueueOutput, errorOf, failInput, failReadable, initTransformer, inputOf, requestClose, stateOf, streamOf } from "./engine.ts";
import { blank, highWaterMarkOf, illegalConstructor, invoke, toCallback, toStrategy, toUnderlying } from "./options.ts";
import type { Callback, QueuingStrategy } from "./options.ts";
import { attempt, deferred, upon } from "./promises.ts";
import { ReadableStream } from "./readable.ts";
import { setUpSource } from "./sources.ts";
import { WritableStream, setUpSink } from "./writable.ts";

export interface Transformer<In, Out> {
  start?(controller: TransformStreamDefaultController<Out>): unknown;
  transform?(chunk: In, controller: TransformStreamDefaultController<Out>): unknown;
  flush?(controller: TransformStreamDefaultController<Out>): unknown;
  cancel?(reason: unknown): unknown;
}

function outputOf(controller: object): object {
  return streamOf(controller, "TransformStreamDefaultController")!;
}

export class TransformStreamDefaultController<Chunk = unknown> {
  constructor() {
    illegalConstructor();
  }

  get desiredSize(): number | null {
    return desiredSize(outputOf(this));
  }

  enqueue(chunk: Chunk | undefined = undefined): void {
    enqueueOutput(this, chunk);
  }

  error(reason: unknown = undefined): void {
    failReadable(outputOf(this), reason);
    failInput(this, reason);
  }

  terminate(): void {
    requestClose(outputOf(this));
    failInput(this, new TypeError("the transform stream has been terminated"));
  }
}

/** Flushes or cancels a transformer, whichever is requested first, and then ends the other side of its stream. */
class Ending {
  #controller: object;
  #writable: object;
  #transformer: unknown;
  #onFlush: Callback | undefined;
  #onCancel: Callback | undefined;
  #result: Promise<void> | undefined;

  constructor(controller: object, writable: object, transformer: unknown, onFlush: Callback | undefined, onCancel: Callback | undefined) {
    this.#controller = controller;
    this.#writable = writable;
    this.#transformer = transformer;
    this.#onFlush = onFlush;
    this.#onCancel = onCancel;
  }

  closeInput(): Promise<void> {
    const readable = outputOf(this.#controller);
    return this.#end(this.#onFlush, this.#controller, readable, () => requestClose(readable), error => failReadable(readable, error));
  }

  abortInput(reason: unknown): Promise<void> {
    const readable = outputOf(this.#controller);
    const fail = (error: unknown): void => failReadable(readable, error);
    return this.#end(this.#onCancel, reason, readable, () => fail(reason), fail);
  }

  cancelOutput(reason: unknown): Promise<void> {
    const fail = (error: unknown): void => failInput(this.#controller, error);
    return this.#end(this.#onCancel, reason, this.#writable, () => fail(reason), fail);
  }

  #end(method: Callback | undefined, argument: unknown, otherSide: object, finish: () => void, fail: (error: unknown) => void): Promise<void> {
    if (this.#result) return this.#result;
    const { promise, resolve, reject } = deferred();
    this.#result = promise;
    const isActive = endTransformer(this.#controller);
    const onFulfilled = (): void => {
      if (stateOf(otherSide) === "errored") return reject(errorOf(otherSide));
      finish();
      resolve();
    };
    const onRejected = (error: unknown): void => {
      fail(error);
      reject(error);
    };
    void upon(attempt(() => isActive && invoke(method, this.#transformer, argument)), onFulfilled, onRejected);
    return promise;
  }
}

export class TransformStream<In = unknown, Out = unknown> {
  constructor(
    transformer: Transformer<In, Out> | undefined = undefined,
    writableStrategy: QueuingStrategy<In> | undefined = undefined,
    readableStrategy: QueuingStrategy<Out> | undefined = undefined,
  ) {
    const underlying = toUnderlying(transformer, "transformer");
    const input = toStrategy(writableStrategy);
    const output = toStrategy(readableStrategy);
    const onCancel = toCallback(underlying.cancel, "cancel");
    const onFlush = toCallback(underlying.flush, "flush");
    const { readableType } = underlying;
    const onStart = toCallback(underlying.start, "start");
    const transform = toCallback(underlying.transform, "transform");
    const { writableType } = underlying;
    if (readableType !== undefined || writableType !== undefined) throw new RangeError("a transformer cannot have a `readableType` or a `writableType`");
    const outputMark = highWaterMarkOf(output, 0);
    const inputMark = highWaterMarkOf(input, 1);

    const readable = blank(ReadableStream);
    const writable = blank(WritableStream);
    const controller = blank(TransformStreamDefaultController);
    initTransformer(controller, { stream: this, readable, writable, transform, underlying });
    const ending = new Ending(controller, writable, underlying, onFlush, onCancel);
    const started = deferred<unknown>();
    const start = (): Promise<unknown> => started.promise;
    const close = (): Promise<void> => ending.closeInput();
    setUpSink(writable, { start, write: controller, close, abort: reason => ending.abortInput(reason), underlying }, inputMark, input.size);
    setUpSource(readable, { start, pull: controller, cancel: reason => ending.cancelOutput(reason), underlying }, outputMark, output.size);
    started.resolve(invoke(onStart, underlying, controller));
  }

  get readable(): ReadableStream<Out> {
    return streamOf(this, "TransformStream") as ReadableStream<Out>;
  }

  get writable(): WritableStream<In> {
    streamOf(this, "TransformStream");
    return inputOf(this) as WritableStream<In>;
  }
}
