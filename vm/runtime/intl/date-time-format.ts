// @triggers DateTimeFormat

import { clipTime, dateParts, dateText, localTime } from "./dates/format.ts";
import { DATES } from "./dates/locales.ts";
import { FIELD_OF, FRACTION, isLiteral, isNumeric, type Pattern, PERIOD, ZONE } from "./dates/patterns.ts";
import { rangeParts } from "./dates/ranges.ts";
import { COMPONENTS, type DateSettings, dateSettings } from "./dates/settings.ts";
import { defineCallableClass } from "./intl.ts";
import { supportedLocales } from "./negotiation.ts";
import { withoutUndefined } from "./options.ts";
import { type Part, textOf, withSource } from "./parts.ts";

const timeOf = (date: unknown): number => (date === undefined ? Date.now() : clipTime(date));
const bind = (settings: DateSettings) => (date: unknown) => dateText(settings, timeOf(date));
const partsAt = (settings: DateSettings, time: number): Part[] =>
  dateParts(settings, localTime(settings, time), settings.pattern);

function ends(start: unknown, end: unknown): [number, number] {
  if (start === undefined || end === undefined) throw new TypeError("A range needs a start and an end");
  const [from, to] = [+(start as number), +(end as number)];
  return [clipTime(from), clipTime(to)];
}

/** Returns the value of the option that a field of a pattern corresponds to. */
function optionOf(token: string, values: Record<string, string>): string | number | undefined {
  const field = FIELD_OF[token[0]];
  if (field === FRACTION) return token.length;
  if (field === ZONE) return Object.keys(values).find(value => values[value] === token);
  if (field === PERIOD && token[0] === "a") return undefined;
  if (isNumeric(token)) return token.length === 2 ? "2-digit" : "numeric";
  return token.length < 4 ? "short" : token.length === 4 ? "long" : "narrow";
}

const COMPONENT_FIELDS = COMPONENTS.map(([, values]) => FIELD_OF[Object.values(values)[0][0]]);

function componentsOf(pattern: Pattern): object {
  const tokens = new Map(pattern.filter(token => !isLiteral(token)).map(token => [FIELD_OF[token[0]], token]));
  return Object.fromEntries(
    COMPONENTS.map(([name, values], index) => {
      const token = tokens.get(COMPONENT_FIELDS[index]);
      return [name, token && optionOf(token, values)];
    }),
  );
}

class DateTimeFormat {
  #settings: DateSettings;
  #format?: (date: unknown) => string;

  constructor(locales?: unknown, options?: unknown) {
    this.#settings = dateSettings(locales, options, "both", "date");
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, DATES);
  }

  get format(): (date: unknown) => string {
    return (this.#format ??= bind(this.#settings));
  }

  formatToParts(date: unknown): Part[] {
    return partsAt(this.#settings, timeOf(date));
  }

  formatRange(start: unknown, end: unknown): string {
    const settings = this.#settings;
    const [from, to] = ends(start, end);
    const parts = rangeParts(settings, from, to);
    return parts ? textOf(parts) : dateText(settings, from);
  }

  formatRangeToParts(start: unknown, end: unknown): Part[] {
    const settings = this.#settings;
    const [from, to] = ends(start, end);
    return rangeParts(settings, from, to) ?? withSource(partsAt(settings, from), "shared");
  }

  resolvedOptions(): object {
    const { locale, calendar, numbering, zone, hourCycle, dateStyle, timeStyle, pattern } = this.#settings;
    return withoutUndefined({
      locale,
      calendar,
      numberingSystem: numbering,
      timeZone: zone.name,
      hourCycle,
      hour12: hourCycle && (hourCycle === "h11" || hourCycle === "h12"),
      ...(dateStyle || timeStyle ? { dateStyle, timeStyle } : componentsOf(pattern)),
    });
  }
}

defineCallableClass("DateTimeFormat", DateTimeFormat);
