// Remembers the writes that a cancellation has cut off. An SDK takes that error for a broken connection, and retries from a timer
// while the cancelled code is still running its `finally` blocks.

import type { Frame, Outgoing } from "../records.ts";
import { identify, identityOf } from "./identity.ts";
import type { Listener, Request } from "./records.ts";

/** The number of keys that a frame remembers. */
const KEYS_MAX = 256;

export function noteCancelled({ current }: Listener, request: Request): void {
  if (request.isRead) return;
  if (current?.step.scope) {
    (current.cancelled ??= []).push(request);
  } else if (request.libraryKey !== undefined) {
    const keys = (request.step.caller.frame.cancelledKeys ??= new Set());
    if (keys.size >= KEYS_MAX) keys.delete(keys.values().next().value!);
    keys.add(request.libraryKey);
  }
}

/** Returns the cancelled writes that a new request of the same try may repeat. */
export function cancelledLike({ current, outlived, outgoing }: Listener): Request[] {
  return [...(current?.cancelled ?? []), ...(outlived?.cancelled ?? [])].filter(it => it.kind === outgoing.kind && !it.listener);
}

function isRetryOf(request: Request, outgoing: Outgoing): boolean {
  const mayRetry = outgoing.libraryKey === undefined ? request.isWithdrawn === true : outgoing.libraryKey === request.libraryKey;
  return mayRetry && identityOf(request).contents === identify(outgoing).contents;
}

/** Returns whether a request retries one that must stay cancelled. */
export function isCancelled(frame: Frame, listener: Listener): boolean {
  const { current, outgoing } = listener;
  // Another try repeats the random values, and so the keys, of the cancelled one.
  if (!current?.replay && frame.cancelledKeys?.has(outgoing.libraryKey!)) return true;
  return cancelledLike(listener).some(request => isRetryOf(request, outgoing));
}
