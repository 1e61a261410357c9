// Selects plural categories.

import { type PluralRule, section } from "../data.ts";
import type { Rounded } from "./decimal.ts";

export const PLURALS = section("plurals");

/** Rules test only small values and last digits, so a longer operand is shortened to stay exact. */
const operand = (digits: string): number =>
  digits.length > 15 ? Number(digits.slice(-14)) + (Number(digits.slice(0, -14)) > 0 ? 1e14 : 0) : Number(digits);

/** `exponent` is the power of ten that a notation has removed from the number. */
export function categoryOf(rule: PluralRule, number: Rounded, exponent = 0): string {
  if (number.value.special) return "other";
  let { whole, fraction } = number;
  if (exponent > 0) {
    whole += fraction.slice(0, exponent).padEnd(exponent, "0");
    fraction = fraction.slice(exponent);
  } else if (exponent < 0) {
    fraction = whole.padStart(-exponent, "0").slice(exponent) + fraction;
    whole = whole.slice(0, exponent);
  }
  const integer = operand(whole);
  const trimmed = fraction ? operand(fraction.replace(/0+$/, "")) : 0;
  // No rule distinguishes between fractions in `n`.
  return rule.select(trimmed ? integer + 0.5 : integer, integer, fraction.length, operand(fraction), trimmed, exponent);
}

export function rangeCategory(owner: string, start: string, end: string): string {
  return PLURALS.get(owner)!.ranges[`${start} ${end}`] ?? "other";
}
