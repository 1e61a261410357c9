// Formats a time with a pattern.

import { localDigits } from "../negotiation.ts";
import type { Part } from "../parts.ts";
import { type CalendarDate, ENGLISH_CALENDARS, gregorian } from "./calendars.ts";
import { type DateLocale, DATES } from "./locales.ts";
import { FIELD_OF, type Pattern } from "./patterns.ts";
import type { DateSettings } from "./settings.ts";
import { zoneName } from "./zone-names.ts";
import { offsetAt } from "./zones.ts";

/** The type of a part, by the index of its field. */
export const PART_TYPES = [
  "era",
  "year",
  "month",
  "weekday",
  "day",
  "dayPeriod",
  "hour",
  "minute",
  "second",
  "fractionalSecond",
  "timeZoneName",
];

const TIME_MAX = 8.64e15;
/** The calendar repeats after 400 years. */
const CYCLE_MS = 146_097 * 86_400_000;

export interface LocalTime extends CalendarDate {
  time: number;
  /** Its UTC fields have the local weekday and time of day. */
  date: Date;
}

export function clipTime(value: unknown): number {
  const time = +(value as number);
  if (!(Math.abs(time) <= TIME_MAX)) throw new RangeError("Invalid time value");
  return Math.trunc(time);
}

export function localTime(settings: DateSettings, time: number): LocalTime {
  const local = time + offsetAt(settings.zone, time) * 1000;
  // An offset can lead beyond the range of `Date`.
  const cycles = Math.trunc(local / (TIME_MAX - CYCLE_MS));
  const date = new Date(local - cycles * CYCLE_MS);
  const convert = ENGLISH_CALENDARS[settings.calendar]?.convert ?? gregorian;
  const { era, year, month, day } = convert(date, date.getUTCFullYear() + cycles * 400);
  return { time, date, era, year, month, day };
}

function nameOf(data: DateLocale, letter: string, length: number, key: number | string): string {
  return data.names[letter + Math.max(3, length)][key];
}

function monthName({ calendar }: DateSettings, data: DateLocale, token: string, month: number): string {
  const own = ENGLISH_CALENDARS[calendar]?.months;
  if (!own) return nameOf(data, token[0], token.length, month);
  return token.length === 5 ? `${month + 1}` : own[month];
}

function dayPeriod(data: DateLocale, token: string, date: Date, pattern: Pattern): string {
  const hour = date.getUTCHours();
  const plain = nameOf(data, "B", token.length, hour < 12 ? "am" : "pm");
  if (token[0] === "a") return plain;
  const shows = (letter: string): boolean => pattern.some(other => other[0] === letter);
  const isPast = (shows("m") && date.getUTCMinutes() > 0) || (shows("s") && date.getUTCSeconds() > 0);
  const noon = data.hasNoon && hour === 12 && !isPast && nameOf(data, "B", token.length, "noon");
  if (noon || token[0] === "b") return noon || plain;
  const period = Object.entries(data.periods).find(([, [from, before]]) =>
    from < before ? hour >= from && hour < before : hour >= from || hour < before,
  );
  return (period && nameOf(data, "B", token.length, period[0])) ?? plain;
}

function fieldText(
  settings: DateSettings,
  data: DateLocale,
  local: LocalTime,
  token: string,
  pattern: Pattern,
): string {
  const { date } = local;
  const { length } = token;
  let number: number;
  switch (token[0]) {
    case "y":
    case "Y":
      number = length === 2 ? local.year % 100 : local.year;
      break;
    case "M":
    case "L":
      if (length > 2) return monthName(settings, data, token, local.month);
      number = local.month + 1;
      break;
    case "d":
      number = local.day;
      break;
    case "H":
      number = date.getUTCHours();
      break;
    case "h":
      number = date.getUTCHours() % 12 || 12;
      break;
    case "k":
      number = date.getUTCHours() || 24;
      break;
    case "K":
      number = date.getUTCHours() % 12;
      break;
    case "m":
      number = date.getUTCMinutes();
      break;
    case "s":
      number = date.getUTCSeconds();
      break;
    case "S":
      number = Math.floor(date.getUTCMilliseconds() / 10 ** (3 - length));
      break;
    case "G":
      return ENGLISH_CALENDARS[settings.calendar]?.eras[local.era] ?? nameOf(data, "G", length, local.era);
    case "E":
    case "e":
      return nameOf(data, "E", length, date.getUTCDay());
    case "c":
      return nameOf(data, "c", length, date.getUTCDay());
    case "a":
    case "b":
    case "B":
      return dayPeriod(data, token, date, pattern);
    default:
      return zoneName(settings.owner, settings.numbering, settings.zone, local.time, token);
  }
  return localDigits(`${number}`.padStart(length, "0"), settings.numbering);
}

/** Like V8, this replaces the narrow space before "AM", which breaks code that parses the text. */
function widened(text: string): string {
  return text.replaceAll("\u202f", " ");
}

export function dateParts(settings: DateSettings, local: LocalTime, pattern: Pattern): Part[] {
  const data = DATES.get(settings.owner)!;
  return pattern.map(token =>
    token[0] === "'"
      ? { type: "literal", value: widened(token.slice(1)) }
      : { type: PART_TYPES[FIELD_OF[token[0]]], value: widened(fieldText(settings, data, local, token, pattern)) },
  );
}

export function dateText(settings: DateSettings, time: number): string {
  const data = DATES.get(settings.owner)!;
  const local = localTime(settings, time);
  let text = "";
  for (const token of settings.pattern) {
    text += token[0] === "'" ? token.slice(1) : fieldText(settings, data, local, token, settings.pattern);
  }
  return widened(text);
}
