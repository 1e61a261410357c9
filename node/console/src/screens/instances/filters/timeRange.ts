// A time range in the URL: either a recent period (`last=1h`) or fixed bounds (`since_ms`, `before_ms`).
import type { Schemas } from "../../../api/client";
import { type Argument, option } from "../../../lib/command";
import { formatTime, type TimeZone } from "../../../lib/format";
import type { UrlParams } from "../../../lib/navigation";

export type TimeBounds = Pick<Schemas["InstanceFilter"], "since_ms" | "before_ms">;

export const PERIODS = [
  { value: "15m", label: "Last 15 minutes", ms: 900_000 },
  { value: "1h", label: "Last hour", ms: 3_600_000 },
  { value: "24h", label: "Last 24 hours", ms: 86_400_000 },
  { value: "7d", label: "Last 7 days", ms: 604_800_000 },
];

export const TIME_PARAMS = ["last", "since_ms", "before_ms"];

/** Parses Unix milliseconds. Returns nothing for text that is not a representable time. */
export function parseMs(text: string | undefined): number | undefined {
  return text && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** Returns the bounds that the URL selects. A recent period ends at `now`. */
export function timeBounds(params: UrlParams, now: number): TimeBounds {
  const period = PERIODS.find(({ value }) => value === params.last);
  if (period) return { since_ms: now - period.ms };
  return { since_ms: parseMs(params.since_ms), before_ms: parseMs(params.before_ms) };
}

/** Describes fixed bounds, or returns nothing if there are none. */
export function describeBounds({ since_ms, before_ms }: TimeBounds, zone: TimeZone): string | undefined {
  const since = since_ms == null ? undefined : formatTime(since_ms, zone);
  const before = before_ms == null ? undefined : formatTime(before_ms, zone);
  if (since && before) return `${since} to ${before}`;
  return since ? `since ${since}` : before && `before ${before}`;
}

/** Returns the command-line options for the bounds. */
export function boundsOptions({ since_ms, before_ms }: TimeBounds): Argument[] {
  return [
    since_ms != null && option("--since", new Date(since_ms).toISOString()),
    before_ms != null && option("--before", new Date(before_ms).toISOString()),
  ];
}
