// @triggers .toLocaleString/1
// `toLocaleString` of numbers, and of the arrays that pass a locale on to their items.

import { defineMembers } from "../members.ts";
import { fromValue } from "../numbers/decimal.ts";
import { numberParts } from "../numbers/format.ts";
import { numberSettings } from "../numbers/settings.ts";
import { textOf } from "../parts.ts";
import "./plain-numbers.ts";

type Localizable = { toLocaleString(locales?: unknown, options?: unknown): string };

/** Handles the calls that have a locale or options. */
function extend(prototype: Localizable, format: (value: unknown, locales: unknown, options: unknown) => string): void {
  const plain = prototype.toLocaleString;
  defineMembers(prototype, {
    toLocaleString(locales: unknown = undefined, options: unknown = undefined): string {
      return locales === undefined && options === undefined ? plain.call(this) : format(this, locales, options);
    },
  });
}

for (const { prototype } of [Number, BigInt]) {
  const valueOf: () => unknown = prototype.valueOf;
  extend(prototype, (value, locales, options) => {
    const number = fromValue(valueOf.call(value));
    return textOf(numberParts(numberSettings(locales, options), number));
  });
}

function joinItems(items: unknown, locales: unknown, options: unknown): string {
  const { length } = items as ArrayLike<unknown>;
  let text = "";
  for (let index = 0; index < length; index++) {
    const item = (items as ArrayLike<Localizable | undefined>)[index];
    if (index > 0) text += ",";
    if (item !== undefined && item !== null) text += `${item.toLocaleString(locales, options)}`;
  }
  return text;
}

extend(Array.prototype, joinItems);
extend(Object.getPrototypeOf(Uint8Array.prototype), joinItems);
