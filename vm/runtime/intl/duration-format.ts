// @triggers DurationFormat

import { defineClass } from "./intl.ts";
import { listParts } from "./lists.ts";
import { matchLocale, nameOf, numberingOf, supportedLocales } from "./negotiation.ts";
import { fromValue } from "./numbers/decimal.ts";
import { numberParts } from "./numbers/format.ts";
import { NUMBERS, numberSystem } from "./numbers/notation.ts";
import { numberSettings } from "./numbers/settings.ts";
import { checkMatcher, choice, identifier, integer, isObject, type Options, requireOptions } from "./options.ts";
import { WIDTHS, withoutUndefined } from "./options.ts";
import { literal, merged, type Part, textOf } from "./parts.ts";
import { canonicalLocales } from "./tags.ts";

const UNITS = "years months weeks days hours minutes seconds milliseconds microseconds nanoseconds".split(" ");
const [DAYS, HOURS, MINUTES, SECONDS] = [3, 4, 5, 6];
/** The nanoseconds in each unit from days on. */
const LENGTHS = [86_400e9, 3600e9, 60e9, 1e9, 1e6, 1e3, 1].map(BigInt);
const STYLES = [...WIDTHS, "digital"] as const;

interface UnitFormat {
  style: string;
  display: string;
}

const isNumeric = (style?: string): boolean => style === "numeric" || style === "2-digit";

function unitFormat(options: Options, unit: number, base: string, previous?: string): UnitFormat {
  const name = UNITS[unit];
  const isClock = unit >= HOURS && unit <= SECONDS;
  const chosen = choice(options, name, [
    ...WIDTHS,
    ...(unit >= HOURS ? ["numeric"] : []),
    ...(isClock ? ["2-digit"] : []),
  ]);
  const digital = unit >= HOURS ? "numeric" : "short";
  const style = chosen ?? (base === "digital" ? digital : isNumeric(previous) ? "numeric" : base);
  const isFraction = unit > SECONDS && style === "numeric";
  const isShown = !isFraction && (chosen !== undefined || (isClock && isNumeric(style)));
  const display = choice(options, `${name}Display`, ["auto", "always"]) ?? (isShown ? "always" : "auto");
  if (isFraction && display === "always") throw new RangeError(`${name}Display cannot be "always" for a fraction`);
  if (isNumeric(previous) && !isNumeric(style)) throw new RangeError(`${name} must be numeric after a numeric unit`);
  return { style: isClock && isNumeric(previous) ? "2-digit" : style, display };
}

/** Returns the nanoseconds in a unit and all smaller ones. */
function total(values: number[], unit: number): bigint {
  return values.slice(unit).reduce((sum, value, index) => sum + BigInt(value) * LENGTHS[unit - DAYS + index], 0n);
}

function readDuration(duration: unknown): number[] {
  if (!isObject(duration))
    throw new (typeof duration === "string" ? RangeError : TypeError)("A duration must be an object");
  const given = new Map<string, number>();
  for (const name of UNITS.toSorted()) {
    const value = Reflect.get(duration, name);
    if (value === undefined) continue;
    given.set(name, +value + 0);
    if (!Number.isInteger(given.get(name))) throw new RangeError(`${name} must be an integer`);
  }
  if (given.size === 0) throw new TypeError("A duration needs at least one unit");
  const values = UNITS.map(name => given.get(name) ?? 0);
  if (values.some(value => value < 0) && values.some(value => value > 0))
    throw new RangeError("A duration has mixed signs");
  const sizes = values.map(Math.abs);
  if (sizes.slice(0, DAYS).some(size => size >= 2 ** 32) || total(sizes, DAYS) >= 2n ** 53n * 10n ** 9n) {
    throw new RangeError("The duration is too long");
  }
  return values;
}

class DurationFormat {
  #locale: string;
  #owner: string;
  #numbering: string;
  #style: (typeof STYLES)[number];
  #units: UnitFormat[] = [];
  #fractionalDigits?: number;

  constructor(locales: unknown = undefined, input: unknown = undefined) {
    const requested = canonicalLocales(locales);
    const options = requireOptions(input);
    checkMatcher(options);
    const numberingOption = identifier(options, "numberingSystem");
    const match = matchLocale(requested, NUMBERS);
    this.#numbering = numberingOf(match, numberingOption) ?? NUMBERS.get(match.owner)!.numbering;
    this.#locale = nameOf(match);
    this.#owner = match.owner;
    this.#style = choice(options, "style", STYLES) ?? "short";
    for (const unit of UNITS.keys())
      this.#units.push(unitFormat(options, unit, this.#style, this.#units.at(-1)?.style));
    this.#fractionalDigits = integer(options.fractionalDigits, "fractionalDigits", 0, 9);
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, NUMBERS);
  }

  #unitParts(unit: number, value: string, hasFraction: boolean): Part[] {
    const { style } = this.#units[unit];
    const name = UNITS[unit].slice(0, -1);
    const digits = this.#fractionalDigits;
    const settings = numberSettings(this.#owner, {
      numberingSystem: this.#numbering,
      ...(isNumeric(style)
        ? { useGrouping: false, minimumIntegerDigits: style === "2-digit" ? 2 : 1 }
        : { style: "unit", unit: name, unitDisplay: style }),
      ...(hasFraction && {
        minimumFractionDigits: digits ?? 0,
        maximumFractionDigits: digits ?? 9,
        roundingMode: "trunc",
      }),
    });
    return merged(numberParts(settings, fromValue(value))).map(part => ({ ...part, unit: name }));
  }

  #parts(duration: unknown): Part[] {
    const values = readDuration(duration);
    const sizes = values.map(Math.abs);
    const units = this.#units;
    const items: Part[][] = [];
    let isInClock = false;
    for (const [unit, { style, display }] of units.entries()) {
      const hasFraction = unit >= SECONDS && units[unit + 1]?.style === "numeric";
      const value = hasFraction ? `${total(sizes, unit)}e-${9 - 3 * (unit - SECONDS)}` : `${BigInt(sizes[unit])}`;
      const isBetween =
        unit === MINUTES && isInClock && (units[SECONDS].display === "always" || total(sizes, SECONDS) > 0n);
      if (Number(value) !== 0 || display === "always" || isBetween) {
        const sign = items.length === 0 && values.some(it => it < 0) ? "-" : "";
        const parts = this.#unitParts(unit, sign + value, hasFraction);
        if (isInClock) items.at(-1)!.push(literal(numberSystem(this.#owner, "latn").symbols.timeSeparator), ...parts);
        else items.push(parts);
        isInClock = isNumeric(style);
      }
      if (hasFraction) break;
    }
    return listParts(this.#owner, "unit", this.#style === "digital" ? "short" : this.#style, items);
  }

  format(duration: unknown): string {
    return textOf(this.#parts(duration));
  }

  formatToParts(duration: unknown): Part[] {
    return this.#parts(duration);
  }

  resolvedOptions(): object {
    const units = this.#units.flatMap((it, unit) => [
      [UNITS[unit], it.style],
      [`${UNITS[unit]}Display`, it.display],
    ]);
    const general = { locale: this.#locale, numberingSystem: this.#numbering, style: this.#style };
    return withoutUndefined({ ...general, ...Object.fromEntries(units), fractionalDigits: this.#fractionalDigits });
  }
}

defineClass("DurationFormat", DurationFormat);
