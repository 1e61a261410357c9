// The date patterns of the program's locales, parsed once for all instances.

import { type DateData, section } from "../data.ts";
import { FIELDS, parsePattern, type Pattern, type Skeleton, skeletonOf } from "./patterns.ts";

export interface Candidate extends Skeleton {
  pattern: Pattern;
  /** Whether the locale states the skeleton, and so has chosen the lengths of the pattern's fields for it. */
  isStated: boolean;
}

type Parsed = "dateStyles" | "timeStyles" | "joiners";

export interface DateLocale extends Omit<DateData, Parsed | "formats">, Record<Parsed, Pattern[]> {
  candidates: Candidate[];
  /** The candidates by their masks. */
  byMask: Map<number, Candidate[]>;
}

function candidatesOf({ dateStyles, timeStyles, formats }: DateData): Candidate[] {
  const candidates = new Map<string, Candidate>();
  const bases = new Set<string>();
  for (const text of [...FIELDS, ...timeStyles, ...dateStyles]) {
    const pattern = parsePattern(text);
    const skeleton = skeletonOf(pattern);
    const base = skeleton.tokens.map((token, field) => (skeleton.forms[field] > 0 ? token[0] : token)).join("");
    if (!bases.has(base)) candidates.set(skeleton.tokens.join(""), { ...skeleton, pattern, isStated: false });
    bases.add(base);
  }
  for (const key of Object.keys(formats).sort()) {
    const skeleton = skeletonOf(parsePattern(key));
    candidates.set(skeleton.tokens.join(""), { ...skeleton, pattern: parsePattern(formats[key]), isStated: true });
  }
  // The first of equally good candidates wins, and ICU orders them by their first letter.
  const initial = (candidate: Candidate): number => candidate.tokens.join("").charCodeAt(0);
  return [...candidates.values()].sort((left, right) => initial(left) - initial(right));
}

function prepare(data: DateData): DateLocale {
  const { formats: _formats, dateStyles, timeStyles, joiners, ...rest } = data;
  const candidates = candidatesOf(data);
  return {
    ...rest,
    dateStyles: dateStyles.map(parsePattern),
    timeStyles: timeStyles.map(parsePattern),
    joiners: joiners.map(parsePattern),
    candidates,
    byMask: Map.groupBy(candidates, candidate => candidate.mask),
  };
}

export const DATES = new Map([...section("dates")].map(([tag, data]) => [tag, prepare(data)]));
