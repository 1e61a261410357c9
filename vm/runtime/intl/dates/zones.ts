// Identifies time zones, and finds their offsets.

import tables from "../../libraries/intl-zones.cjs";

const timeZoneOffset = native("timeZoneOffset");

export interface Zone {
  /** The name that `resolvedOptions` reports. */
  name: string;
  /** The name in the time zone database, or a fixed offset in seconds. */
  rules: string | number;
}

export const UTC: Zone = { name: "UTC", rules: 0 };

/** The canonical name of each zone, by its names in lower case. */
export const ZONE_NAMES = new Map(
  native("timeZoneNames")().map(name => [name.toLowerCase(), tables.links[name] ?? name]),
);

export function findZone(text: string): Zone {
  // Only ASCII letters match regardless of case, but the Kelvin sign also has the lower case "k".
  const name = text.includes("\u212a") ? undefined : ZONE_NAMES.get(text.toLowerCase());
  if (name) return name === "UTC" ? UTC : { name, rules: name };
  // Loaded rules can have a new zone.
  if (text.includes("/") && timeZoneOffset(text, 0)) return { name: text, rules: text };
  const match = /^([+-])([01]\d|2[0-3])(?::?([0-5]\d))?$/.exec(text);
  if (!match) throw new RangeError(`Invalid time zone specified: ${text}`);
  const [, sign, hours, minutes = "00"] = match;
  const seconds = Number(hours) * 3600 + Number(minutes) * 60;
  return { name: `${seconds ? sign : "+"}${hours}:${minutes}`, rules: sign === "-" ? 0 - seconds : seconds };
}

/** Returns seconds. */
export function offsetAt({ rules }: Zone, time: number): number {
  return typeof rules === "number" ? rules : timeZoneOffset(rules, time)![0];
}

export function hasDaylightSaving({ rules }: Zone, time: number): boolean {
  return typeof rules === "string" && timeZoneOffset(rules, time)![1] > 0;
}

/** Returns whether the zone's rules for that time are newer than the locale data, whose names would then mislead. */
export function hasNewRules({ rules }: Zone, time: number): boolean {
  return typeof rules === "string" && timeZoneOffset(rules, time)![3] === true;
}
