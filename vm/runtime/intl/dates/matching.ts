// Finds the pattern of a locale for a skeleton, with the results of ICU's `DateTimePatternGenerator`.

import type { Candidate, DateLocale } from "./locales.ts";
import {
  combine,
  DATE_MASK,
  FIELD_OF,
  FIELDS,
  FRACTION,
  HOUR,
  isLiteral,
  isNumeric,
  MINUTE,
  MONTH,
} from "./patterns.ts";
import { parsePattern, type Pattern, SECOND, type Skeleton, skeletonOf, WEEKDAY, YEAR, ZONE } from "./patterns.ts";

const MISSING_FIELD_DISTANCE = 4096;

interface Request extends Skeleton {
  /** The text before fractions of a second. */
  decimal: string;
  /** Whether the hour keeps the length that the locale prefers. */
  keepsHour: boolean;
}

/** Returns the closest candidate that has no fields outside `mask`. */
function closest(locale: DateLocale, wanted: Skeleton, mask: number): Candidate {
  const candidates = locale.byMask.get(mask) ?? locale.candidates;
  let best = candidates[0];
  let least = Infinity;
  if (candidates.length === 1) return best;
  for (const candidate of candidates) {
    if (candidate.mask & ~mask) continue;
    let distance = 0;
    for (let field = 0; field <= ZONE; field++) {
      if (!(mask & (1 << field))) continue;
      const form = candidate.forms[field];
      distance += form ? Math.abs(form - wanted.forms[field]) : MISSING_FIELD_DISTANCE;
    }
    if (distance < least || (distance === least && candidate.mask < best.mask)) {
      best = candidate;
      least = distance;
    }
  }
  return best;
}

/** Gives the fields of a candidate the requested lengths. */
function adjust(candidate: Candidate, wanted: Request): Pattern {
  return candidate.pattern.map(token => {
    if (isLiteral(token)) return token;
    const field = FIELD_OF[token[0]];
    const request = wanted.tokens[field];
    if (!request || request === token || field === MINUTE || field === SECOND) return token;
    if (field === HOUR && wanted.keepsHour) return token;
    let length = request[0] === "E" ? Math.max(3, request.length) : request.length;
    if (candidate.isStated) {
      const isOtherKind = isNumeric(token) !== candidate.forms[field] > 0;
      if (candidate.tokens[field].length === length || isOtherKind) length = token.length;
    }
    const keepsLetter = field === HOUR || field === MONTH || field === WEEKDAY || field === YEAR;
    return (keepsLetter ? token : request)[0].repeat(length);
  });
}

/** Covers the fields of `mask`, by appending to the closest pattern those that it lacks. */
function cover(locale: DateLocale, wanted: Request, mask: number): Pattern {
  const first = closest(locale, wanted, mask);
  let pattern = adjust(first, wanted);
  let missing = mask & ~first.mask;
  while (missing) {
    if (missing & (1 << FRACTION) && mask & ~missing & (1 << SECOND)) {
      const fraction = [`'${wanted.decimal}`, wanted.tokens[FRACTION]];
      pattern = pattern.flatMap(token => (token[0] === "s" ? [token, ...fraction] : token));
      missing &= ~(1 << FRACTION);
      continue;
    }
    const next = closest(locale, wanted, missing);
    const template = locale.appended[FIELDS[31 - Math.clz32(next.mask)]] ?? "{0} ├'F14': {1}┤";
    pattern = combine(parsePattern(template), pattern, adjust(next, wanted));
    missing &= ~next.mask;
  }
  return pattern;
}

export function bestPattern(locale: DateLocale, fields: Pattern, decimal: string, keepsHour: boolean): Pattern {
  const wanted = { ...skeletonOf(fields), decimal, keepsHour };
  const date = wanted.mask & DATE_MASK;
  const time = wanted.mask & ~DATE_MASK;
  if (!date || !time || locale.byMask.has(wanted.mask)) return cover(locale, wanted, wanted.mask);
  const month = wanted.tokens[MONTH].length;
  const style = month === 4 ? (wanted.tokens[WEEKDAY] ? 0 : 1) : month === 3 ? 2 : 3;
  return combine(locale.joiners[style], cover(locale, wanted, time), cover(locale, wanted, date));
}
