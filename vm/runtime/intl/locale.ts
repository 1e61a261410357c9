// @triggers .Locale

import regions from "../libraries/intl-regions.cjs";
import { collationsOf } from "./collation.ts";
import { defineClass } from "./intl.ts";
import { maximize, minimize } from "./likely-subtags.ts";
import { choice, coerceOptions, flag, HOUR_CYCLES, identifier, isObject, type Options, text } from "./options.ts";
import { unsupported } from "./options.ts";
import { lookUp } from "./tables.ts";
import { baseName, canonicalValue, formatTag, parseLanguage, parseTag, recognizeLocales } from "./tags.ts";
import { replaceAliases, type Tag } from "./tags.ts";

const SUBTAGS = {
  language: /^([a-z]{2,3}|[a-z]{5,8})$/i,
  script: /^[a-z]{4}$/i,
  region: /^([a-z]{2}|\d{3})$/i,
  variants: /^([a-z\d]{5,8}|\d[a-z\d]{3})(-[a-z\d]{5,8}|-\d[a-z\d]{3})*$/i,
};
const WEEKDAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

function applySubtags(tag: Tag, options: Options): void {
  const subtags = Object.entries(SUBTAGS).map(([name, form]) => {
    const value = text(options, name);
    if (value !== undefined && !form.test(value))
      throw new RangeError(`Incorrect locale information provided: ${value}`);
    return value ?? tag[name as keyof typeof SUBTAGS];
  });
  const language = parseLanguage(subtags.flat().filter(Boolean).join("-"));
  if (!language) throw new RangeError("Incorrect locale information provided: a variant is repeated");
  replaceAliases(Object.assign(tag, language));
}

function firstDayOption(options: Options): string | undefined {
  const day = text(options, "firstDayOfWeek");
  return day && /^[0-7]$/.test(day) ? WEEKDAYS.at(Number(day) - 1) : identifier({ day }, "day");
}

function regional(table: string, tag: Tag): string {
  const inKeyword = (key: string): string | undefined => tag.keywords.get(key)?.slice(0, 2).toUpperCase();
  const region = inKeyword("rg") ?? tag.region ?? inKeyword("sd") ?? maximize(tag).region;
  return lookUp(table, `${tag.language}-${region}`) ?? lookUp(table, `${region}`) ?? lookUp(table, "001")!;
}

function weekInfo(tag: Tag): { firstDay: number; weekend: number[]; minimalDays: number } {
  const firstDay = WEEKDAYS.indexOf(tag.keywords.get("fw")!) + 1 || Number(regional(regions.firstDay, tag));
  const weekend = [regions.weekendStart, regions.weekendEnd].map(table => Number(regional(table, tag)));
  // The standard has dropped `minimalDays`, but date libraries need it for week numbers.
  return { firstDay, weekend: [...new Set(weekend)].sort(), minimalDays: Number(regional(regions.minDays, tag)) };
}

function textInfo(tag: Tag): object {
  return { direction: regions.rightToLeft.includes(maximize(tag).script!) ? "rtl" : "ltr" };
}

function preferred(tag: Tag, key: "ca" | "co" | "hc" | "nu"): string[] {
  const chosen = tag.keywords.get(key);
  if (chosen) return [chosen];
  if (key === "co") return collationsOf(tag.language);
  if (key === "nu") return [numberingOf(baseName(tag))];
  return regional(key === "ca" ? regions.calendars : regions.cycles, tag).split(",");
}

function numberingOf(name: string): string {
  const shorter = name.slice(0, Math.max(0, name.lastIndexOf("-")));
  return lookUp(regions.numberings, name) ?? (shorter ? numberingOf(shorter) : "latn");
}

function timeZones(tag: Tag): undefined {
  if (tag.region) throw unsupported("listing the time zones of a region");
}

class Locale {
  #tag: Tag;

  static {
    recognizeLocales(value => (isObject(value) && #tag in value ? formatTag(value.#tag) : undefined));
  }

  constructor(source: unknown, input: unknown = undefined) {
    if (typeof source !== "string" && !isObject(source)) {
      throw new TypeError("First argument to Intl.Locale constructor can't be empty or missing");
    }
    const name = isObject(source) && #tag in source ? formatTag(source.#tag) : `${source}`;
    const options = coerceOptions(input);
    const tag = parseTag(name);
    applySubtags(tag, options);
    const keywords = {
      ca: identifier(options, "calendar"),
      co: identifier(options, "collation"),
      fw: firstDayOption(options),
      hc: choice(options, "hourCycle", HOUR_CYCLES),
      kf: choice(options, "caseFirst", ["upper", "lower", "false"]),
      kn: flag(options, "numeric")?.toString(),
      nu: identifier(options, "numberingSystem"),
    };
    for (const [key, value] of Object.entries(keywords)) {
      if (value !== undefined) tag.keywords.set(key, canonicalValue(key, value));
    }
    this.#tag = tag;
  }

  toString(): string {
    return formatTag(this.#tag);
  }
  maximize(): Locale {
    return new Locale(formatTag(maximize(this.#tag)));
  }
  minimize(): Locale {
    return new Locale(formatTag(minimize(this.#tag)));
  }

  get baseName(): string {
    return baseName(this.#tag);
  }
  get language(): string {
    return this.#tag.language;
  }
  get script(): string | undefined {
    return this.#tag.script;
  }
  get region(): string | undefined {
    return this.#tag.region;
  }
  get variants(): string | undefined {
    return this.#tag.variants.join("-") || undefined;
  }
  get calendar(): string | undefined {
    return this.#tag.keywords.get("ca");
  }
  get caseFirst(): string | undefined {
    return this.#tag.keywords.get("kf");
  }
  get collation(): string | undefined {
    return this.#tag.keywords.get("co");
  }
  get firstDayOfWeek(): string | undefined {
    return this.#tag.keywords.get("fw");
  }
  get hourCycle(): string | undefined {
    return this.#tag.keywords.get("hc");
  }
  get numberingSystem(): string | undefined {
    return this.#tag.keywords.get("nu");
  }
  get numeric(): boolean {
    return this.#tag.keywords.get("kn") === "";
  }

  getCalendars(): string[] {
    return preferred(this.#tag, "ca");
  }
  getCollations(): string[] {
    return preferred(this.#tag, "co");
  }
  getHourCycles(): string[] {
    return preferred(this.#tag, "hc");
  }
  getNumberingSystems(): string[] {
    return preferred(this.#tag, "nu");
  }
  getTextInfo(): object {
    return textInfo(this.#tag);
  }
  getTimeZones(): undefined {
    return timeZones(this.#tag);
  }
  getWeekInfo(): object {
    return weekInfo(this.#tag);
  }

  // Packages still read these accessors, which the methods have replaced.
  get calendars(): string[] {
    return preferred(this.#tag, "ca");
  }
  get collations(): string[] {
    return preferred(this.#tag, "co");
  }
  get hourCycles(): string[] {
    return preferred(this.#tag, "hc");
  }
  get numberingSystems(): string[] {
    return preferred(this.#tag, "nu");
  }
  get textInfo(): object {
    return textInfo(this.#tag);
  }
  get timeZones(): undefined {
    return timeZones(this.#tag);
  }
  get weekInfo(): object {
    return weekInfo(this.#tag);
  }
}

defineClass("Locale", Locale);
