// Adds and removes the script and region that a language most likely has.

import regions from "../libraries/intl-regions.cjs";
import { lookUp } from "./tables.ts";
import { baseName, type Tag } from "./tags.ts";

/** `rare-languages.ts` adds a table. */
export const LIKELY = [regions.likely];

export function maximize(tag: Tag): Tag {
  const { language, script, region } = tag;
  if (language !== "und" && script && region) return tag;
  const keys = [`${language}-${script}-${region}`, `${language}-${script}`, `${language}-${region}`, language];
  for (const key of keys.filter(it => !it.includes("-undefined"))) {
    const likely = LIKELY.map(table => lookUp(table, key))
      .find(Boolean)
      ?.split("-");
    if (likely) return { ...tag, language: likely[0], script: script ?? likely[1], region: region ?? likely[2] };
  }
  return tag;
}

export function minimize(tag: Tag): Tag {
  const full = maximize(tag);
  const shorter = [{ script: undefined, region: undefined }, { script: undefined }, { region: undefined }];
  return (
    shorter.map(removed => ({ ...full, ...removed })).find(it => baseName(maximize(it)) === baseName(full)) ?? full
  );
}
