// Resolves the options of `Intl.DateTimeFormat` to a pattern.

import { keyword, matchLocale, nameOf, numberingOf } from "../negotiation.ts";
import { checkMatcher, choice, coerceOptions, flag, HOUR_CYCLES, type HourCycle, identifier } from "../options.ts";
import { integer, oneOf, type Options, text, unsupported } from "../options.ts";
import { canonicalLocales } from "../tags.ts";
import { ENGLISH_CALENDARS } from "./calendars.ts";
import { type DateLocale, DATES } from "./locales.ts";
import { bestPattern } from "./matching.ts";
import { combine, DAY, FIELD_OF, FRACTION, HOUR, MONTH, type Pattern, PERIOD, WEEKDAY, YEAR } from "./patterns.ts";
import { findZone, UTC, type Zone } from "./zones.ts";

export interface DateSettings {
  locale: string;
  owner: string;
  calendar: string;
  numbering: string;
  zone: Zone;
  /** Only if hours were requested. */
  hourCycle?: HourCycle;
  dateStyle?: string;
  timeStyle?: string;
  pattern: Pattern;
}

/** Which fields a method needs one of, and which it shows by default. */
export type Fields = "date" | "time" | "both";

/** The token for each value of each option, in the order in which options are read. */
export const COMPONENTS: [string, Record<string, string>][] = [
  ["weekday", { narrow: "EEEEE", short: "E", long: "EEEE" }],
  ["era", { narrow: "GGGGG", short: "G", long: "GGGG" }],
  ["year", { "2-digit": "yy", numeric: "y" }],
  ["month", { "2-digit": "MM", numeric: "M", narrow: "MMMMM", short: "MMM", long: "MMMM" }],
  ["day", { "2-digit": "dd", numeric: "d" }],
  ["dayPeriod", { narrow: "BBBBB", short: "B", long: "BBBB" }],
  ["hour", { "2-digit": "hh", numeric: "h" }],
  ["minute", { "2-digit": "mm", numeric: "m" }],
  ["second", { "2-digit": "ss", numeric: "s" }],
  ["fractionalSecondDigits", { 1: "S", 2: "SS", 3: "SSS" }],
  [
    "timeZoneName",
    { short: "z", long: "zzzz", shortOffset: "O", longOffset: "OOOO", shortGeneric: "v", longGeneric: "vvvv" },
  ],
];

const STYLES = ["full", "long", "medium", "short"];
const FORMAT_MATCHERS = ["basic", "best fit"];
const HOUR_LETTERS = { h11: "K", h12: "h", h23: "H", h24: "k" };
const DATE_FIELDS = (1 << YEAR) | (1 << MONTH) | (1 << WEEKDAY) | (1 << DAY);
const TIME_FIELDS = (2 << FRACTION) - (1 << PERIOD);
const REQUIRED = { date: DATE_FIELDS, time: TIME_FIELDS, both: DATE_FIELDS | TIME_FIELDS };
const DEFAULTS = { date: ["y", "M", "d"], time: ["h", "m", "s"], both: ["y", "M", "d", "h", "m", "s"] };

const CALENDARS = ["gregory", "iso8601"];
const OTHER_CALENDARS =
  /^(buddhist|chinese|coptic|dangi|ethio(aa|pic)|hebrew|indian|islamic(-.+)?|japanese|persian|roc)$/;

const isCalendar = (name: string): boolean => CALENDARS.includes(name) || OTHER_CALENDARS.test(name);
const isHourCycle = (name: string): boolean => Object.hasOwn(HOUR_LETTERS, name);
const isHour = (token: string): boolean => FIELD_OF[token[0]] === HOUR;

export function withHourCycle(pattern: Pattern, cycle: HourCycle | undefined): Pattern {
  return cycle ? pattern.map(token => (isHour(token) ? HOUR_LETTERS[cycle].repeat(token.length) : token)) : pattern;
}

export function patternFor({ owner, numbering, hourCycle }: DateSettings, fields: Pattern, keepsHour = false): Pattern {
  const data = DATES.get(owner)!;
  const decimal = data.decimals[numbering] ?? (numbering.startsWith("arab") ? "٫" : data.decimals.latn!);
  return withHourCycle(bestPattern(data, withHourCycle(fields, hourCycle), decimal, keepsHour), hourCycle);
}

function readComponents(options: Options): string[] {
  const fields: string[] = [];
  for (const component of COMPONENTS) {
    const name = component[0];
    const value = options[name];
    if (value === undefined) continue;
    const tokens = component[1];
    const key = name === "fractionalSecondDigits" ? integer(value, name, 1, 3)! : `${value}`;
    fields.push(tokens[Object.hasOwn(tokens, key) ? key : oneOf(key, name, Object.keys(tokens))]);
  }
  return fields;
}

function stylePattern(data: DateLocale, settings: DateSettings): Pattern {
  const { dateStyle, timeStyle, hourCycle } = settings;
  const style = STYLES.indexOf(dateStyle!);
  if (!timeStyle) return data.dateStyles[style];
  const time = data.timeStyles[STYLES.indexOf(timeStyle)];
  const pattern = dateStyle ? combine(data.joiners[style], time, data.dateStyles[style]) : time;
  if (time.find(isHour)![0] === HOUR_LETTERS[hourCycle!]) return pattern;
  return patternFor(
    settings,
    pattern.filter(token => FIELD_OF[token[0]] !== PERIOD),
  );
}

/** Only Japan counts twelve hours from zero. */
function cycleFor(hour12: boolean, locale: string): HourCycle {
  if (!hour12) return "h23";
  return locale.endsWith("-JP") ? "h11" : "h12";
}

export function dateSettings(locales: unknown, input: unknown, required: Fields, defaults: Fields): DateSettings {
  const requested = canonicalLocales(locales);
  const options = coerceOptions(input);
  checkMatcher(options);
  const calendarOption = identifier(options, "calendar");
  const numberingOption = identifier(options, "numberingSystem");
  const hour12 = flag(options, "hour12");
  const cycleOption = choice(options, "hourCycle", HOUR_CYCLES);
  const match = matchLocale(requested, DATES);
  const data = DATES.get(match.owner)!;
  const calendar = keyword(match, "ca", calendarOption, isCalendar) ?? data.calendar;
  const needsEra = !CALENDARS.includes(calendar);
  if (needsEra && !(ENGLISH_CALENDARS[calendar] && match.owner === "en")) {
    throw unsupported(
      `the calendar "${calendar}" in the locale "${match.base}"`,
      'set the option calendar to "gregory", or move this code into a service',
    );
  }
  const cycle =
    hour12 === undefined
      ? ((keyword(match, "hc", cycleOption, isHourCycle) as HourCycle | undefined) ?? data.hourCycle)
      : cycleFor(hour12, match.base);
  const numbering = numberingOf(match, numberingOption) ?? data.numbering;
  const zoneOption = text(options, "timeZone");
  const zone = zoneOption === undefined ? UTC : findZone(zoneOption);
  const fields = readComponents(options);
  choice(options, "formatMatcher", FORMAT_MATCHERS);
  const dateStyle = choice(options, "dateStyle", STYLES);
  const timeStyle = choice(options, "timeStyle", STYLES);
  const settings: DateSettings = {
    locale: nameOf(match),
    owner: match.owner,
    calendar,
    numbering,
    zone,
    hourCycle: cycle,
    dateStyle,
    timeStyle,
    pattern: fields,
  };
  if (dateStyle || timeStyle) {
    if (fields.length > 0)
      throw new TypeError("dateStyle and timeStyle cannot be combined with options for single fields");
    if (required === "date" && timeStyle) throw new TypeError("Invalid option : timeStyle");
    if (required === "time" && dateStyle) throw new TypeError("Invalid option : dateStyle");
    if (!timeStyle) settings.hourCycle = undefined;
    settings.pattern = stylePattern(data, settings);
    if (needsEra) settings.pattern = settings.pattern.flatMap(token => (token[0] === "y" ? ["y", "' ", "G"] : token));
  } else {
    if (!fields.some(token => REQUIRED[required] & (1 << FIELD_OF[token[0]]))) fields.push(...DEFAULTS[defaults]);
    if (needsEra && fields.some(token => token[0] === "y")) fields.unshift("G");
    if (!fields.some(isHour)) settings.hourCycle = undefined;
    settings.pattern = patternFor(settings, fields);
  }
  return settings;
}
