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

const LATE_RETRY = 3_600_000;

/** The earlier requests that a new one may retry. All are of its kind, and the script waits for none of them. */
export interface Predecessors {
  /** Those that have failed, timed out or been aborted. */
  givenUp: Request[];
  cancelled: Request[];
  /** The one that equals the new request. */
  retried: Request | undefined;
}

/** Returns false if a request cannot have predecessors, as nearly all do not. */
export function mayHavePredecessors(frame: Frame, { current, outlived, outgoing }: Listener): boolean {
  if (outlived || frame.cancelledKeys?.has(outgoing.libraryKey!)) return true;
  if (!current) return (frame.unanswered?.length ?? 0) > 0;
  return (current.missed ?? current.cancelled ?? current.timerFiredAt) !== undefined;
}

/** Leaves out the requests that this turn has begun, so that a batch does not examine each of its own. */
function withoutNew(requests: Request[]): Request[] {
  const first = requests.findIndex(({ state, sends, listener }) => listener && sends === 1 && state.is === "open" && isInThisTurn(state.startedAt));
  return requests.slice(0, first < 0 ? undefined : first);
}

function findGivenUp(frame: Frame, { current, outlived, outgoing }: Listener): Request[] {
  const isGivenUp = ({ kind, listener }: Request): boolean => kind === outgoing.kind && (!listener || hasLostRace(listener));
  const own = current ? [...(current.missed ?? []), ...(outgoing.isRead ? [] : withoutNew(current.waiting))] : [];
  // Code that has outlived an inner step may retry a request that it began there.
  if (current && !outlived) return own.filter(isGivenUp);
  // No retry follows a day later.
  const isOver = ({ listener, state }: Request): boolean =>
    !listener && state.is !== "open" && (state.is === "unsent" || Date.now() - state.since >= KEY_LIFETIME);
  const unanswered = frame.unanswered ?? [];
  for (const over of withoutNew(unanswered).filter(isOver)) remove(unanswered, over);
  return [...own, ...(outlived?.missed ?? []), ...withoutNew(unanswered)].filter(isGivenUp);
}

function findCancelled({ current, outlived, outgoing }: Listener): Request[] {
  return [...(current?.cancelled ?? []), ...(outlived?.cancelled ?? [])].filter(it => it.kind === outgoing.kind && !it.listener);
}

function findEqual({ outgoing }: Listener, candidates: Request[]): Request | undefined {
  if (candidates.length === 0) return undefined;
  const { contents, credentials } = identify(outgoing);
  const equal = candidates.filter(it => !it.isUnseen && identityOf(it).contents === contents && identityOf(it).credentials === credentials);
  // The script may have replaced one that was never performed, whereas one in doubt must be settled in any case.
  return equal.find(it => it.state.is !== "unsent") ?? equal[0];
}

/** Returns the write that a retry loop around several requests repeats, although only a later one has failed. */
export function completedBeforeFailure({ current, outgoing }: Listener): Request | undefined {
  const failed = current?.missed?.findLast(it => !it.isAborted && !it.isUnseen && (outcomeOf(it)?.failure ?? "transient") === "transient");
  if (!failed) return undefined;
  const { contents } = identify(outgoing);
  const precedes = (it: Request): boolean => it.usedIn === current!.number && hasSucceeded(it) && it.answeredAt! < failed.position;
  return current!.journal.requests.findLast(it => it.kind === outgoing.kind && precedes(it) && identityOf(it).contents === contents);
}

export function mustStayCancelled(frame: Frame, listener: Listener): boolean {
  const { current, outgoing } = listener;
  // Another try repeats the random values, and so the keys, of the cancelled one.
  if (!current?.replay && frame.cancelledKeys?.has(outgoing.libraryKey!)) return true;
  const mayRetry = (it: Request): boolean => (outgoing.libraryKey === undefined ? it.isWithdrawn === true : outgoing.libraryKey === it.libraryKey);
  return findCancelled(listener).some(it => mayRetry(it) && identityOf(it).contents === identify(outgoing).contents);
}

/** Throws a cancellation if the request is a retry that nothing wants any more. */
export function predecessorsOf(frame: Frame, listener: Listener): Predecessors {
  const givenUp = findGivenUp(frame, listener);
  const cancelled = findCancelled(listener);
  const retried = findEqual(listener, [...givenUp, ...cancelled]);
  if (!retried && isTakenOver(listener) && hasLostRace(listener)) throw cancellation("the script has retried this request itself");
  return { givenUp, cancelled, retried };
}

/** An SDK that has lost a race continues to retry, although the script's own retry has taken over its request. */
function isTakenOver(listener: Listener): boolean {
  return findEqual(listener, (listener.outlived ?? listener.current)?.retried ?? []) !== undefined;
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

export async function continueOwnRetry(listener: Listener, request: Request): Promise<void> {
  if (!listener.current) reportLateRetry(request);
  for (const owner of [listener.current, listener.outlived]) {
    remove(owner?.missed, request);
    remove(owner?.cancelled, request);
    if (owner && !request.isRead) (owner.retried ??= []).push(request);
  }
  if (listener.current) remove(request.step.caller.frame.unanswered, request);
  timeOut(request);
  attach(listener, request);
  // `fetch` expects the parts of a response after its call has returned.
  if (request.state.is === "answered") await quiescence();
  await pursue(listener, request);
}
