// The context of a handler, and the accessor that finds it.

import { AsyncLocalStorage } from "node:async_hooks";
import { TroupeError } from "../errors.js";
import type { Deferred } from "../types.js";

/** Describes and controls the request that a handler serves. */
export interface Context {
  /** The idempotency key of the step. A retry has the same key; store it together with the handler's effect. */
  readonly key: string;
  /** The attempt, from 1. */
  readonly attempt: number;
  /** When the caller stops waiting. */
  readonly deadline: Date;
  /** Aborts when the caller no longer waits, or when the grace period of a shutdown has passed. */
  readonly signal: AbortSignal;
  /** Reports the latest state to the call's `progress` callback. A report can replace one that is not yet delivered. */
  progress(value: unknown): void;
  /** Streams a chunk to the call's `progress` callback, in order and without loss. Waits while the buffer is full. */
  emit(chunk: unknown): Promise<void>;
  /**
   * Leaves the call open when the handler returns, and returns the address for `client.answer`. The request is retried
   * if no answer has come after `forMs`, which defaults to the time until the deadline.
   */
  defer<Reply = any>(options?: { forMs?: number }): Deferred<Reply>;
}

/** The property of a context that is true once its handler has returned. */
export const RETURNED: unique symbol = Symbol.for("@troupe/sdk/returned");
/** The name of the service that has received the request. */
export const SERVICE: unique symbol = Symbol.for("@troupe/sdk/service");

/** The key of the largest size of an answer, in the context of a real request. */
export const MAX_BYTES: unique symbol = Symbol.for("@troupe/sdk/max-bytes");

const STORAGE: unique symbol = Symbol.for("@troupe/sdk/context");
type Storage = AsyncLocalStorage<Context & { [RETURNED]?: boolean }>;

/** Shared by all copies of the package, so that a library with its own copy finds the context too. */
export const running: Storage = ((globalThis as { [STORAGE]?: Storage })[STORAGE] ??= new AsyncLocalStorage());

/** Returns the context of the running handler. Works in all code that the handler calls or awaits. */
export function context(): Context {
  const current = running.getStore();
  // A connection or timer that outlives its handler must not lend that handler's key to another request.
  if (current && !current[RETURNED]) return current;
  const place = current ? "after its handler returned" : "outside a service handler";
  const hint = "call it at the start of the handler, and pass the result to callbacks, threads and child processes";
  throw new TroupeError("E-setting", `\`context()\` was called ${place}`, { hint });
}
