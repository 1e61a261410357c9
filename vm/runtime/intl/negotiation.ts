// Chooses a locale from those that a caller requests.

import numbers from "../libraries/intl-numbers.cjs";
import tables from "../libraries/intl-tags.cjs";
import { checkMatcher, coerceOptions } from "./options.ts";
import { lookUp } from "./tables.ts";
import { canonicalLocales, canonicalValue, DEFAULT_LOCALE, parseTag } from "./tags.ts";

/** A section of the program's locales, by tag. Without one, every locale that exists is available. */
type Available = ReadonlyMap<string, unknown> | undefined;

export interface Match {
  /** The locale, without extensions. */
  base: string;
  /** The tag under which its data is stored. */
  owner: string;
  requested: ReadonlyMap<string, string> | undefined;
  /** The requested keywords that are in effect, such as `-nu-arab`. */
  used: string;
}

export const prefixOf = (tag: string): string => tag.slice(0, Math.max(0, tag.lastIndexOf("-")));

/** Returns the longest prefix of a tag that names a locale. */
function existingPrefix(tag: string): string {
  let prefix = tag;
  while (prefix && !tables.existing.includes(` ${prefix}=`)) prefix = prefixOf(prefix);
  return prefix;
}

function ownerOf(locale: string): string {
  return lookUp(tables.existing, locale) === "p" ? ownerOf(prefixOf(locale)) : locale;
}

declare const console: { warn(line: string): void };
const reported = new Set<string>();

function missing(locale: string): RangeError {
  const message =
    lookUp(tables.existing, locale) === "n"
      ? `Troupe has no data for the locale "${locale}"; list another locale after it, or move this code into a service`
      : `the locale "${locale}" is not in this program; add it to "locales" in troupe.project.json`;
  // A library may catch the error and format in English, which would otherwise leave no trace.
  if (!reported.has(locale)) console.warn(`E-locale-missing: ${message}`);
  reported.add(locale);
  return Object.assign(new RangeError(message), { code: "E-locale-missing" });
}

export function matchLocale(requested: string[], available: Available): Match {
  let absent: string | undefined;
  for (const tag of requested) {
    if (tag === DEFAULT_LOCALE) return { base: tag, owner: "en", requested: undefined, used: "" };
    const base = available?.has(tag) ? tag : existingPrefix(tag);
    if (!base) continue;
    const owner = available?.has(base) ? base : ownerOf(base);
    if (!available || available.has(owner)) {
      return { base, owner, requested: tag.includes("-u-") ? parseTag(tag).keywords : undefined, used: "" };
    }
    absent ??= base;
  }
  if (absent) throw missing(absent);
  return matchLocale([DEFAULT_LOCALE], available);
}

/** Returns the value of an option, or else of the locale's keyword. Call it in the alphabetical order of the keys. */
export function keyword(
  match: Match,
  key: string,
  option: string | undefined,
  isSupported: (value: string) => boolean,
): string | undefined {
  const requested = match.requested?.get(key);
  const chosen = option === undefined ? undefined : canonicalValue(key, option);
  if (chosen !== undefined && chosen !== requested && isSupported(chosen)) return chosen;
  if (requested === undefined || !isSupported(requested)) return undefined;
  match.used += requested ? `-${key}-${requested}` : `-${key}`;
  return requested;
}

export const nameOf = (match: Match): string => (match.used ? `${match.base}-u${match.used}` : match.base);

const isNumberingSystem = (name: string): boolean => lookUp(numbers.digits, name) !== undefined;

export function numberingOf(match: Match, option: string | undefined): string | undefined {
  return keyword(match, "nu", option, isNumberingSystem);
}

/** Replaces ASCII digits with those of a numbering system. */
export function localDigits(text: string, numbering: string): string {
  if (numbering === "latn") return text;
  const digits = [...lookUp(numbers.digits, numbering)!];
  return text.replace(/\d/g, digit => digits[Number(digit)]);
}

export function supportedLocales(locales: unknown, options: unknown, available: Available): string[] {
  const requested = canonicalLocales(locales);
  checkMatcher(coerceOptions(options));
  return requested.filter(tag => {
    const base = existingPrefix(tag);
    return base !== "" && (!available || available.has(ownerOf(base)));
  });
}
