// @triggers NumberFormat

import { defineCallableClass } from "./intl.ts";
import { supportedLocales } from "./negotiation.ts";
import { fromValue } from "./numbers/decimal.ts";
import { numberParts, rangeParts } from "./numbers/format.ts";
import { NUMBERS } from "./numbers/notation.ts";
import { type NumberSettings, numberSettings } from "./numbers/settings.ts";
import { withoutUndefined } from "./options.ts";
import { merged, type Part, textOf } from "./parts.ts";

function range(settings: NumberSettings, start: unknown, end: unknown): Part[] {
  if (start === undefined || end === undefined) throw new TypeError("A range needs a start and an end");
  return rangeParts(settings, fromValue(start), fromValue(end));
}

const bind = (settings: NumberSettings) => (value: unknown) => textOf(numberParts(settings, fromValue(value)));

class NumberFormat {
  #settings: NumberSettings;
  #format?: (value: unknown) => string;

  constructor(locales?: unknown, options?: unknown) {
    this.#settings = numberSettings(locales, options);
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, NUMBERS);
  }

  get format(): (value: unknown) => string {
    return (this.#format ??= bind(this.#settings));
  }

  formatToParts(value: unknown): Part[] {
    return merged(numberParts(this.#settings, fromValue(value)));
  }

  formatRange(start: unknown, end: unknown): string {
    return textOf(range(this.#settings, start, end));
  }

  formatRangeToParts(start: unknown, end: unknown): Part[] {
    return range(this.#settings, start, end);
  }

  resolvedOptions(): object {
    const { locale, numbering, style, currency, currencyDisplay, currencySign, unit, unitDisplay } = this.#settings;
    const { digits, useGrouping, notation, compactDisplay, signDisplay } = this.#settings;
    const { roundingMode, roundingIncrement, trailingZeroDisplay, roundingPriority, ...counts } = digits;
    return withoutUndefined({
      locale, numberingSystem: numbering, style, currency, currencyDisplay, currencySign, unit, unitDisplay,
      ...counts,
      useGrouping, notation, compactDisplay, signDisplay,
      roundingMode, roundingIncrement, trailingZeroDisplay, roundingPriority,
    });
  }
}

defineCallableClass("NumberFormat", NumberFormat);
