// The time zone setting, and one clock for all relative times.
import { useSyncExternalStore } from "react";
import type { TimeZone } from "./format";
import { createSignal } from "./signal";

const KEY = "troupe.time-zone";
const zone = createSignal<TimeZone>(localStorage.getItem(KEY) === "utc" ? "utc" : "local");
const now = createSignal(Date.now());

setInterval(() => {
  if (!document.hidden) now.set(Date.now());
}, 1000);

function setZone(value: TimeZone): void {
  localStorage.setItem(KEY, value);
  zone.set(value);
}

/** Returns whether times are shown as local or UTC, and a function that changes it. */
export function useTimeZone(): [TimeZone, (zone: TimeZone) => void] {
  return [useSyncExternalStore(zone.subscribe, zone.get), setZone];
}

/** Returns the current time in milliseconds, and renders again every second. */
export function useNow(): number {
  return useSyncExternalStore(now.subscribe, now.get);
}

/** Returns text that depends on the current time, and renders again only when the text changes. */
export function useClockText(format: (now: number) => string): string {
  return useSyncExternalStore(now.subscribe, () => format(now.get()));
}
