// Promise operations that keep working if a script replaces `Promise` or its methods.

import { isDeeplyNested, noteHandled } from "./engine.ts";

const OriginalPromise = Promise;
const { withResolvers } = Promise;
const { then } = Promise.prototype;

export const { apply } = Reflect;
export const defer = queueMicrotask;

declare function queueMicrotask(callback: () => void): void;

export function ignore(): void {}

export function deferred<Value = void>(): PromiseWithResolvers<Value> {
  return apply(withResolvers, OriginalPromise, []) as PromiseWithResolvers<Value>;
}

export function resolved<Value>(value: Value | PromiseLike<Value>): Promise<Value> {
  const { promise, resolve } = deferred<Value>();
  resolve(value);
  return promise;
}

export function rejected(reason: unknown): Promise<never> {
  const { promise, reject } = deferred<never>();
  reject(reason);
  return promise;
}

export function upon<Value, Result>(
  promise: Promise<Value>,
  onFulfilled: ((value: Value) => Result | Promise<Result>) | undefined,
  onRejected?: (reason: unknown) => Result | Promise<Result>,
): Promise<Result> {
  const handle = onRejected && ((reason: unknown): unknown => {
    noteHandled(reason);
    return onRejected(reason);
  });
  return apply(then, promise, [onFulfilled, handle]) as Promise<Result>;
}

/** Calls a function of the script, and returns the promise of its result. */
export function attempt(run: () => unknown): Promise<unknown> {
  try {
    return resolved(run());
  } catch (error) {
    return rejected(error);
  }
}

/** Runs the body of a method that returns a promise, and therefore must not throw. */
export function rejecting<Value>(body: () => Promise<Value>): Promise<Value> {
  try {
    return body();
  } catch (error) {
    return rejected(error);
  }
}

/** Calls a function that passes an event to another stream. In a long chain of streams, it does so in a new job. */
export function propagate(run: () => unknown): unknown {
  return isDeeplyNested() ? upon(resolved(undefined), run) : run();
}
