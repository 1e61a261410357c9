// Writes the localized name of a time zone.

import tables from "../../libraries/intl-zones.cjs";
import { section, type ZoneData } from "../data.ts";
import { localDigits } from "../negotiation.ts";
import { lookUp } from "../tables.ts";
import { hasDaylightSaving, hasNewRules, offsetAt, type Zone } from "./zones.ts";

const ZONES = section("zones");
const [STANDARD, DAYLIGHT, GENERIC] = [0, 1, 2];
const QUARTER_MS = 92 * 86_400_000;

function offsetName(data: ZoneData, offset: number, isLong: boolean, numbering: string): string {
  const total = Math.abs(offset);
  const [hours, minutes, seconds] = [Math.floor(total / 3600), Math.floor(total / 60) % 60, total % 60];
  const [, before, separator, after] = /^([^H]*)H+([^m]*)mm(.*)$/.exec(data.hourFormat.split(";")[offset < 0 ? 1 : 0])!;
  let text = before + `${hours}`.padStart(isLong ? 2 : 1, "0");
  if (isLong || minutes || seconds) {
    text +=
      separator + `${minutes}`.padStart(2, "0") + (seconds ? separator + `${seconds}`.padStart(2, "0") : "") + after;
  }
  return data.gmtFormat.replace("{0}", localDigits(text, numbering));
}

/** Returns the group of zones that share a name at this time, and its daylight offset if CLDR states one. */
function metazoneAt(zone: Zone, time: number): [name: string, daylightOffset?: string] | undefined {
  if (hasNewRules(zone, time)) return undefined;
  const minutes = time / 60_000;
  for (const period of lookUp(tables.metazones, zone.name)?.split(";") ?? []) {
    const [name, from, to, daylightOffset] = period.split(",");
    if (minutes >= Number(from || 0) && (!to || minutes < Number(to))) return [name, daylightOffset];
  }
  return undefined;
}

function properName(data: ZoneData, zone: Zone, time: number, token: string): string | undefined {
  const [metazone = "", daylightOffset] = metazoneAt(zone, time) ?? [];
  const own = data.names[zone.name === "UTC" ? "Etc/UTC" : zone.name]?.split("|");
  const shared = data.names[metazone]?.split("|");
  const start = token.length < 4 ? 3 : 0;
  const nameOf = (kind: number): string | undefined => own?.[start + kind] || shared?.[start + kind];
  if (token[0] === "z") {
    const isDaylight = daylightOffset ? offsetAt(zone, time) === Number(daylightOffset) : hasDaylightSaving(zone, time);
    return nameOf(isDaylight ? DAYLIGHT : STANDARD);
  }
  if (!zone.name.includes("/") || zone.name.startsWith("Etc/")) return undefined;
  const changes = [-2, -1, 0, 1, 2].some(quarters => hasDaylightSaving(zone, time + quarters * QUARTER_MS));
  const city = zone.name.slice(zone.name.lastIndexOf("/") + 1).replaceAll("_", " ");
  return (!changes && nameOf(STANDARD)) || nameOf(GENERIC) || data.regionFormat.replace("{0}", city);
}

/** `token` is a field of a pattern, such as `zzzz`. */
export function zoneName(owner: string, numbering: string, zone: Zone, time: number, token: string): string {
  const data = ZONES.get(owner)!;
  const name = token[0] === "O" ? undefined : properName(data, zone, time, token);
  return name || offsetName(data, offsetAt(zone, time), token.length === 4, numbering);
}
