// Recognises the retries that a script or an SDK makes by itself, so that they continue a request instead of repeating its effect.
//
// They follow a failure, a timeout or a cancellation. An SDK takes the last for a broken connection, and retries from a timer while
// the cancelled code is still running its `finally` blocks.

import { cancellation } from "../errors.ts";
import { labelOf } from "../operator.ts";
import { KEY_LIFETIME } from "../options.ts";
import type { Frame } from "../records.ts";
import { isInThisTurn, quiescence, scheduler } from "../tasks.ts";
import { timeOut } from "./attempts.ts";
import { identify, identityOf } from "./identity.ts";
import { remove } from "./journal.ts";
import { attach, hasLostRace } from "./listeners.ts";
import type { Listener, Request } from "./records.ts";
import { pursue } from "./resends.ts";
import { hasSucceeded, outcomeOf } from "./states.ts";
import { giveUp, givenUpIn, isCutOff, isMissed, isWithdrawn, missedIn, waitOf } from "./waits.ts";

const LATE_RETRY = 3_600_000;

/** Returns false if a request cannot have predecessors, as nearly all do not. */
export function mayHavePredecessors(frame: Frame, { current, outlived, outgoing }: Listener): boolean {
  if (outlived || frame.cancelledKeys?.has(outgoing.libraryKey!)) return true;
  if (!current) return (frame.unanswered?.length ?? 0) > 0;
  return (givenUpIn(current) ?? current.timerFiredAt) !== undefined;
}

/** Leaves out the requests that this turn has begun, so that a batch does not examine each of its own. */
export function withoutNew(requests: Request[]): Request[] {
  const first = requests.findIndex(({ state, sends, listener }) => listener && sends === 1 && state.is === "open" && isInThisTurn(state.startedAt));
  return requests.slice(0, first < 0 ? undefined : first);
}

function findGivenUp(frame: Frame, { current, outlived, outgoing }: Listener): Request[] {
  const isGivenUp = ({ kind, listener }: Request): boolean => kind === outgoing.kind && (!listener || hasLostRace(listener));
  const own = current ? [...missedIn(current), ...(outgoing.isRead ? [] : withoutNew(current.waiting))] : [];
  // Code that has outlived an inner step may retry a request that it began there.
  if (current && !outlived) return own.filter(isGivenUp);
  // No retry follows a day later.
  const isOver = ({ listener, state }: Request): boolean =>
    !listener && state.is !== "open" && (state.is === "unsent" || Date.now() - state.since >= KEY_LIFETIME);
  const unanswered = frame.unanswered ?? [];
  for (const over of withoutNew(unanswered).filter(isOver)) remove(unanswered, over);
  return [...own, ...missedIn(outlived), ...withoutNew(unanswered)].filter(isGivenUp);
}

function findCancelled({ current, outlived, outgoing }: Listener): Request[] {
  return [...(givenUpIn(current) ?? []), ...(givenUpIn(outlived) ?? [])].filter(it => it.kind === outgoing.kind && isCutOff(it));
}

export function isEqual({ outgoing }: Listener, earlier: Request): boolean {
  const { contents, credentials } = identify(outgoing);
  return !isMissed(earlier, "unseen") && identityOf(earlier).contents === contents && identityOf(earlier).credentials === credentials;
}

/** Returns the write that a retry loop around several requests repeats, although only a later one has failed. */
export function completedBeforeFailure({ current, outgoing }: Listener): Request | undefined {
  const failed = missedIn(current).findLast(it => !isMissed(it, "aborted") && !isMissed(it, "unseen") && (outcomeOf(it)?.failure ?? "transient") === "transient");
  if (!failed) return undefined;
  const { contents } = identify(outgoing);
  const precedes = (it: Request): boolean => it.usedIn === current!.number && hasSucceeded(it) && it.answeredAt! < failed.position;
  const { requests, hasOwnDraws } = current!.journal;
  const earlier = requests.filter(it => it.kind === outgoing.kind && precedes(it));
  // A write with a time or a random value equals no other, so its route stands in for its contents. One that has recurred is meant to.
  const isAlone = hasOwnDraws && earlier.length === 1 && requests.findLast(it => it.kind === outgoing.kind && hasSucceeded(it)) === earlier[0];
  return isAlone ? earlier[0] : earlier.findLast(it => identityOf(it).contents === contents);
}

export function mustStayCancelled(frame: Frame, listener: Listener): boolean {
  const { current, outgoing } = listener;
  // Another try repeats the random values, and so the keys, of the cancelled one.
  if (!current?.replay && frame.cancelledKeys?.has(outgoing.libraryKey!)) return true;
  const mayRetry = (it: Request): boolean => (outgoing.libraryKey === undefined ? isWithdrawn(it) : outgoing.libraryKey === it.libraryKey);
  return findCancelled(listener).some(it => mayRetry(it) && identityOf(it).contents === identify(outgoing).contents);
}

/** Returns the earlier requests that a new one may retry. Throws a cancellation if it is a retry that nothing wants any more. */
export function predecessorsOf(frame: Frame, listener: Listener): Request[] {
  const all = [...findGivenUp(frame, listener), ...findCancelled(listener)];
  const isUnwanted = isTakenOver(listener) && hasLostRace(listener) && !all.some(it => isEqual(listener, it));
  if (isUnwanted) throw cancellation("the script has retried this request itself");
  return all;
}

/** An SDK that has lost a race continues to retry, although the script's own retry has taken over its request. */
function isTakenOver(listener: Listener): boolean {
  const isRetried = (it: Request): boolean => !it.isRead && !isMissed(it) && !isCutOff(it) && isEqual(listener, it);
  return givenUpIn(listener.outlived ?? listener.current)?.some(isRetried) === true;
}

/**
 * Returns whether the predecessors depend on the losers of races, which are known only when all code waits. A pool of concurrent
 * work also leaves a race, but enters the next one at once.
 */
export function dependsOnRaces(frame: Frame, listener: Listener): boolean {
  return findGivenUp(frame, listener).some(it => it.listener) || isTakenOver(listener);
}

/** A loop may also mean to make an equal write at long intervals. Losing one of those must not be silent. */
function reportLateRetry({ step, kind, state }: Request): void {
  if (state.is !== "unknown" || Date.now() - state.since < LATE_RETRY) return;
  scheduler("report", "ambiguous", labelOf(step), `${kind} was taken for the retry of an equal write, over an hour after that had failed`);
}

/** A vendor's SDK knows which retries its receiver tolerates. An author's loop only knows that something has failed. */
function isRetryOfPackage({ isFromOwnCode, current }: Listener, request: Request): boolean {
  return !isFromOwnCode && !scheduler("hasOwnWaitSince", waitOf(request), current?.scope);
}

export async function continueOwnRetry(listener: Listener, request: Request): Promise<void> {
  if (!listener.current) reportLateRetry(request);
  for (const owner of [listener.current, listener.outlived]) {
    if (request.isRead) remove(givenUpIn(owner), request);
    else if (owner) giveUp(owner, request);
  }
  if (listener.current) remove(request.step.caller.frame.unanswered, request);
  timeOut(request);
  if (request.state.is === "unknown" && isRetryOfPackage(listener, request)) request.hasConsent = true;
  attach(listener, request);
  // `fetch` expects the parts of a response after its call has returned.
  if (request.state.is === "answered") await quiescence();
  await pursue(listener, request);
}
