// Adds requests and inner steps to the journal of a step, and prepares it for another try.

import { isForToken, withText } from "../contents.ts";
import { labelOf, resumes } from "../operator.ts";
import { inherited } from "../options.ts";
import type { Message, Outgoing, Step, Task } from "../records.ts";
import { takeLoggedWrite } from "../stored.ts";
import { countUse, scheduler } from "../tasks.ts";
import { DRAWS_MAX, adoptDraws, drawersOf, takeDraws } from "./draws.ts";
import { mayHaveActed } from "./effects.ts";
import { keyLifetimeOf } from "./hosts.ts";
import { compact, identityOf, quote } from "./identity.ts";
import { newMark } from "./overtaking.ts";
import type { Draws, Journal, Replay, Request, Try } from "./records.ts";
import { noteNewWrite, noteShape } from "./repeats.ts";
import { NEW, assumeSent, hasSucceeded, isInDoubt, outcomeOf, reopen } from "./states.ts";
import { givenUpIn, isMissed, isWithdrawn } from "./waits.ts";

/** The most that a step stores of the answers to its reads. A later try sends further ones again. */
const READ_BYTES_MAX = 2 << 20;
const BYTES_PER_READ = 256;

export function newJournal({ id, generation }: Step): Journal {
  return { id: `${id}\0${generation}`, startedAt: Date.now(), tries: 0, failures: 0, requests: [], events: 0, lastWrite: 0, reads: 0, readBytes: 0 };
}

export function newRequest(step: Step, key: string, outgoing: Outgoing): Request {
  const { type, kind, isRead, libraryKey } = outgoing;
  return { step, type, kind, isRead, libraryKey, outgoing, key, position: 0, state: NEW, sends: 0, failures: 0, usedIn: 0 };
}

function nextKey(journal: Journal, { isRead, kind }: Outgoing): string {
  return isRead ? `${journal.id}\0${journal.reads++}` : `${journal.id}\0${kind}\0${countUse(journal, kind)}`;
}

export function addRequest(current: Try, outgoing: Outgoing, draws: Draws | undefined): Request {
  const { step, journal } = current;
  const logged = journal.loggedWrites && takeLoggedWrite(journal, outgoing, draws);
  const request = newRequest(step, logged?.key ?? nextKey(journal, outgoing), outgoing);
  if (logged) request.isReported = logged.isReported;
  request.position = ++journal.events;
  request.usedIn = current.number;
  if (draws) request.draws = draws;
  journal.requests.push(request);
  journal.missedReads?.delete(identityOf(request).contents);
  if (outgoing.isRead) return request;
  journal.lastWrite = request.position;
  noteNewWrite(request, outgoing);
  // A package that takes an id from a pool draws nothing, but changes its data. One that draws bytes may spell them in any alphabet.
  if (current.originals || current.libraryChangeAt || draws?.sources.some(it => it.startsWith("bytes"))) noteShape(request, outgoing);
  if (current.givenUp !== null && givenUpIn(current)?.some(it => !it.isRead && isMissed(it))) request.isOptional = true;
  if (current.replay) adoptDraws(current);
  if (outgoing.type === "http" && isForToken(outgoing)) {
    request.isForToken = true;
    // A receiver that rotates refresh tokens revokes them all if it gets an old one again.
    if (withText(outgoing).text.includes("refresh_token")) current.needsLibraryChanges = true;
  }
  const doubtSince = step.caller.step ? inherited(step, it => it.doubtSince) : step.doubtSince;
  if (doubtSince !== undefined && (logged || !step.options.rerun)) assumeSent(request, doubtSince);
  return request;
}

/** Returns whether a try begins a new inner step where an earlier one began another, as if its name held a counter. */
function mayReplaceStep({ step, journal, replay, number }: Try, fresh: Step): boolean {
  if (!replay || replay.hasNewAnswer || step.options.rerun) return false;
  const others = [...journal.steps!.values()].filter(other => other !== fresh);
  return others.every(other => other.usedIn !== number) && others.some(other => other.state === "completed" || mayHaveActed(other));
}

/** Returns the record of an inner step that an earlier try has left. If there is none, `fresh` becomes it. */
export function innerStep(caller: Task, fresh: Step): Step {
  const current = caller.attempt as Try;
  const { journal } = current;
  const step = (journal.steps ??= new Map()).get(fresh.id) ?? fresh;
  journal.steps.set(step.id, step);
  step.usedIn = current.number;
  const draws = takeDraws(current);
  if (step === fresh) {
    step.draws = draws;
    if (mayReplaceStep(current, step)) step.doubtSince = journal.startedAt;
    journal.lastWrite = ++journal.events;
    adoptDraws(current);
  } else {
    current.replay?.redrawn.set(step, draws);
    // A function that skips finished items gives the next one this result.
    const isInLoop = fresh.options.repeat || journal.steps.has(`${step.id.slice(0, -1)}1`);
    if (isInLoop && step.state === "completed" && step.id.endsWith(`\0${0}`)) {
      scheduler("report", "ambiguous", labelOf(step), "the step around it has run again, and matched it by position; give it a `key`");
    }
  }
  current.unhandled = undefined;
  current.replay?.lenders.clear();
  return step;
}

export function remove(requests: Request[] | undefined, request: Request): void {
  const at = requests?.lastIndexOf(request) ?? -1;
  if (at >= 0) requests!.splice(at, 1);
}

function sizeOf({ state }: Request): number {
  if (state.is !== "answered") return BYTES_PER_READ;
  const { body, base64 } = (state.outcome.value ?? {}) as Message;
  const content = base64 ?? body;
  return BYTES_PER_READ + (state.parts?.bytes ?? 0) + (typeof content === "string" ? content.length : 0);
}

/** Keeps only what a later try needs of a request whose answer the function has got. */
export function retire(journal: Journal, request: Request): void {
  compact(request);
  if (!request.isRead) return;
  if (journal.readBytes + sizeOf(request) > READ_BYTES_MAX) reopen(request);
  if (journal.readBytes + sizeOf(request) > READ_BYTES_MAX) remove(journal.requests, request);
  else journal.readBytes += sizeOf(request);
}

/** Returns whether a try that makes another write in place of this one may repeat an effect, or lose one. */
function isExpected(request: Request): boolean {
  if (request.isRead || request.isForToken) return false;
  if (hasSucceeded(request) || isInDoubt(request)) return true;
  const outcome = outcomeOf(request);
  // A request that the node has declined has no status. Its fix may change it.
  const isPending = outcome?.failure === "transient" || outcome?.status !== undefined || request.isRenewed === true;
  return request.state.is === "unsent" && isPending && (!request.isOptional || outcome?.status !== undefined);
}

/** A write that was withdrawn before it left proves no intent, so a later try must check it like a new one. */
function forgetWithdrawn(journal: Journal): void {
  for (const request of journal.requests.filter(it => isWithdrawn(it) && it.state.is === "unsent").reverse()) {
    remove(journal.requests, request);
    // It then gets the same key as in a restored cluster, where the try may not fail.
    const last = (journal.counts?.get(request.kind) ?? 0) - 1;
    if (request.key === `${journal.id}\0${request.kind}\0${last}`) journal.counts!.set(request.kind, last);
  }
}

/** A function that leaves out a read which it has missed may have dropped an item. New times or random values can change a read. */
function noteMissedReads(journal: Journal): void {
  for (const request of journal.requests) {
    const hasNoAnswer = request.isRead && !request.isOptional && (request.state.is === "open" || outcomeOf(request)?.failure === "transient");
    if (!hasNoAnswer || request.position < journal.lastWrite || request.draws) continue;
    (journal.missedReads ??= new Map()).set(identityOf(request).contents, quote(request));
  }
}

/**
 * A function that throws at a successful write is polling, and wants it performed again, so its key cannot get too old while
 * the tries follow each other. Any earlier write relies on its key.
 */
function renewPoll({ requests, events }: Journal): void {
  const last = requests.find(it => it.answeredAt === events);
  if (last?.state.is !== "answered" || !hasSucceeded(last) || requests.some(it => it.state.is === "open")) return;
  if (Date.now() < last.state.since + keyLifetimeOf(last)) last.state = { ...last.state, since: Date.now() };
}

function beginReplay({ options }: Step, journal: Journal): Replay {
  if (options.rerun) renewPoll(journal);
  else noteMissedReads(journal);
  journal.requests = journal.requests.filter(it => !it.isRead || (!options.rerun && it.position < journal.lastWrite));
  journal.readBytes = 0;
  forgetWithdrawn(journal);
  const earlier = new Map<string, Request[]>();
  for (const request of journal.requests) {
    if (options.rerun && !outcomeOf(request)?.isDecided) reopen(request);
    request.failures = 0;
    const { contents } = identityOf(request);
    const equal = earlier.get(contents);
    if (equal) equal.push(request);
    else earlier.set(contents, [request]);
  }
  const expected = new Set(options.rerun ? [] : journal.requests.filter(isExpected));
  return {
    earlier,
    expected,
    reached: new Map(),
    hasNewAnswer: false,
    queue: [],
    drawers: drawersOf(journal),
    cursors: new Map(),
    redrawn: new Map(),
    lenders: new Set(),
  };
}

export function beginTry(step: Step, journal: Journal): Try {
  // The author of a step with `rerun` expects new values and repeated assignments.
  const drawsLeft = step.options.rerun ? 0 : DRAWS_MAX;
  const changedAt = step.options.rerun ? undefined : null;
  const current: Try = { step, journal, number: ++journal.tries, resumes, isAbandoned: false, changedAt, held: 0, heldUntil: 0, drawsLeft, waiting: [], givenUp: null, mark: newMark() };
  if (step.writes) current.writes = step.writes;
  if (current.number > 1) current.replay = beginReplay(step, journal);
  return current;
}
