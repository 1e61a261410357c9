// A time bar that selects a clock time, for views of many instances.
import { NativeSelect, Slider, TextInput } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { clusterNow, useNow } from "../../lib/clock";
import { formatDuration, formatTime } from "../../lib/format";
import { useTimeZone } from "../../lib/time";
import classes from "./past.module.css";
import { LiveButton } from "./Scrubber";

const HOUR_MS = 3_600_000;
const RANGES = [
  { label: "Last 10 minutes", ms: HOUR_MS / 6 },
  { label: "Last hour", ms: HOUR_MS },
  { label: "Last day", ms: 24 * HOUR_MS },
  { label: "Last 7 days", ms: 7 * 24 * HOUR_MS },
  { label: "Last 30 days", ms: 30 * 24 * HOUR_MS },
];
const POSITIONS = 120;

interface Props {
  /** The time in Unix milliseconds, or `undefined` for the present. */
  value: number | undefined;
  /** Called when the user releases the slider or confirms a time. */
  onChange: (atMs: number | undefined) => void;
}

/** Selects a past time with a slider or a date field. */
export function MomentBar({ value, onChange }: Props): ReactNode {
  const now = useNow();
  const [zone] = useTimeZone();
  const [range, setRange] = useState(
    () => RANGES.find(({ ms }) => ms >= now - (value ?? now - HOUR_MS))?.ms ?? HOUR_MS,
  );
  const [dragged, setDragged] = useState<number>();
  const [typed, setTyped] = useState<string>();
  const interval = range / POSITIONS;
  const timeAt = (position: number): number | undefined =>
    position === 0 ? undefined : Math.floor((now + position * interval) / 1000) * 1000;
  const shown = dragged === undefined ? value : timeAt(dragged);
  const position = Math.max(-POSITIONS, Math.min(0, Math.round(((shown ?? now) - now) / interval)));
  const describe = (at: number): string => (at === 0 ? "Now" : `${formatDuration(-at * interval)} ago`);

  const confirmTyped = (): void => {
    if (typed === undefined) return;
    const ms = Date.parse(zone === "utc" ? `${typed}Z` : typed);
    setTyped(undefined);
    onChange(ms >= 0 && ms < clusterNow() ? ms : undefined);
  };
  return (
    <section className={classes.bar} data-past={shown !== undefined || undefined} aria-label="Time bar">
      <NativeSelect
        aria-label="Range of the time bar"
        data={RANGES.map(({ label, ms }) => ({ label, value: String(ms) }))}
        value={String(range)}
        onChange={(event) => setRange(Number(event.currentTarget.value))}
      />
      <Slider
        className={classes.track}
        color={shown === undefined ? undefined : "yellow.6"}
        min={-POSITIONS}
        max={0}
        value={position}
        onChange={setDragged}
        onChangeEnd={(end) => {
          setDragged(undefined);
          onChange(timeAt(end));
        }}
        label={null}
        thumbLabel="Time"
        thumbValueText={describe(position)}
        thumbSize={18}
      />
      <TextInput
        type="datetime-local"
        step={1}
        w={215}
        aria-label={zone === "utc" ? "Exact time (UTC)" : "Exact time"}
        value={
          typed ?? (shown === undefined ? "" : `${formatTime(shown, zone, "date")}T${formatTime(shown, zone, "time")}`)
        }
        onChange={(event) => setTyped(event.currentTarget.value)}
        onBlur={confirmTyped}
        onKeyDown={(event) => event.key === "Enter" && confirmTyped()}
      />
      <LiveButton isLive={shown === undefined} onClick={() => onChange(undefined)} />
    </section>
  );
}
