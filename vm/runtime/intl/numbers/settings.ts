// Resolves the options of `Intl.NumberFormat`.

import numbers from "../../libraries/intl-numbers.cjs";
import { type Forms, type NumberSystem, section } from "../data.ts";
import { matchLocale, nameOf, numberingOf } from "../negotiation.ts";
import { checkMatcher, choice, coerceOptions, identifier, oneOf, type Options, text } from "../options.ts";
import { type Width, WIDTHS } from "../options.ts";
import { lookUp } from "../tables.ts";
import { canonicalLocales } from "../tags.ts";
import { digitOptions } from "./decimal.ts";
import { type DigitStyle, digitStyle, type Notation, NUMBERS, numberSystem } from "./notation.ts";

export const CURRENCIES = section("currencies");
export const UNITS = section("units");

interface Style {
  style: string;
  currency?: string;
  currencyDisplay?: string;
  currencySign?: string;
  unit?: string;
  unitDisplay?: Width;
}

export interface NumberSettings extends Style, Notation, DigitStyle {
  locale: string;
  owner: string;
  system: NumberSystem;
  compactDisplay?: "short" | "long";
  useGrouping: string | false;
  signDisplay: string;
  pattern: string;
  currencySymbol?: string;
  /** Whether the name of a unit or currency surrounds the pattern. */
  hasName: boolean;
}

const STYLES = ["decimal", "percent", "currency", "unit"];
const CURRENCY_DISPLAYS = ["code", "symbol", "narrowSymbol", "name"];
const CURRENCY_SIGNS = ["standard", "accounting"];
const COMPACT_DISPLAYS = ["short", "long"] as const;
const GROUPINGS = ["min2", "auto", "always", "true", "false"];
const SIGN_DISPLAYS = ["auto", "never", "always", "exceptZero", "negative"];
const NOTATIONS = ["standard", "scientific", "engineering", "compact"];

function isUnit(unit: string): boolean {
  const parts = unit.split("-per-");
  return parts.length <= 2 && parts.every(part => numbers.units.includes(part));
}

function readStyle(options: Options): Style {
  const style = choice(options, "style", STYLES) ?? "decimal";
  const currency = text(options, "currency");
  if (currency === undefined) {
    if (style === "currency") throw new TypeError("Currency code is required with currency style.");
  } else if (!/^[a-zA-Z]{3}$/.test(currency)) {
    throw new RangeError(`Invalid currency code : ${currency}`);
  }
  const currencyDisplay = choice(options, "currencyDisplay", CURRENCY_DISPLAYS) ?? "symbol";
  const currencySign = choice(options, "currencySign", CURRENCY_SIGNS) ?? "standard";
  const unit = text(options, "unit");
  if (unit === undefined) {
    if (style === "unit") throw new TypeError("Unit is required with unit style.");
  } else if (!isUnit(unit)) {
    throw new RangeError(`Invalid unit argument for Intl.NumberFormat() '${unit}'`);
  }
  const unitDisplay = choice(options, "unitDisplay", WIDTHS) ?? "short";
  if (style === "currency") return { style, currency: currency!.toUpperCase(), currencyDisplay, currencySign };
  return style === "unit" ? { style, unit, unitDisplay } : { style };
}

function readGrouping(value: unknown, fallback: string): string | false {
  if (value === undefined) return fallback;
  if (typeof value === "boolean" || !value) return value ? "always" : false;
  const grouping = oneOf(value, "useGrouping", GROUPINGS);
  return grouping === "true" || grouping === "false" ? fallback : grouping;
}

function symbolOf(owner: string, { currency, currencyDisplay }: Style): string | undefined {
  if (currency === undefined || currencyDisplay === "code") return currency;
  const { symbols, narrow } = CURRENCIES.get(owner)!;
  return (currencyDisplay === "narrowSymbol" ? narrow[currency] : undefined) ?? symbols[currency] ?? currency;
}

export function numberSettings(locales: unknown, input: unknown): NumberSettings {
  const requested = canonicalLocales(locales);
  const options = coerceOptions(input);
  checkMatcher(options);
  const numberingOption = identifier(options, "numberingSystem");
  const match = matchLocale(requested, NUMBERS);
  const { owner } = match;
  const data = NUMBERS.get(owner)!;
  const numbering = numberingOf(match, numberingOption) ?? data.numbering;
  const style = readStyle(options);
  const { currency } = style;
  const notation = choice(options, "notation", NOTATIONS) ?? "standard";
  const isCompact = notation === "compact";
  const fewest = currency ? Number(lookUp(numbers.currencyDigits, currency) ?? 2) : 0;
  const digits = digitOptions(options, fewest, currency || style.style === "percent" ? fewest : 3, isCompact);
  const compactDisplay = choice(options, "compactDisplay", COMPACT_DISPLAYS) ?? "short";
  const useGrouping = readGrouping(options.useGrouping, isCompact ? "min2" : "auto");
  const signDisplay = choice(options, "signDisplay", SIGN_DISPLAYS) ?? "auto";

  const system = numberSystem(owner, numbering);
  const isPercent = style.style === "percent" || style.unit === "percent";
  const hasPercentSign = isPercent && !isCompact && style.unitDisplay !== "long";
  const hasSymbol = currency !== undefined && style.currencyDisplay !== "name";
  let { symbols } = system;
  let pattern = hasPercentSign ? system.percent : system.decimal;
  let compact: Forms[] = system[compactDisplay];
  if (currency) {
    const special = CURRENCIES.get(owner)!.formats[currency];
    const decimal = special?.decimal ?? symbols.currencyDecimal ?? symbols.decimal;
    const group = special?.group ?? symbols.currencyGroup ?? symbols.group;
    if (decimal !== symbols.decimal || group !== symbols.group) symbols = { ...symbols, decimal, group };
    if (hasSymbol) {
      pattern = special?.pattern ?? (style.currencySign === "accounting" ? system.accounting : system.currency);
      compact = system.shortCurrency;
    }
  }
  const minimumGrouping = useGrouping ? ({ always: 1, min2: 2 }[useGrouping] ?? data.minimumGrouping) : Infinity;
  return {
    ...style,
    ...digitStyle(numbering, symbols, pattern, minimumGrouping),
    locale: nameOf(match),
    owner,
    system,
    notation,
    digits,
    compact: isCompact ? compact : undefined,
    compactDisplay: isCompact ? compactDisplay : undefined,
    useGrouping,
    signDisplay,
    pattern,
    currencySymbol: hasSymbol ? symbolOf(owner, style) : undefined,
    hasName: style.style !== "decimal" && !hasSymbol && !hasPercentSign,
  };
}
