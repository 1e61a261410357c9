// Ends a pipe: propagates a close, an error or an abort to the other stream. The engine moves the chunks.

import type { AbortSignal } from "../abort.ts";
import { isObject, toOptions } from "../idl.ts";
import {
  abort,
  acquireReader,
  acquireWriter,
  cancel,
  closeWritable,
  closedOf,
  disturb,
  errorOf,
  isClosing,
  releaseReader,
  releaseWriter,
  startPipe,
  stateOf,
  stopPipe,
} from "./engine.ts";
import { deferred, ignore, rejected, resolved, upon } from "./promises.ts";

export interface PipeOptions {
  preventAbort?: boolean;
  preventCancel?: boolean;
  preventClose?: boolean;
  signal?: AbortSignal;
}

/** The error with which a pipe ends. It is wrapped, because it may be `undefined`. */
type Failure = { error: unknown } | undefined;
type Action = (() => Promise<unknown>) | undefined;

/** Accepts the signals of packages that bring their own `AbortController`. */
function isSignal(value: unknown): boolean {
  try {
    return isObject(value) && typeof (value as AbortSignal).aborted === "boolean";
  } catch {
    return false;
  }
}

export function toPipeOptions(value: PipeOptions | null | undefined): PipeOptions {
  const { preventAbort, preventCancel, preventClose, signal } = toOptions(value);
  if (signal !== undefined && !isSignal(signal)) throw new TypeError("`signal` must be an AbortSignal");
  return { preventAbort, preventCancel, preventClose, signal };
}

function both(first: Promise<unknown>, second: Promise<unknown>): Promise<unknown> {
  const { promise, resolve, reject } = deferred<unknown>();
  void upon(first, () => void upon(second, resolve, ignore), reject);
  void upon(second, undefined, reject);
  return promise;
}

class Pipe {
  readonly result = deferred();
  #source: object;
  #destination: object;
  #options: PipeOptions;
  #reader = {};
  #writer = {};
  #pump: object;
  #isShuttingDown = false;
  #onAbort = (): void => this.#abort();

  constructor(source: object, destination: object, options: PipeOptions) {
    this.#source = source;
    this.#destination = destination;
    this.#options = options;
    acquireReader(this.#reader, source, false);
    acquireWriter(this.#writer, destination);
    disturb(source);
    this.#pump = startPipe(this.#reader, this.#writer);
    if (options.signal?.aborted) this.#abort();
    else this.#watch();
  }

  #watch(): void {
    const source = this.#source;
    const destination = this.#destination;
    this.#options.signal?.addEventListener("abort", this.#onAbort);
    void upon(closedOf(this.#reader), () => this.#closeDestination(), error => this.#abortDestination(error));
    void upon(closedOf(this.#writer), undefined, error => this.#cancelSource(error));
    // If several of these hold, the standard prescribes this order.
    if (stateOf(source) === "errored") this.#abortDestination(errorOf(source));
    else if (stateOf(destination) === "errored") this.#cancelSource(errorOf(destination));
    else if (stateOf(source) === "closed") this.#closeDestination();
    else if (isClosing(destination) || stateOf(destination) === "closed") this.#cancelSource(new TypeError("the destination of the pipe is closed"));
  }

  #abort(): void {
    const { preventAbort, preventCancel, signal } = this.#options;
    const error = signal!.reason;
    const endBoth = (): Promise<unknown> => {
      const aborted = !preventAbort && stateOf(this.#destination) === "open" ? abort(this.#destination, error) : resolved(undefined);
      const cancelled = !preventCancel && stateOf(this.#source) === "open" ? cancel(this.#source, error) : resolved(undefined);
      return both(aborted, cancelled);
    };
    this.#shutDown(endBoth, { error });
  }

  #abortDestination(error: unknown): void {
    this.#shutDown(this.#options.preventAbort ? undefined : () => abort(this.#destination, error), { error });
  }

  #cancelSource(error: unknown): void {
    this.#shutDown(this.#options.preventCancel ? undefined : () => cancel(this.#source, error), { error });
  }

  #closeDestination(): void {
    const destination = this.#destination;
    const close = (): Promise<unknown> => {
      if (isClosing(destination) || stateOf(destination) === "closed") return resolved(undefined);
      return stateOf(destination) === "errored" ? rejected(errorOf(destination)) : closeWritable(destination);
    };
    this.#shutDown(this.#options.preventClose ? undefined : close, undefined);
  }

  /** Waits until the chunks that have been read are written, performs the action, and releases both streams. */
  #shutDown(action: Action, failure: Failure): void {
    if (this.#isShuttingDown) return;
    this.#isShuttingDown = true;
    const conclude = (): void => {
      if (action) void upon(action(), () => this.#finish(failure), error => this.#finish({ error }));
      else this.#finish(failure);
    };
    // A read that was pending can add another write meanwhile.
    const afterWrites = (): void => {
      const lastWrite = stopPipe(this.#pump);
      if (lastWrite) void upon(lastWrite, afterWrites, afterWrites);
      else conclude();
    };
    const isWritable = stateOf(this.#destination) === "open" && !isClosing(this.#destination);
    const written = upon(stopPipe(this.#pump) ?? resolved(undefined), ignore, ignore);
    if (isWritable) void upon(written, afterWrites);
    else conclude();
  }

  #finish(failure: Failure): void {
    releaseWriter(this.#writer);
    releaseReader(this.#reader);
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    if (failure) this.result.reject(failure.error);
    else this.result.resolve();
  }
}

/** Pipes one unlocked stream to another. */
export function pipe(source: object, destination: object, options: PipeOptions): Promise<void> {
  return new Pipe(source, destination, options).result.promise;
}
