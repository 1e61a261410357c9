// Guesses whether two requests are the same although their texts differ.

import { scheduler } from "../tasks.ts";
import type { Log } from "./records.ts";

const DAY = 86_400_000;
/** How far from now a number can be and still count as a time. */
const TIME_RANGE = 400 * DAY;
/** The shortest run of differing characters that can be a random value. */
const RANDOM_LENGTH_MIN = 6;

const TIME = /\d{4}-\d\d-\d\d(?:T\d\d(?::|%3A)\d\d(?:(?::|%3A)\d\d(?:\.\d+)?)?Z?)?|(?<![\da-f])\d{9,10}(?:\d{3}|\.\d+)?(?![\da-f])/g;
const URL_TOKEN = /[\w%+-]+|[^]/g;
const BODY_TOKEN = /[\w%+/-]+=*(?![\w%+/-])|[\w%+/-]+|[^]/g;

function timeOf(text: string): number {
  if (text.includes("-")) return Date.parse(text.replaceAll("%3A", ":"));
  return text.length >= 12 && !text.includes(".") ? Number(text) : 1000 * Number(text);
}

/** Returns whether the clock, read again in a later try, explains why `old` has become `fresh`. */
function isLaterTime(old: string, fresh: string, log: Log): boolean {
  const [before, after, now] = [timeOf(old), timeOf(fresh), Date.now()];
  if (fresh.length === 10 && fresh.includes("-")) return now - after < DAY && after <= now && log.startedAt - before < DAY;
  return Math.abs(after - now) < TIME_RANGE && after >= before && after - before <= now - log.startedAt + 1000;
}

/** Returns whether this try has generated the part of `fresh` that differs from `old`. */
function isGenerated(old: string, fresh: string): boolean {
  let [start, end] = [0, 0];
  while (start < fresh.length && old[start] === fresh[start]) start++;
  while (start + end < fresh.length && old.at(-1 - end) === fresh.at(-1 - end)) end++;
  const middle = fresh.slice(start, fresh.length - end);
  return middle.length >= RANDOM_LENGTH_MIN && scheduler("isNew", middle);
}

function split(text: string): [times: string[], tokens: string[]] {
  const rest = text.replace(TIME, "\0");
  const body = rest.indexOf("\n");
  return [text.match(TIME) ?? [], [...(rest.slice(0, body).match(URL_TOKEN) ?? []), ...(rest.slice(body).match(BODY_TOKEN) ?? [])]];
}

function allPairs(old: string[], fresh: string[], isExplained: (old: string, fresh: string) => boolean): boolean {
  return old.length === fresh.length && old.every((one, at) => one === fresh[at] || isExplained(one, fresh[at]));
}

/** Returns whether two texts differ only in timestamps and random values. */
export function isSame(old: string, fresh: string, log: Log): boolean {
  if (old === fresh) return true;
  const [before, after] = [split(old), split(fresh)];
  return allPairs(before[0], after[0], (one, other) => isLaterTime(one, other, log)) && allPairs(before[1], after[1], isGenerated);
}
