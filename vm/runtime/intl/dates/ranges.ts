// Formats a range of times, with the results of ICU's `DateIntervalFormat`.

import { fill, merged, type Part, withSource } from "../parts.ts";
import { dateParts, type LocalTime, localTime } from "./format.ts";
import { type DateLocale, DATES } from "./locales.ts";
import {
  combine,
  DAY,
  ERA,
  FIELD_OF,
  FIELDS,
  FRACTION,
  HOUR,
  isLiteral,
  isNumeric,
  MINUTE,
  MONTH,
} from "./patterns.ts";
import { parsePattern, type Pattern, PERIOD, SECOND, WEEKDAY, YEAR, ZONE } from "./patterns.ts";
import { type DateSettings, patternFor, withHourCycle } from "./settings.ts";

/** Returns the largest field in which two times differ. */
function largestDifference(start: LocalTime, end: LocalTime): number | undefined {
  const values = ({ date, era, year, month, day }: LocalTime): unknown[] => [
    era,
    year,
    month,
    undefined,
    day,
    date.getUTCHours() < 12,
    date.getUTCHours(),
    date.getUTCMinutes(),
    date.getUTCSeconds(),
    date.getUTCMilliseconds(),
  ];
  const last = values(end);
  const field = values(start).findIndex((value, index) => value !== last[index]);
  return field < 0 ? undefined : field;
}

/** The letters that stand for others in the skeletons of intervals. */
const USUAL_LETTERS: Record<string, string | undefined> = { L: "M", c: "E", e: "E", K: "h", k: "H", z: "v" };
const usual = (token: string): string => USUAL_LETTERS[token[0]] ?? token[0];

/** Returns the closest skeleton with the same fields. */
function closestSkeleton(data: DateLocale, fields: Pattern): string | undefined {
  const wanted = new Map<string, number>();
  for (const token of fields) {
    if ("Lc".includes(token[0])) return undefined;
    const letter = usual(token);
    const isShort = letter === "M" ? token.length < 3 : letter === "E" ? token.length < 4 : "dhHmv".includes(letter);
    if (letter !== "a" && letter !== "b") wanted.set(letter, isShort ? 1 : token.length);
  }
  let best: string | undefined;
  let least = Infinity;
  for (const skeleton of Object.keys(data.intervals)) {
    const letters = [...new Set(skeleton)];
    if (letters.length !== wanted.size) continue;
    let distance = 0;
    for (const letter of letters) {
      const [length, request] = [skeleton.split(letter).length - 1, wanted.get(letter) ?? Infinity];
      distance += (letter === "M" && length < 3 !== request < 3 ? 256 : 0) + Math.abs(length - request);
    }
    if (distance < least) [best, least] = [skeleton, distance];
  }
  return best;
}

/** Returns the locale's pattern for both ends, in which the fields that differ occur twice. */
function intervalPattern(data: DateLocale, fields: Pattern, difference: number): Pattern | undefined {
  let skeleton = closestSkeleton(data, fields);
  if (skeleton === undefined) return undefined;
  const letter = FIELDS[difference];
  const own = data.intervals[skeleton];
  let text = own[letter];
  if (difference === PERIOD || difference === HOUR) {
    text = (difference === PERIOD ? (own.a ?? own.B) : undefined) ?? own.h ?? own.H;
  } else if (text === undefined && difference < DAY && !skeleton.includes(letter)) {
    // The range needs a field that was not requested, such as the year if it spans the new year.
    const needsMonth = difference < MONTH && !skeleton.includes("M") && data.intervals[`M${skeleton}`];
    skeleton = letter + (needsMonth ? "M" : "") + skeleton;
    text = data.intervals[skeleton]?.[letter];
  }
  if (text === undefined) return undefined;
  return parsePattern(text).map(token => {
    const request = isLiteral(token) ? undefined : fields.find(field => usual(field) === usual(token));
    if (!request || FIELD_OF[token[0]] === HOUR || token[0] === "m") return token;
    if (token[0] === "v") return request[0];
    const stated = skeleton.split(usual(token)).length - 1;
    const isLonger = request.length > stated && token.length === stated && (token[0] === "y" || !isNumeric(request));
    return isLonger ? token[0].repeat(request.length) : token;
  });
}

/** Marks the parts from the first to the last of those that differ between both ends. */
function markEnds(start: Part[], end: Part[]): Part[][] {
  const mark = (parts: Part[], others: Part[], source: string): Part[] => {
    const isRepeated = (part: Part): boolean =>
      part.type !== "literal" && others.some(other => other.type === part.type);
    const [first, last] = [parts.findIndex(isRepeated), parts.findLastIndex(isRepeated)];
    return parts.map((part, index) => (index >= first && index <= last ? { ...part, source } : part));
  };
  return [mark(start, end, "startRange"), mark(end, start, "endRange")];
}

function differingParts(settings: DateSettings, start: LocalTime, end: LocalTime): Part[] | undefined {
  const difference = largestDifference(start, end);
  const data = DATES.get(settings.owner)!;
  const fields = settings.pattern.filter(token => !isLiteral(token));
  const has = (field: number): boolean => fields.some(token => FIELD_OF[token[0]] === field);
  const smallest = [FRACTION, SECOND, MINUTE, HOUR, PERIOD, DAY, WEEKDAY, MONTH, YEAR, ERA].find(has) ?? ZONE;
  if (difference === undefined || difference > (smallest === WEEKDAY ? DAY : smallest)) return undefined;

  const patternOf = (tokens: Pattern): Pattern => patternFor(settings, tokens, true);
  const bothEnds = (pattern: Pattern): Part[] => {
    return fill(
      data.intervalFallback,
      markEnds(dateParts(settings, start, pattern), dateParts(settings, end, pattern)),
    );
  };
  const date = fields.filter(token => FIELD_OF[token[0]] <= DAY);
  const time = fields.filter(token => FIELD_OF[token[0]] > DAY);
  if (time.length > 0 && difference <= DAY) {
    if (date.length > 0 && (has(difference) || closestSkeleton(data, time) === undefined))
      return bothEnds(patternOf(fields));
    const needed = [ERA, YEAR, MONTH, DAY].filter(
      field => field >= (date.length > 0 ? difference : Math.min(difference, YEAR)),
    );
    return bothEnds(patternOf([...needed.filter(field => !has(field)).map(field => FIELDS[field]), ...fields]));
  }
  const varying = time.length > 0 ? time : date;
  const interval = intervalPattern(data, varying, difference);
  let parts: Part[];
  if (interval) {
    const pattern = withHourCycle(interval, settings.hourCycle);
    const isRepeat = (token: string, index: number): boolean =>
      !isLiteral(token) && pattern.findIndex(other => usual(other) === usual(token)) < index;
    const split = pattern.some(isRepeat) ? pattern.findIndex(isRepeat) : pattern.length;
    parts = markEnds(
      dateParts(settings, start, pattern.slice(0, split)),
      dateParts(settings, end, pattern.slice(split)),
    ).flat();
  } else {
    parts = bothEnds(patternOf(date.length > 0 ? varying.map(token => token.replace("zzzz", "z")) : fields));
  }
  if (time.length === 0 || date.length === 0) return parts;
  const shared = interval ? date : date.map(token => (token === "dd" || token === "MM" ? token[0] : token));
  const joined = combine(parsePattern(data.rangeJoiner), ["{0}"], patternOf(shared));
  return joined.flatMap(token => (token === "{0}" ? parts : dateParts(settings, start, [token])));
}

/** Returns `undefined` if both ends look the same. */
export function rangeParts(settings: DateSettings, start: number, end: number): Part[] | undefined {
  const parts = differingParts(settings, localTime(settings, start), localTime(settings, end));
  return parts && merged(withSource(parts, "shared"));
}
