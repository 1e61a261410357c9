// Once a step has failed, stops a write with which the script's reaction may repeat an effect.
//
// A step has failed if it has thrown, was cancelled, has lost a race against a timer, or has given up on a request.
// Without such a failure, the script would make the same writes on a perfect network, so they are its author's.

import { fullText } from "../contents.ts";
import { labelOf } from "../operator.ts";
import { lostCall } from "../races.ts";
import type { Frame, Message, Outgoing, Step } from "../records.ts";
import { scheduler } from "../tasks.ts";
import { describeRequest, identityOf } from "./identity.ts";
import type { Request } from "./records.ts";
import { hasSucceeded, isInDoubt } from "./states.ts";

/** A turn copies each list that it changes, so older hashes are moved into chunks of this length. */
const CHUNK_LENGTH = 256;
/** This bounds the state of an endless loop. */
const CHUNKS_MAX = 16;
const ROUTES_MAX = 256;
/** A longer write takes too long to search for ids. */
const SHAPE_TEXT_MAX = 16_384;
const NO_MESSAGE = {};
const SUCCEEDED = "which has succeeded before a step failed";
const DROPPED = "which may have succeeded before a step failed, like any further write to that route, because the run has made more writes than it can remember";
const ADVICE = "if both are meant, use `--resend`, and give the step `repeat: true` for later runs";

/** What a frame remembers of its writes. */
export interface Writes {
  /** The hashes of the latest writes that have succeeded. One that occurs twice is meant to be repeated. */
  done: number[];
  /** Those of the first writes, in chunks. */
  older?: number[][];
  /** Whether hashes between those two have been dropped. */
  hasGap?: boolean;
  /** Present if a step has failed after such a gap. It has the routes on which a write has been decided since. */
  decidedRoutes?: Set<string>;
  /** The hashes that had occurred once when a step failed. */
  suspects?: Set<number>;
  /** The writes of the steps that have lost a race, and may still be running. */
  late?: Request[];
  /** The routes on which a step has failed. */
  failedRoutes?: Set<string>;
  /** Those on which that has happened again. Their writes are compared with all earlier ones, not only with the suspects. */
  routesFailedAgain?: Set<string>;
  /** The writes that failed steps have left in doubt. */
  doubts?: Request[];
}

declare module "../records.ts" {
  interface Frame {
    written?: Writes;
    /** Its running steps, and its requests outside steps. In a module's variable, their functions would block a deploy. */
    running?: Map<Step, Request | undefined>;
    /** The value of `timerWins` when it has last looked for losers. */
    timerWins?: number;
  }

  interface Step {
    /** The hashes under which its frame remembers its writes, if it may be undone or continued. */
    remembered?: number[];
  }
}

/** How often `runtime.hasTimerWon` has been found set. */
let timerWins = 0;

runtime.hasTimerWon = false;

/** The VM sets `hasDrawn` when code outside steps reads the time or a random value, and keeps the latest UUIDs here. */
const outside = (runtime.outside = { hasDrawn: false, uuids: "" });

/** A write with a time or a random value equals no other, so its step's name and its route stand in for its contents. */
function hashOfPlace({ name }: Step, kind: string): number {
  return scheduler("hash", name, kind, "place");
}

/** Another step may well begin like one that has failed, for example with a login. */
function hashInStep({ name }: Step, hash: number): number {
  return scheduler("hash", name, hash);
}

export function hasLostRace({ promise }: Step): boolean {
  return promise !== undefined && scheduler("fateOf", promise, undefined) === "timed out";
}

function writesOf(frame: Frame): Writes {
  return (frame.written ??= { done: [] });
}

/** Counts the losers of races as failed. They still run, so nothing else tells of them. */
function noteLosers(frame: Frame): void {
  if (runtime.hasTimerWon) timerWins++;
  runtime.hasTimerWon = false;
  frame.timerWins = timerWins;
  const call = lostCall(frame);
  if (call) noteFailedRoute(frame, call.kind);
  const running = frame.running ?? new Map<Step, Request | undefined>();
  const late: Request[] = [];
  for (const [step, alone] of running) {
    if (!hasLostRace(step)) continue;
    const requests = alone ? [alone] : (step.journal?.requests ?? []);
    for (const request of requests) if (!request.isRead) late.push(request);
    noteFailedRoute(frame, requests.at(-1)?.kind ?? step.name);
  }
  if (frame.written) frame.written.late = late;
}

/** Returns a write to the same route whose step still runs although it has lost a race. */
export function lateWrite({ written, running }: Frame, step: Step | undefined, { kind }: Outgoing): Request | undefined {
  return written?.late?.findLast(it => it.kind === kind && it.step !== step && running!.has(it.step) && hasLostRace(it.step));
}

export function followsFailure(frame: Frame): boolean {
  if (runtime.hasTimerWon || (frame.timerWins ?? 0) !== timerWins) noteLosers(frame);
  return frame.written?.failedRoutes !== undefined;
}

export function noteNewWrite(request: Request, { type, kind, message }: Outgoing): void {
  const { url, base64, body } = (type === "http" ? message : NO_MESSAGE) as Message;
  // Headers are left out, because a retry may have other keys and tokens.
  request.hash = scheduler("hash", kind, url ?? message, base64 ?? body);
  if (!outside.hasDrawn) return;
  outside.hasDrawn = false;
  // Only a loop that draws in each round makes a second write with this hash.
  request.drawnPlace = scheduler("hash", request.step.name, kind, "drawn");
}

export function noteShape(request: Request, outgoing: Outgoing): void {
  const text = fullText(outgoing);
  if (text.length > SHAPE_TEXT_MAX) return;
  const shape = text.replace(/[\w-]{8,}/g, word => (/[\dA-Z]/.test(word) ? "*" : word));
  if (shape !== text) request.shape = hashInStep(request.step, scheduler("hash", request.kind, shape, "shape"));
}

function moveOlderHalf(writes: Writes): void {
  const chunk = writes.done.splice(0, CHUNK_LENGTH);
  if ((writes.older ??= []).length < CHUNKS_MAX) writes.older.push(chunk);
  else writes.hasGap = true;
}

function remember(writes: Writes, request: Request, isPartOfFailure: boolean): void {
  const { step, kind, draws } = request;
  const isUnique = draws?.sources.some(source => !source.includes("@"));
  if (!isUnique) rememberHash(writes, step, isPartOfFailure ? hashInStep(step, request.hash!) : request.hash!, isPartOfFailure);
  // A value that was drawn before another request, by an outer step or by a package may or may not be in this write.
  if (isUnique || hasOwnDraws(step)) rememberHash(writes, step, hashOfPlace(step, kind), isPartOfFailure);
  else if (request.shape !== undefined) rememberHash(writes, step, request.shape, isPartOfFailure);
  if (request.drawnPlace !== undefined) rememberHash(writes, step, request.drawnPlace, isPartOfFailure);
}

function hasOwnDraws({ journal, caller }: Step): boolean {
  return journal?.hasOwnDraws === true || (caller.step !== undefined && hasOwnDraws(caller.step));
}

function rememberHash(writes: Writes, step: Step, hash: number, isPartOfFailure: boolean): void {
  if (step.options.undo || step.caller.step || isPartOfFailure) (step.remembered ??= []).push(hash);
  addDone(writes, hash);
}

function addDone(writes: Writes, hash: number): void {
  // An operator, or the option `repeat`, has let a suspect pass, so it is meant.
  if (writes.suspects?.delete(hash)) writes.done.push(hash);
  if (writes.done.push(hash) > 2 * CHUNK_LENGTH) moveOlderHalf(writes);
}

function noteSuspects(writes: Writes): void {
  const seen = new Set<number>();
  const singles = new Set<number>();
  for (const hash of writes.done.concat(...(writes.older ?? []))) {
    if (seen.has(hash)) singles.delete(hash);
    else singles.add(hash);
    seen.add(hash);
  }
  writes.suspects = singles;
  if (writes.hasGap) writes.decidedRoutes = new Set();
}

function isSuspect({ suspects, routesFailedAgain, done, older = [] }: Writes, kind: string, hashes: number[]): boolean {
  if (suspects && hashes.some(it => suspects.has(it))) return true;
  if (!routesFailedAgain?.has(kind)) return false;
  const lists = [done, ...older].filter(it => it.includes(hashes[0]));
  return lists.length === 1 && lists[0].indexOf(hashes[0]) === lists[0].lastIndexOf(hashes[0]);
}

/** Returns true once for each route, if a write to it may repeat one whose hash has been dropped. */
function mayRepeatDropped({ decidedRoutes }: Writes, kind: string): boolean {
  if (!decidedRoutes || decidedRoutes.has(kind) || decidedRoutes.size >= ROUTES_MAX) return false;
  decidedRoutes.add(kind);
  return true;
}

function noteFailure(writes: Writes, step: Step, requests: Request[]): void {
  // A step with a fallback has said that the script goes on regardless.
  const doubts = step.options.otherwise ? [] : requests.filter(it => isInDoubt(it) && !it.isForToken && it.hash !== undefined);
  writes.doubts = [...(writes.doubts ?? []), ...doubts];
  noteFailedRoute(step.caller.frame, requests.at(-1)?.kind ?? step.name);
}

/** A write between two failures of one route reacts to them, as a reminder does between two attempts to charge. */
export function noteFailedRoute(frame: Frame, route: string): void {
  const writes = writesOf(frame);
  const routes = (writes.failedRoutes ??= new Set());
  if (routes.has(route)) return void (writes.routesFailedAgain ??= new Set()).add(route);
  if (routes.size >= ROUTES_MAX) {
    routes.clear();
    writes.routesFailedAgain = undefined;
  }
  routes.add(route);
  noteSuspects(writes);
}

/** Records a write of a step that has ended, or one outside steps. */
export function noteWrite(request: Request, isDone: boolean, isPartOfFailure: boolean): void {
  const { step } = request;
  if (isDone && !step.isUndo && !request.isForToken && step.options.key === undefined) remember(writesOf(step.caller.frame), request, isPartOfFailure);
}

export function noteFailedStep(step: Step, requests: Request[]): void {
  const writes = writesOf(step.caller.frame);
  for (const request of requests) if (request.hash !== undefined) noteWrite(request, hasSucceeded(request), step.state === "running");
  if (step.isUndo) return;
  // The enclosing step is still running, so its writes are not remembered yet.
  for (const request of step.caller.step?.journal?.requests ?? []) if (request.hash !== undefined) noteWrite(request, hasSucceeded(request), true);
  noteFailure(writes, step, requests);
}

/** Records a call of a worker outside steps that has returned nothing. One with a result may be a read, which loops repeat. */
export function noteCommand(frame: Frame, kind: string, message: unknown): void {
  addDone(writesOf(frame), scheduler("hash", kind, message));
}

/** Returns why an operator must decide about a call of a worker outside steps. */
export function commandRisk(frame: Frame, kind: string, message: unknown): string | undefined {
  if (!followsFailure(frame)) return undefined;
  if (isSuspect(frame.written!, kind, [scheduler("hash", kind, message)])) return SUCCEEDED;
  return mayRepeatDropped(frame.written!, kind) ? DROPPED : undefined;
}

function forget(writes: Writes, hash: number): void {
  const without = (hashes: number[]): number[] => (hashes.includes(hash) ? hashes.filter(it => it !== hash) : hashes);
  writes.done = without(writes.done);
  writes.older &&= writes.older.map(without);
  writes.suspects?.delete(hash);
}

/** A step that continues has its own journal for what it has done, and one that was undone has done nothing. */
export function forgetWrites(step: Step): void {
  const writes = step.caller.frame.written;
  if (!writes) return;
  writes.doubts &&= writes.doubts.filter(it => it.step !== step);
  step.remembered?.forEach(hash => forget(writes, hash));
  step.remembered = undefined;
  step.journal?.steps?.forEach(inner => inner.state !== "completed" && inner.caller && forgetWrites(inner));
}

/** Removes and returns a write of a failed step that the script takes for one without an effect. */
function takeDoubt({ written }: Frame, isMeant: (doubt: Request) => boolean): Request | undefined {
  const at = written?.doubts?.findIndex(it => (isInDoubt(it) || hasSucceeded(it)) && isMeant(it)) ?? -1;
  return at < 0 ? undefined : written!.doubts!.splice(at, 1)[0];
}

/** A hash leaves out the headers, in which the writes for two orders or two accounts may differ alone. */
function hasEqualHeaders(left: Request, right: Request): boolean {
  return identityOf(left).contents === identityOf(right).contents && identityOf(left).credentials === identityOf(right).credentials;
}

/** Lets a new write continue an equal one in doubt, with the same key. Returns false if there is none. */
export function continueDoubt(request: Request): boolean {
  const { options, caller } = request.step;
  const isEqual = (it: Request): boolean => it.state.is !== "open" && it.hash === request.hash && hasEqualHeaders(it, request);
  const earlier = options.repeat || options.key !== undefined ? undefined : takeDoubt(caller.frame, isEqual);
  if (!earlier) return false;
  const { key, firstKey, state, isReported, hasConsent, trustedStatus, wasUnanswered } = earlier;
  Object.assign(request, { key, firstKey, state, isReported, hasConsent, trustedStatus, wasUnanswered });
  return true;
}

/** Returns why an operator must decide about a new write. `late` is the result of `lateWrite` before it was added. */
export function repetitionRisk({ step, kind, hash, shape, drawnPlace }: Request, late: Request | undefined): string | undefined {
  const { options, caller: { frame } } = step;
  if (step.isUndo || options.repeat || options.key !== undefined || !frame.written) return undefined;
  if (isSuspect(frame.written, kind, [hash!, hashInStep(step, hash!), hashOfPlace(step, kind), shape ?? hash!, drawnPlace ?? hash!])) {
    return `${SUCCEEDED} (${ADVICE})`;
  }
  if (mayRepeatDropped(frame.written, kind)) return `${DROPPED} (${ADVICE})`;
  const doubt = takeDoubt(frame, it => it.kind === kind) ?? late;
  return doubt && `although ${labelOf(doubt.step)} may have performed ${describeRequest(doubt)} (${ADVICE}, or the failed one \`otherwise\`)`;
}
