// @later-triggers .localeCompare
// `localeCompare` without a locale. In edition 1, it compares code units.

import { edition } from "troupe:settings";
import { defineMembers, thisString } from "../members.ts";
import { unsupported } from "../options.ts";

const collate = native("collate");

if (edition > 1) {
  defineMembers(String.prototype, {
    localeCompare(other: unknown, locales: unknown = undefined, options: unknown = undefined): number {
      if (locales !== undefined || options !== undefined) {
        throw unsupported(
          "passing a locale indirectly",
          "write a call such as a.localeCompare(b, locale) in the script",
        );
      }
      return collate(thisString(this, "localeCompare"), `${other}`, "en", "variant", false);
    },
  });
}
