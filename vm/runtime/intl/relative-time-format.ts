// @triggers RelativeTimeFormat

import { formOf, section } from "./data.ts";
import { defineClass } from "./intl.ts";
import { matchLocale, nameOf, numberingOf, supportedLocales } from "./negotiation.ts";
import { digitOptions, fromNumber, round } from "./numbers/decimal.ts";
import { digitParts, type DigitStyle, digitStyle, NUMBERS, numberSystem } from "./numbers/notation.ts";
import { categoryOf, PLURALS } from "./numbers/plurals.ts";
import { checkMatcher, choice, coerceOptions, identifier, type Width, WIDTHS } from "./options.ts";
import { fill, literal, type Part, textOf } from "./parts.ts";
import { canonicalLocales } from "./tags.ts";

const RELATIVE = section("relative");
const UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second"];
const DIGITS = digitOptions({ roundingMode: "halfEven" }, 0, 3, false);

class RelativeTimeFormat {
  #locale: string;
  #owner: string;
  #digits: DigitStyle;
  #style: Width;
  #numeric: string;

  constructor(locales: unknown = undefined, input: unknown = undefined) {
    const requested = canonicalLocales(locales);
    const options = coerceOptions(input);
    checkMatcher(options);
    const numberingOption = identifier(options, "numberingSystem");
    const match = matchLocale(requested, RELATIVE);
    const data = NUMBERS.get(match.owner)!;
    const numbering = numberingOf(match, numberingOption) ?? data.numbering;
    const { symbols, decimal } = numberSystem(match.owner, numbering);
    this.#locale = nameOf(match);
    this.#owner = match.owner;
    this.#digits = digitStyle(numbering, symbols, decimal, data.minimumGrouping);
    this.#style = choice(options, "style", WIDTHS) ?? "long";
    this.#numeric = choice(options, "numeric", ["always", "auto"]) ?? "always";
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, RELATIVE);
  }

  #parts(value: number, name: string): Part[] {
    if (!Number.isFinite(value)) throw new RangeError("Value need to be finite number for Intl.RelativeTimeFormat");
    const unit = name.endsWith("s") ? name.slice(0, -1) : name;
    if (!UNITS.includes(unit)) throw new RangeError(`Invalid unit argument for format() '${name}'`);
    const patterns = RELATIVE.get(this.#owner)![this.#style === "long" ? unit : `${unit}-${this.#style}`];
    const phrase = this.#numeric === "auto" ? patterns[value] : undefined;
    if (phrase) return [literal(phrase)];
    const number = round(fromNumber(value), DIGITS);
    const forms = number.value.isNegative ? patterns.past : patterns.future;
    const pattern = formOf(forms, categoryOf(PLURALS.get(this.#owner)!.cardinal, number));
    return fill(pattern, [digitParts(this.#digits, number).map(part => ({ ...part, unit }))]);
  }

  format(value: number, unit: string): string {
    return textOf(this.#parts(+value, `${unit}`));
  }

  formatToParts(value: number, unit: string): Part[] {
    return this.#parts(+value, `${unit}`);
  }

  resolvedOptions(): object {
    return {
      locale: this.#locale,
      style: this.#style,
      numeric: this.#numeric,
      numberingSystem: this.#digits.numbering,
    };
  }
}

defineClass("RelativeTimeFormat", RelativeTimeFormat);
