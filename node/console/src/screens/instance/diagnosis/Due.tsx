// The time until a retry or a timer is due.
import type { ReactNode } from "react";
import { useClockText } from "../../../lib/clock";
import { formatRelative, formatTime } from "../../../lib/format";
import { useTimeZone } from "../../../lib/time";

/** Unlike `Time`, it never reads as the past while the page waits for its next refresh. */
export function Due({ ms }: { ms: number }): ReactNode {
  const [zone] = useTimeZone();
  const text = useClockText((now) => (ms - now < 1000 ? "is due" : formatRelative(ms, now)));
  return <span title={formatTime(ms, zone)}>{text}</span>;
}
