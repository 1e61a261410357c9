// Converts between readable streams and async iterators.

import { isObject } from "../idl.ts";
import { acquireReader, cancel, enqueue, readWith, releaseReader, requestClose } from "./engine.ts";
import { invoke, toCallback } from "./options.ts";
import type { Callback } from "./options.ts";
import { attempt, defer, deferred, rejecting, resolved, upon } from "./promises.ts";
import { setUpSource } from "./sources.ts";

type Result = IteratorResult<unknown, unknown>;
type Members = Record<string | symbol, unknown>;

const ASYNC_ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf(async function* (): AsyncGenerator<never> {}.prototype));

export class StreamIterator {
  #stream: object;
  #reader = {};
  #preventsCancel: boolean;
  #isFinished = false;
  /** The number of calls that have not ended, and the promise of the last one. Each waits for the one before it. */
  #openCalls = 0;
  #lastCall: Promise<Result> | undefined;

  constructor(stream: object, preventsCancel: boolean) {
    acquireReader(this.#reader, stream, false);
    this.#stream = stream;
    this.#preventsCancel = preventsCancel;
  }

  next(): Promise<Result> {
    return rejecting(() => this.#inOrder(() => this.#read()));
  }

  return(value: unknown): Promise<Result> {
    return rejecting(() => this.#inOrder(() => this.#close(value)));
  }

  #inOrder(call: () => Promise<Result>): Promise<Result> {
    const promise = this.#openCalls++ === 0 ? call() : upon(this.#lastCall!, call, call);
    this.#lastCall = this.#openCalls > 0 ? promise : undefined;
    return promise;
  }

  #endCall(): void {
    if (--this.#openCalls === 0) this.#lastCall = undefined;
  }

  #read(): Promise<Result> {
    if (this.#isFinished) {
      this.#endCall();
      return resolved({ value: undefined, done: true });
    }
    const { promise, resolve, reject } = deferred<Result>();
    readWith(this.#reader, {
      // As in the standard, a source gets its next pull before the consumer can cancel it.
      chunk: value =>
        defer(() => {
          this.#endCall();
          resolve({ value, done: false });
        }),
      close: () => {
        this.#finish();
        this.#endCall();
        resolve({ value: undefined, done: true });
      },
      error: reason => {
        this.#finish();
        this.#endCall();
        reject(reason);
      },
    });
    return promise;
  }

  #close(value: unknown): Promise<Result> {
    const cancelled = this.#isFinished || this.#preventsCancel ? resolved(undefined) : cancel(this.#stream, value);
    this.#finish();
    const endCall = (): void => this.#endCall();
    void upon(cancelled, endCall, endCall);
    return upon(cancelled, () => ({ value, done: true }));
  }

  #finish(): void {
    this.#isFinished = true;
    releaseReader(this.#reader);
  }
}

Object.setPrototypeOf(StreamIterator.prototype, ASYNC_ITERATOR_PROTOTYPE);
Reflect.deleteProperty(StreamIterator.prototype, "constructor");
Object.defineProperties(StreamIterator.prototype, {
  next: { enumerable: true },
  return: { enumerable: true },
  [Symbol.toStringTag]: { value: "ReadableStream AsyncIterator", configurable: true },
});

function methodOf(value: unknown, key: string | symbol): Callback | undefined {
  return toCallback((value as Members)[key] ?? undefined, String(key));
}

function requireObject(value: unknown, role: string): Members {
  if (!isObject(value)) throw new TypeError(`${role} must be an object`);
  return value as Members;
}

/** Makes an empty object a stream that reads an iterable, which may be synchronous. */
export function setUpFromIterable(stream: object, iterable: unknown): void {
  if (iterable === undefined || iterable === null) throw new TypeError("`ReadableStream.from` requires an iterable");
  const openAsync = methodOf(iterable, Symbol.asyncIterator);
  const open = openAsync ?? methodOf(iterable, Symbol.iterator);
  if (!open) throw new TypeError("`ReadableStream.from` requires an iterable");
  const iterator = requireObject(invoke(open, iterable), "an iterator");
  const next = iterator.next as Callback;

  /** Awaits the result of an asynchronous iterator, and the value of a synchronous one. */
  function awaitResult(call: () => unknown): Promise<unknown> {
    if (openAsync) return attempt(call);
    return rejecting(() => {
      const { done, value } = requireObject(call(), "the result of an iterator");
      return upon(resolved(value), settled => ({ done, value: settled }));
    });
  }

  function pull(): Promise<void> {
    return upon(awaitResult(() => Reflect.apply(next, iterator, [])), given => {
      const result = requireObject(given, "the result of an iterator");
      if (result.done) requestClose(stream);
      else enqueue(stream, result.value);
    });
  }

  function cancelSource(reason: unknown): Promise<unknown> | undefined {
    const close = methodOf(iterator, "return");
    return close && upon(awaitResult(() => invoke(close, iterator, reason)), result => void requireObject(result, "the result of an iterator"));
  }

  setUpSource(stream, { start: undefined, pull, cancel: cancelSource, underlying: undefined }, 0);
}
