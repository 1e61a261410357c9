// Formats numbers, sizes, durations and times for display.

export type TimeZone = "local" | "utc";
export type TimeStyle = "datetime" | "precise" | "time" | "minute" | "date";

const COUNT = new Intl.NumberFormat("en-US", { maximumFractionDigits: 1 });
const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
] as const;

/** Formats a number with thousands separators. */
export function formatCount(count: number): string {
  return COUNT.format(count);
}

/** Formats a count with its noun, as in "1,200 instances". */
export function plural(count: number, one: string, many: string = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`;
}

/** Formats a size in binary units. */
export function formatBytes(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${formatCount(bytes / 1024 ** power)} ${units[power]}`;
}

/** Formats a duration with its two largest units, as in "3 min 20 s". */
export function formatDuration(ms: number): string {
  if (ms < 0) return `-${formatDuration(-ms)}`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${formatCount(ms / 1000)} s`;
  const index = UNITS.findIndex(([, size]) => ms >= size);
  return UNITS.slice(index, index + 2)
    .map(([unit, size], position) => [Math.floor((position ? ms % (UNITS[index]?.[1] ?? 1) : ms) / size), unit])
    .filter(([count]) => count !== 0)
    .flat()
    .join(" ");
}

/** Formats a time relative to `now`, as in "5 min ago" or "in 25 s". */
export function formatRelative(ms: number, now: number): string {
  const distance = Math.abs(ms - now);
  const unit = UNITS.find(([, size]) => distance >= size);
  if (!unit) return "just now";
  const text = `${formatCount(Math.floor(distance / unit[1]))} ${unit[0]}`;
  return ms > now ? `in ${text}` : `${text} ago`;
}

/** Formats a time in ISO 8601 order. Times with a date are marked if they are in UTC. */
export function formatTime(ms: number, zone: TimeZone, style: TimeStyle = "datetime"): string {
  const shifted = new Date(zone === "utc" ? ms : ms - new Date(ms).getTimezoneOffset() * 60_000);
  if (Number.isNaN(shifted.getTime())) return String(ms);
  const [date = "", time = ""] = shifted.toISOString().split("T");
  const suffix = zone === "utc" ? " UTC" : "";
  return {
    date,
    minute: time.slice(0, 5),
    time: time.slice(0, 8),
    datetime: `${date} ${time.slice(0, 8)}${suffix}`,
    precise: `${date} ${time.slice(0, 12)}${suffix}`,
  }[style];
}

/** Splits `NAME/KEY` at the first slash; keys may contain more. `NAME` alone means `NAME/default`. */
export function splitAddress(address: string): { name: string; key: string } {
  const slash = address.indexOf("/");
  return slash < 0
    ? { name: address, key: "default" }
    : { name: address.slice(0, slash), key: address.slice(slash + 1) };
}
