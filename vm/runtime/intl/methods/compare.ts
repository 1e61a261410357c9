// @triggers .localeCompare/2

import { collationOf, compare } from "../collation.ts";
import { defineMembers, thisString } from "../members.ts";
import "./plain-compare.ts";

const plain: (other: string) => number = String.prototype.localeCompare;

defineMembers(String.prototype, {
  localeCompare(other: unknown, locales: unknown = undefined, options: unknown = undefined): number {
    const left = thisString(this, "localeCompare");
    const right = `${other}`;
    if (locales === undefined && options === undefined) return plain.call(left, right);
    return compare(collationOf(locales, options), left, right);
  },
});
