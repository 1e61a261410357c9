// The data of the program's locales, which `libraries/locales.mjs` writes.

import locales from "troupe:locales";
import type { HourCycle, Width } from "./options.ts";

/** A text that may depend on the plural category. */
export type Forms = string | { [category: string]: string | undefined; other: string };
type Table<T> = Record<string, T | undefined>;

export interface DateData {
  calendar: string;
  hourCycle: HourCycle;
  numbering: string;
  decimals: Table<string>;
  /** By the letter and length of a field, such as `M4`. Day periods have names as keys, and the others numbers. */
  names: Record<string, Record<string | number, string>>;
  /** The first hour of each day period, and the hour after it. */
  periods: Record<string, [number, number]>;
  hasNoon: boolean;
  /** From `full` to `short`. */
  dateStyles: string[];
  timeStyles: string[];
  joiners: string[];
  rangeJoiner: string;
  /** Patterns by skeleton. */
  formats: Record<string, string>;
  /** How to add a field that no pattern has. */
  appended: Record<string, string>;
  /** Patterns by skeleton and by the largest field that differs. */
  intervals: Record<string, Table<string>>;
  intervalFallback: string;
}

export interface ZoneData {
  hourFormat: string;
  gmtFormat: string;
  regionFormat: string;
  /** By zone or metazone: the standard, daylight and generic name, first long and then short, joined by `|`. */
  names: Table<string>;
}

export interface NumberSystem {
  symbols: Record<string, string>;
  decimal: string;
  percent: string;
  currency: string;
  accounting: string;
  currencyName?: Forms;
  range: string;
  /** Compact patterns, from 10³ upwards. */
  short: Forms[];
  long: Forms[];
  shortCurrency: Forms[];
}

export interface PluralRule {
  categories: string[];
  /** The operands are those of Unicode Technical Standard 35. */
  select(n: number, i: number, v: number, f: number, t: number, e: number): string;
}

interface Sections {
  dates: DateData;
  zones: ZoneData;
  relative: Record<string, { [offset: number]: string | undefined; future: Forms; past: Forms }>;
  numbers: { numbering: string; minimumGrouping: number; systems: Table<Partial<NumberSystem>> };
  currencies: {
    symbols: Table<string>;
    narrow: Table<string>;
    names: Table<Forms>;
    formats: Table<{ pattern?: string; decimal?: string; group?: string }>;
  };
  units: Record<Width, { per: string; forms: Table<Forms>; denominators: Table<string> }>;
  /** The patterns for two items, and for the start, middle and end of a longer list. */
  lists: Record<string, string[]>;
  plurals: { cardinal: PluralRule; ordinal: PluralRule; ranges: Table<string> };
}

export type Section<Name extends keyof Sections> = Sections[Name];
type LocaleFile = { parent?: LocaleFile } & Partial<Record<keyof Sections, unknown>>;

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && !Array.isArray(value);

function inherit(inherited: unknown, changes: unknown): unknown {
  if (!isRecord(inherited) || !isRecord(changes)) return changes;
  const result = { ...inherited };
  for (const [key, value] of Object.entries(changes)) {
    if (value === null) delete result[key];
    else result[key] = inherit(inherited[key], value);
  }
  return result;
}

/** Returns one section of each locale. Call it at the top level, so that instances share the result. */
export function section<Name extends keyof Sections>(name: Name): Map<string, Sections[Name]> {
  const known = new Map<LocaleFile, unknown>();
  function read(file: LocaleFile): unknown {
    if (!known.has(file)) {
      const [own, inherited] = [file[name], file.parent && read(file.parent)];
      known.set(file, typeof own === "string" ? inherit(inherited, JSON.parse(own)) : (own ?? inherited));
    }
    return known.get(file);
  }
  return new Map(Object.entries(locales).map(([tag, file]) => [tag, read(file as LocaleFile) as Sections[Name]]));
}

export function formOf(forms: Forms, category: string): string {
  return typeof forms === "string" ? forms : (forms[category] ?? forms.other);
}
