// @triggers .toLocaleString/1 .toLocaleDateString/1 .toLocaleTimeString/1
// The methods of `Date` that take a locale.

import { dateText } from "../dates/format.ts";
import { dateSettings, type Fields } from "../dates/settings.ts";
import { defineMembers } from "../members.ts";
import "./plain-dates.ts";

const { getTime } = Date.prototype;

function localized(name: "toLocaleString" | "toLocaleDateString" | "toLocaleTimeString", fields: Fields): object {
  const plain: () => string = Date.prototype[name];
  return {
    [name](this: Date, locales: unknown = undefined, options: unknown = undefined): string {
      if (locales === undefined && options === undefined) return plain.call(this);
      const time = getTime.call(this);
      return Number.isNaN(time) ? "Invalid Date" : dateText(dateSettings(locales, options, fields, fields), time);
    },
  };
}

defineMembers(Date.prototype, {
  ...localized("toLocaleString", "both"),
  ...localized("toLocaleDateString", "date"),
  ...localized("toLocaleTimeString", "time"),
});
