// @triggers supportedValuesOf

import numbers from "../libraries/intl-numbers.cjs";
import { COLLATIONS } from "./collation.ts";
import { ZONE_NAMES } from "./dates/zones.ts";
import { Intl } from "./intl.ts";
import { defineMembers } from "./members.ts";
import { keysOf } from "./tables.ts";

const isPlace = (zone: string): boolean => zone.includes("/") && !zone.startsWith("Etc/");

defineMembers(Intl, {
  supportedValuesOf(key: unknown): string[] {
    const name = `${key}`;
    switch (name) {
      case "calendar": return ["buddhist", "gregory", "indian", "iso8601", "roc"];
      case "collation": return [...COLLATIONS];
      case "currency": return numbers.currencies.split(" ");
      case "numberingSystem": return keysOf(numbers.digits).sort();
      case "timeZone": return [...new Set(ZONE_NAMES.values())].filter(isPlace).sort();
      case "unit": return [...numbers.units];
      default: throw new RangeError(`Invalid key : ${name}`);
    }
  },
});
