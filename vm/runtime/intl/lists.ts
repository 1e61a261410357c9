// Joins the items of a list.

import { section } from "./data.ts";
import type { Width } from "./options.ts";
import { literal, type Part } from "./parts.ts";

export const LISTS = section("lists");
const KINDS = { conjunction: "standard", disjunction: "or", unit: "unit" };
export type ListType = keyof typeof KINDS;

/** Spanish and Hebrew conjunctions depend on the next word. */
function beforeWord(owner: string, separator: string, word: string): string {
  const language = owner.split("-")[0];
  if (language === "es" && /^(i|hi(?![ae]))/i.test(word)) return separator.replace(" y ", " e ");
  if (language === "es" && /^(h?o|8|11( |$))/i.test(word)) return separator.replace(" o ", " u ");
  return language === "he" && /^[^\u0591-\u05f4]/.test(word) ? separator.replace(/ו$/, "ו-") : separator;
}

export function listParts(owner: string, type: ListType, style: Width, items: Part[][]): Part[] {
  if (items.length < 2) return items.flat();
  const patterns = LISTS.get(owner)![style === "long" ? KINDS[type] : `${KINDS[type]}-${style}`];
  const [pair, start, middle, end] = patterns.map(pattern => pattern.split(/\{\d\}/));
  const [first, last] = items.length === 2 ? [pair, pair] : [start, end];
  const parts = items.flatMap((item, index) => {
    if (index === 0) return [literal(first[0]), ...item];
    if (index < items.length - 1) return [literal((index === 1 ? start : middle)[1]), ...item];
    return [
      literal(beforeWord(owner, last[1], item[0].value)),
      ...item,
      literal(last[2] + (first === last ? "" : first[2])),
    ];
  });
  return parts.filter(part => part.value || part.type !== "literal");
}
