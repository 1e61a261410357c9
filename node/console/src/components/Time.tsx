// Times and durations, in the time zone that the user has chosen.
import type { ReactNode } from "react";
import { type ClockName, useClockText } from "../lib/clock";
import { formatDuration, formatRelative, formatTime, type TimeStyle } from "../lib/format";
import { useTimeZone } from "../lib/time";

const NO_WRAP = { whiteSpace: "nowrap" } as const;

export interface TimeProps {
  ms: number | null | undefined;
  mode?: "relative" | TimeStyle;
  /** The clock from which `ms` was read, if not the cluster's. */
  clock?: ClockName;
}

export function Time({ ms, mode = "relative", clock }: TimeProps): ReactNode {
  const [zone] = useTimeZone();
  const text = useClockText((now) => {
    if (ms == null) return "—";
    return mode === "relative" ? formatRelative(ms, now) : formatTime(ms, zone, mode);
  }, clock);
  if (ms == null) return text;
  return (
    <time dateTime={new Date(ms).toJSON()} title={formatTime(ms, zone, "precise")} style={NO_WRAP}>
      {text}
    </time>
  );
}

export interface DurationProps {
  ms?: number;
  /** The start, if `ms` is not given. Without `to`, the duration grows as time passes. */
  from?: number;
  to?: number | null;
}

export function Duration({ ms, from, to }: DurationProps): ReactNode {
  const text = useClockText((now) => {
    if (ms !== undefined) return formatDuration(ms);
    return from === undefined ? "—" : formatDuration(Math.max(0, (to ?? now) - from));
  });
  return <span style={NO_WRAP}>{text}</span>;
}
