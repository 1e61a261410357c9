// Rounds a number in its notation, and writes its digits.

import numbers from "../../libraries/intl-numbers.cjs";
import { formOf, type Forms, type NumberSystem, section } from "../data.ts";
import { localDigits } from "../negotiation.ts";
import type { Part } from "../parts.ts";
import { type Decimal, type DigitOptions, round, type Rounded, scaled } from "./decimal.ts";

export const NUMBERS = section("numbers");

export interface Notation {
  notation: string;
  digits: DigitOptions;
  /** The patterns of the compact notation. */
  compact?: Forms[];
}

export interface Scaled extends Rounded {
  exponent: number;
  /** The compact patterns for this magnitude. */
  forms?: Forms;
}

/** How to write digits. */
export interface DigitStyle {
  numbering: string;
  symbols: Record<string, string>;
  /** The sizes of the last group and of the others. */
  primary: number;
  secondary: number;
  /** The length from which a number is grouped. */
  groupedFrom: number;
}

export function numberSystem(owner: string, numbering: string): NumberSystem {
  const { systems } = NUMBERS.get(owner)!;
  const latin = systems.latn as NumberSystem;
  if (numbering === "latn") return latin;
  return { ...latin, symbols: numbers.symbols[numbering] ?? latin.symbols, ...systems[numbering] };
}

export function digitStyle(
  numbering: string,
  symbols: Record<string, string>,
  pattern: string,
  minimumGrouping: number,
): DigitStyle {
  const groups = /[#,]*0/.exec(pattern)![0].split(",");
  const primary = groups.length > 1 ? groups[groups.length - 1].length : 3;
  const secondary = groups.length > 2 ? groups[1].length : primary;
  return { numbering, symbols, primary, secondary, groupedFrom: primary + minimumGrouping };
}

function compactForms({ compact }: Notation, magnitude: number): Forms | undefined {
  const forms = compact?.[Math.min(magnitude - 3, compact.length - 1)];
  return forms && formOf(forms, "other") !== "0" ? forms : undefined;
}

function exponentOf(format: Notation, magnitude: number): number {
  if (format.notation === "scientific") return magnitude;
  if (format.notation === "engineering") return Math.floor(magnitude / 3) * 3;
  const forms = compactForms(format, magnitude);
  if (!forms) return 0;
  return Math.min(magnitude, format.compact!.length + 2) + 1 - /0+/.exec(formOf(forms, "other"))![0].length;
}

export function scale(format: Notation, value: Decimal): Scaled {
  if (format.notation === "standard" || !value.digits) return { ...round(value, format.digits), exponent: 0 };
  let exponent = exponentOf(format, value.point - 1);
  let number = round(scaled(value, -exponent), format.digits);
  // Rounding can reach the next magnitude, as from 999.9K to 1M.
  const magnitude = number.value.digits ? number.value.point - 1 + exponent : value.point - 1;
  if (exponentOf(format, magnitude) !== exponent) {
    const carried = scaled(number.value, exponent);
    exponent = exponentOf(format, magnitude);
    number = round(scaled(carried, -exponent), format.digits);
  }
  return { ...number, exponent, forms: compactForms(format, magnitude) };
}

export function digitParts(style: DigitStyle, { value, whole, fraction }: Rounded): Part[] {
  const { numbering, symbols } = style;
  if (value.special) return [{ type: value.special, value: symbols[value.special] }];
  const parts: Part[] = [];
  let start = 0;
  if (whole.length >= style.groupedFrom) {
    const last = whole.length - style.primary;
    for (let end = last % style.secondary || style.secondary; end <= last; end += style.secondary) {
      parts.push({ type: "integer", value: localDigits(whole.slice(start, end), numbering) });
      parts.push({ type: "group", value: symbols.group });
      start = end;
    }
  }
  parts.push({ type: "integer", value: localDigits(whole.slice(start), numbering) });
  if (fraction) {
    parts.push(
      { type: "decimal", value: symbols.decimal },
      { type: "fraction", value: localDigits(fraction, numbering) },
    );
  }
  return parts;
}
