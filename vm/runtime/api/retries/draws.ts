// Records the clock readings and random values of a try, and repeats them in the next one, so that it makes equal requests.
//
// Each value belongs to the request or inner step that follows it. A value is never sent with other contents than the first
// time: if a try makes another write from repeated values, `replan` makes the function start again with fresh ones.

import { fullText } from "../contents.ts";
import type { Outgoing } from "../records.ts";
import { takeLoggedUuid } from "../stored.ts";
import { countUse, isInThisTurn, scheduler } from "../tasks.ts";
import type { Drawer, Draws, Freshness, Journal, Replay, Request, Try } from "./records.ts";
import { hasSucceeded } from "./states.ts";

/** The most values that are recorded between two requests. */
export const DRAWS_MAX = 10_000;
/** A signature's time or nonce is drawn by an SDK, or just before or after the contents that it signs. */
const RENEWALS: Freshness[] = ["all", "packages", "clocks", "last", "first", "none"];
/** The number of requests in whose draws a value is sought. */
const LOOKAHEAD = 8;
/** The length in Base64 of 32 bytes, which suffice for any one id, nonce or key. */
const ONE_VALUE_MAX = 44;
/** The number of values that are sought in a write. */
const SOUGHT_MAX = 16;
/** A shorter text occurs in a write by chance. */
const SPELLING_MIN = 6;

function isFresh({ sources }: Draws, at: number, fresh: Freshness | undefined): boolean {
  if (fresh === "packages") return sources[at].includes("@");
  if (fresh === "clocks") return sources[at].startsWith("clock");
  return fresh === "all" || (fresh === "first" && at === 0) || (fresh === "last" && at === sources.length - 1);
}

function isRequest(drawer: Drawer): drawer is Request {
  return "kind" in drawer;
}

function recordedValue(current: Try, replay: Replay, source: string): unknown {
  const { drawers, cursors } = replay;
  while (drawers.at(-1)?.usedIn === current.number) drawers.pop();
  const isClock = source.startsWith("clock");
  // Concurrent code can draw for several requests before it makes the first.
  for (let ahead = 1; ahead <= LOOKAHEAD && ahead <= drawers.length; ahead++) {
    const drawer = drawers[drawers.length - ahead];
    const { draws } = drawer;
    if (!draws) continue;
    const cursor = cursors.get(drawer) ?? {};
    const at = draws.sources.indexOf(source, cursor[source]);
    // The clock stands still within a turn, however often the code reads it.
    if (at < 0 && isClock && replay.clock && isInThisTurn(replay.clock.at) && cursors.size <= 1) return draws.fresh ? undefined : replay.clock.value;
    if (at < 0 || drawer.usedIn === current.number) continue;
    cursor[source] = at + 1;
    cursors.set(drawer, cursor);
    if (draws.values[at] === undefined || isFresh(draws, at, draws.fresh)) return undefined;
    replay.lenders.add(drawer);
    if (isClock) replay.clock = { value: draws.values[at], at: Date.now() };
    return draws.values[at];
  }
  return undefined;
}

runtime.draw = function draw(source: string, fresh: unknown, current: Try): unknown {
  const logged = current.journal.loggedUuids && takeLoggedUuid(current, source);
  const recorded = (current.replay && recordedValue(current, current.replay, source)) ?? logged;
  const isBytes = typeof fresh === "object";
  const drawn = (current.drawn ??= { position: 0, sources: [], values: [] });
  drawn.sources.push(source);
  drawn.values.push(recorded ?? (isBytes ? runtime.encodeBase64(fresh as ArrayBuffer) : fresh));
  // A large buffer counts as many values.
  current.drawsLeft -= isBytes ? 1 + ((fresh as ArrayBuffer).byteLength >> 6) : 1;
  if (recorded === undefined) return fresh;
  return isBytes ? runtime.decodeBase64(recorded as string) : recorded;
};

/** Returns whether a try may have changed older data, and that has not been undone. */
function hasChanges(current: Try): boolean {
  return current.changedAt !== null || current.hasUndoLog === true;
}

/** Returns the values that the try has drawn since the last call. */
export function takeDraws(current: Try): Draws | undefined {
  const { drawn, replay } = current;
  if (!drawn) return undefined;
  drawn.position = ++current.journal.events;
  drawn.precedesChanges = !hasChanges(current);
  // An SDK draws for its own requests, whereas a generator of ids returns its value to the script.
  current.journal.hasOwnDraws ||= drawn.sources.some(source => !source.includes("@")) || scheduler("isInOwnCode");
  current.drawn = undefined;
  current.drawsLeft = DRAWS_MAX;
  if (!replay) return drawn;
  while (replay.cursors.has(replay.drawers.at(-1)!)) replay.cursors.delete(replay.drawers.pop()!);
  replay.clock = undefined;
  return drawn;
}

/** Returns the texts with which the usual encodings of a drawn value begin. */
function spellingsOf(source: string, value: unknown): string[] {
  if (typeof value === "number") {
    if (source.startsWith("clock")) return [String(value).slice(0, 9), new Date(value).toISOString().slice(0, 13)];
    return [10, 16, 36].map(radix => value.toString(radix).slice(2, 8));
  }
  const text = String(value);
  // It is a UUID, or else bytes in Base64.
  if (text.includes("-")) return [text.slice(0, 8)];
  const bytes = new Uint8Array(runtime.decodeBase64(text.slice(0, 8)) ?? []);
  const hex = Array.from(bytes.subarray(0, 4), it => it.toString(16).padStart(2, "0")).join("");
  const base64 = text.slice(0, 8);
  return [hex, base64, base64.replaceAll("+", "-").replaceAll("/", "_")];
}

/** Notes a write that contains a value which a package has drawn, and so differs from its own repetition in a loop. */
export function noteUniqueValues({ journal }: Try, outgoing: Outgoing, draws: Draws): void {
  if (outgoing.isRead || journal.hasOwnDraws) return;
  // Most SDKs draw only for their headers and logs, and their writes are compared exactly.
  const text = fullText(outgoing);
  const isSent = (value: unknown, at: number): boolean => spellingsOf(draws.sources[at], value).some(it => it.length >= SPELLING_MIN && text.includes(it));
  journal.hasOwnDraws = draws.values.slice(0, SOUGHT_MAX).some(isSent);
}

/** Replaces the recorded values with this try's, once it has repeated every write and so has shown that they fit. */
export function adoptDraws({ journal, number, replay }: Try): void {
  if (!replay?.redrawn.size || [...replay.expected].some(it => !it.isOptional && !hasSucceeded(it))) return;
  for (const drawer of drawersOf(journal)) drawer.draws!.isSkipped = drawer.usedIn !== number;
  for (const [drawer, draws] of replay.redrawn) drawer.draws = draws;
  replay.redrawn.clear();
}

/** Returns the requests and inner steps whose values a new try repeats, the first one last. */
export function drawersOf({ requests, steps }: Journal): Drawer[] {
  const all: Drawer[] = [...requests, ...(steps?.values() ?? [])];
  return all.filter(({ draws }) => draws && !draws.isSkipped).sort((left, right) => right.draws!.position - left.draws!.position);
}

function setFreshness(journal: Journal, fresh: Freshness): void {
  for (const request of journal.requests) {
    if (request.draws && (request.isIssuer || !hasSucceeded(request))) request.draws.fresh = fresh;
  }
}

/** Makes the next try sign its unanswered requests again, because the receiver has rejected one. */
export function renewDraws(journal: Journal): void {
  const open = journal.requests.flatMap(request => (request.draws && !hasSucceeded(request) ? [request.draws] : []));
  const selections = RENEWALS.map(fresh => open.flatMap(draws => draws.sources.map((_, at) => Number(isFresh(draws, at, fresh)))).join(""));
  const isDistinct = (fresh: Freshness, at: number): boolean =>
    fresh === "none" ? open.length > 0 : selections[at].includes("1") && selections.indexOf(selections[at]) === at;
  journal.renewals = RENEWALS.filter(isDistinct).slice(1);
  setFreshness(journal, "all");
}

/** Returns whether the try has taken values from another write, whose nonce must not accompany this one. */
export function hasForeignNonce({ number }: Try, { lenders }: Replay, request: Request): boolean {
  if (request.state.is === "answered" || !request.identity!.isSigned) return false;
  return [...lenders].some(lender => lender.usedIn !== number && isRequest(lender) && lender.identity?.isSigned);
}

/**
 * Forgets the random values with which a try may have filled a pool, if its changes are kept. Other code may take ids from that
 * pool, and filling it with the same values would give them out again.
 */
export function forgetPooled(current: Try): void {
  if (!hasChanges(current)) return;
  for (const { draws } of drawersOf(current.journal)) {
    if (!draws || draws.precedesChanges) continue;
    const { sources, values } = draws;
    const counts = new Map<string, number>();
    for (const source of sources) countUse({ counts }, source);
    const isSeveral = (at: number): boolean => counts.get(sources[at])! > 1 || String(values[at]).length > ONE_VALUE_MAX;
    draws.values = values.map((value, at) => (isSeveral(at) && !sources[at].startsWith("clock") ? undefined : value));
  }
}

/** Selects other values for the next try, after this one has made an unexpected write. Returns false if none remain. */
export function replan({ journal, number }: Try, replay: Replay, hasConflict: boolean): boolean {
  const renewal = hasConflict ? journal.renewals?.shift() : undefined;
  if (renewal) {
    setFreshness(journal, renewal);
    return true;
  }
  // Without a conflict, the values of a repeated read have reached no receiver in another write.
  const lenders = [...replay.lenders].filter(lender => lender.draws && (hasConflict || lender.usedIn !== number));
  const isFinished = (drawer: Drawer): boolean =>
    drawer.usedIn !== number && (isRequest(drawer) ? drawer.state.is === "answered" : drawer.state === "completed");
  if (lenders.some(isFinished)) {
    // The function remembers what it has done, as with a cached token, and so drew the values of another request.
    for (const drawer of drawersOf(journal).filter(isFinished)) drawer.draws!.isSkipped = true;
  } else {
    for (const lender of lenders) lender.draws!.fresh = "all";
  }
  return lenders.length > 0;
}
