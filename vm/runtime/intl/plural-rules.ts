// @triggers PluralRules

import { defineClass } from "./intl.ts";
import { matchLocale, supportedLocales } from "./negotiation.ts";
import { type DigitOptions, digitOptions, fromNumber, round } from "./numbers/decimal.ts";
import { categoryOf, PLURALS, rangeCategory } from "./numbers/plurals.ts";
import { checkMatcher, choice, coerceOptions, unsupported, withoutUndefined } from "./options.ts";
import { canonicalLocales } from "./tags.ts";

const TYPES = ["cardinal", "ordinal"] as const;
const NOTATIONS = ["standard", "scientific", "engineering", "compact"];

class PluralRules {
  #locale: string;
  #owner: string;
  #type: (typeof TYPES)[number];
  #digits: DigitOptions;

  constructor(locales: unknown = undefined, input: unknown = undefined) {
    const requested = canonicalLocales(locales);
    const options = coerceOptions(input);
    checkMatcher(options);
    this.#type = choice(options, "type", TYPES) ?? "cardinal";
    const notation = choice(options, "notation", NOTATIONS) ?? "standard";
    if (notation !== "standard") throw unsupported("the option notation of Intl.PluralRules");
    this.#digits = digitOptions(options, 0, 3, false);
    const { base, owner } = matchLocale(requested, PLURALS);
    // Only Portuguese has rules that depend on the region.
    this.#locale = requested.length === 0 || base === "pt-PT" ? base : base.split("-")[0];
    this.#owner = owner;
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, PLURALS);
  }

  #select(number: number): string {
    return categoryOf(PLURALS.get(this.#owner)![this.#type], round(fromNumber(number), this.#digits));
  }

  select(value: number): string {
    return this.#select(+value);
  }

  selectRange(start: number, end: number): string {
    const owner = this.#owner;
    if (start === undefined || end === undefined) throw new TypeError("A range needs a start and an end");
    const [from, to] = [+start, +end];
    if (Number.isNaN(from) || Number.isNaN(to)) throw new RangeError("A range cannot start or end with NaN");
    return rangeCategory(owner, this.#select(from), this.#select(to));
  }

  resolvedOptions(): object {
    const { roundingMode: _mode, roundingIncrement: _increment, ...rest } = this.#digits;
    const { trailingZeroDisplay: _display, roundingPriority: _priority, ...counts } = rest;
    const pluralCategories = [...PLURALS.get(this.#owner)![this.#type].categories];
    return withoutUndefined({ locale: this.#locale, type: this.#type, ...counts, pluralCategories });
  }
}

defineClass("PluralRules", PluralRules);
