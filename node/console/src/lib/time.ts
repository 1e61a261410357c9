// The time zone setting.
import { useSyncExternalStore } from "react";
import type { TimeZone } from "./format";
import { createSignal } from "./signal";

const KEY = "troupe.time-zone";
const zone = createSignal<TimeZone>(localStorage.getItem(KEY) === "utc" ? "utc" : "local");

function setZone(value: TimeZone): void {
  localStorage.setItem(KEY, value);
  zone.set(value);
}

/** Returns whether times are shown as local or UTC, and a function that changes it. */
export function useTimeZone(): [TimeZone, (zone: TimeZone) => void] {
  return [useSyncExternalStore(zone.subscribe, zone.get), setZone];
}
