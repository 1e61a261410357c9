// Real timers and a monotonic clock. Tests of applications replace the global ones, which must not stop the SDK.

import { performance } from "node:perf_hooks";
import timers from "node:timers";
import promises from "node:timers/promises";

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers;
export const now: () => number = performance.now.bind(performance);

const delay = promises.setTimeout;
const wallNow = Date.now;

/** Returns a function that measures the milliseconds since this call, including those in which the machine has slept. */
export function stopwatch(): () => number {
  const wallMs = wallNow();
  const monotonicMs = now();
  return () => Math.max(wallNow() - wallMs, now() - monotonicMs);
}

/** Resolves after a delay, or as soon as the signal aborts. */
export function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return delay(ms, undefined, { signal }).catch(() => {});
}
