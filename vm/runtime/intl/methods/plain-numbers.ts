// @triggers .toLocaleString
// `toLocaleString` of numbers without arguments, which needs no locale data.

import { defineMembers, indirectLocale } from "../members.ts";
import { digitOptions, fromValue, round } from "../numbers/decimal.ts";

const DIGITS = digitOptions({}, 0, 3, false);

function english(input: unknown): string {
  const { value, whole, fraction } = round(fromValue(input), DIGITS);
  const sign = value.isNegative ? "-" : "";
  if (value.special) return value.special === "nan" ? "NaN" : `${sign}∞`;
  let end = whole.length % 3 || 3;
  let text = sign + whole.slice(0, end);
  for (; end < whole.length; end += 3) text += `,${whole.slice(end, end + 3)}`;
  return fraction ? `${text}.${fraction}` : text;
}

for (const { prototype } of [Number, BigInt]) {
  const valueOf: () => unknown = prototype.valueOf;
  defineMembers(prototype, {
    toLocaleString(locales: unknown = undefined, options: unknown = undefined): string {
      if (locales === undefined && options === undefined) return english(valueOf.call(this));
      throw indirectLocale("value.toLocaleString(locale)");
    },
  });
}
