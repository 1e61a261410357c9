// @triggers .localeCompare
// `localeCompare` without a locale.

import { defineMembers, indirectLocale, thisString } from "../members.ts";

const collate = native("collate");

defineMembers(String.prototype, {
  localeCompare(other: unknown, locales: unknown = undefined, options: unknown = undefined): number {
    if (locales !== undefined || options !== undefined) {
      throw indirectLocale("a.localeCompare(b, locale)");
    }
    return collate(thisString(this, "localeCompare"), `${other}`, "en", "variant", false);
  },
});
