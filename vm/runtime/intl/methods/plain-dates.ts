// @triggers .toLocaleString .toLocaleDateString .toLocaleTimeString
// The locale methods of `Date` without arguments, which need no locale data.

import { defineMembers, indirectLocale } from "../members.ts";

const { getTime } = Date.prototype;

function day(date: Date): string {
  const year = date.getUTCFullYear();
  return `${date.getUTCMonth() + 1}/${date.getUTCDate()}/${year > 0 ? year : 1 - year}`;
}

function time(date: Date): string {
  const hour = date.getUTCHours();
  return `${hour % 12 || 12}${date.toISOString().slice(-11, -5)} ${hour < 12 ? "AM" : "PM"}`;
}

const WRITERS = {
  toLocaleString: (date: Date): string => `${day(date)}, ${time(date)}`,
  toLocaleDateString: day,
  toLocaleTimeString: time,
};

for (const [name, write] of Object.entries(WRITERS)) {
  defineMembers(Date.prototype, {
    [name](this: Date, locales: unknown = undefined, options: unknown = undefined): string {
      if (locales !== undefined || options !== undefined) throw indirectLocale(`date.${name}(locale)`);
      const date = new Date(getTime.call(this));
      return Number.isNaN(date.getTime()) ? "Invalid Date" : write(date);
    },
  });
}
