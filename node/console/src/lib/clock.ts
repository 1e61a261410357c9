// The cluster's time. It differs from the browser's if the node has a test clock, or if the browser's clock is wrong.
import { useSyncExternalStore } from "react";
import { createSignal } from "./signal";

/** Converts a reading of the browser's clock. A clock is replaced only when it jumps. */
export type Clock = (browserMs: number) => number;

/** `cluster` is the time that workers see. `system` is that of the node's machine, which ignores a test clock. */
export type ClockName = "cluster" | "system" | "browser";

/** A node's time, which it read between two times of the browser. */
export interface Reading {
  ms: number;
  sentMs: number;
  receivedMs: number;
}

/** The `Date` header has whole seconds, and a server may reuse it for another second. */
const SYSTEM_TOLERANCE_MS = 2000;
const TEST_TOLERANCE_MS = 250;

const browser: Clock = (ms) => ms;
let system = browser;
let test: Clock | undefined;
const cluster = createSignal(browser);

function readClocks(): Record<ClockName, number> {
  const ms = Date.now();
  return { cluster: cluster.get()(ms), system: system(ms), browser: ms };
}

const now = createSignal(readClocks());

setInterval(() => {
  if (!document.hidden) now.set(readClocks());
}, 1000);

function publish(): void {
  cluster.set(test ?? system);
  now.set(readClocks());
}

/** Keeps a running clock if it agrees with the reading, so that a slow response does not count as a jump. */
function adjust(clock: Clock | undefined, { ms, sentMs, receivedMs }: Reading, toleranceMs: number): Clock {
  if (clock && clock(sentMs - toleranceMs) <= ms && ms <= clock(receivedMs + toleranceMs)) return clock;
  return (browserMs) => ms + browserMs - receivedMs;
}

export function setSystemClock(reading: Reading): void {
  system = adjust(system, reading, SYSTEM_TOLERANCE_MS);
  publish();
}

/** Follows a test clock, or the system clock if there is none. */
export function setTestClock(reading: (Reading & { isManual: boolean }) | undefined): void {
  if (!reading?.isManual) test = reading && adjust(test, reading, TEST_TOLERANCE_MS);
  else if (test?.(reading.receivedMs) !== reading.ms) test = () => reading.ms;
  publish();
}

/** Returns the cluster's time in Unix milliseconds. */
export function clusterNow(): number {
  return cluster.get()(Date.now());
}

/** Returns the cluster's clock, and renders again when it jumps. */
export function useClock(): Clock {
  return useSyncExternalStore(cluster.subscribe, cluster.get);
}

/** Returns the cluster's time, and renders again every second while it runs. */
export function useNow(): number {
  return useSyncExternalStore(now.subscribe, () => now.get().cluster);
}

/** Returns text that depends on the current time, and renders again only when the text changes. */
export function useClockText(format: (now: number) => string, clock: ClockName = "cluster"): string {
  return useSyncExternalStore(now.subscribe, () => format(now.get()[clock]));
}
