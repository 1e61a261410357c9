// Connects the script to a request, and records how its wait has ended: with an answer, a failure, a timeout or an abort.

import { onAbort } from "../aborts.ts";
import { continueRefusal, noteRefusal } from "../answers.ts";
import { copyOf } from "../contents.ts";
import { unfinished } from "../ends.ts";
import { advise, mark } from "../errors.ts";
import type { ErrorKind, Message, Outgoing } from "../records.ts";
import { isInThisTurn, outlivedTry, quiescence, scheduler } from "../tasks.ts";
import { remove, retire } from "./journal.ts";
import type { Listener, Request, Try } from "./records.ts";
import { noteFailedRoute, noteFailedStep, noteWrite } from "./repeats.ts";
import { hasSucceeded, isInDoubt, outcomeOf, recall, reportDoubt } from "./states.ts";
import { AWAITED, DELIVERED, giveUp, isWithdrawn } from "./waits.ts";

/** The number of keys of cancelled writes that a frame remembers. */
const CANCELLED_KEYS_MAX = 256;

/** The requests whose failure or cancellation in this turn may explain the error of another step, which has awaited them. */
export const elsewhere: { failed?: Request; cutOff?: Request } = {};

/** Returns the try of a listener, unless its step has ended and left the request running. */
export function tryOf({ current }: Listener): Try | undefined {
  return current?.step.scope ? current : undefined;
}

/** Ends a try before its function has ended. The function can make no further request. */
export function endTry(current: Try, by: "failure" | "restart", reason: string): void {
  current.isAbandoned = true;
  current.end?.({ by, error: mark(new Error(reason), "transient") });
}

export function newListener(current: Try | undefined, outgoing: Outgoing): Listener {
  const listener = Promise.withResolvers() as Listener;
  listener.current = current;
  listener.outgoing = outgoing;
  if (!current) unfinished?.add(listener);
  // A try that a stored program has begun may have no journal.
  const outlived = outlivedTry() as Try | undefined;
  if (outlived?.journal) listener.outlived = outlived;
  if (outgoing.type === "http") onAbort(listener.promise, reason => abort(listener, reason));
  return listener;
}

export function attach(listener: Listener, request: Request): void {
  const earlier = request.listener;
  if (earlier) {
    // It has lost a race, but may still be awaited later. With a direct link, `fateOf` would take that race for the new listener's.
    detach(earlier);
    listener.promise.then(
      value => earlier.resolve(value),
      error => earlier.reject(error),
    );
  }
  listener.request = request;
  request.listener = listener;
  request.outgoing = listener.outgoing;
  request.wait = AWAITED;
  if (request.step.name === "") (request.step.caller.frame.running ??= new Map()).set(request.step, request);
  listener.current?.waiting.push(request);
}

/** Ends the resends for a listener. */
export function detach(listener: Listener): void {
  const { request, current } = listener;
  listener.isDetached = true;
  unfinished?.delete(listener);
  if (request?.step.name === "") request.step.caller.frame.running?.delete(request.step);
  if (request?.listener !== listener) return;
  request.listener = undefined;
  if (current?.waiting.length === 1 && current.waiting[0] === request) current.waiting.pop();
  else remove(current?.waiting, request);
  listener.wake?.();
}

/** Returns whether a timer has won a race against the request, as in `Promise.race([post(), sleep("4s")])`. */
export function hasLostRace({ current, outlived, promise }: Listener): boolean {
  if (current && (outlived ?? current).timerFiredAt === undefined) return false;
  return scheduler("fateOf", promise, current?.work) === "timed out";
}

function noteEnd(current: Try, request: Request): void {
  if (current.last && current.last !== request) retire(current.journal, current.last);
  current.last = request;
  current.lastAt = Date.now();
}

function noteElsewhere(event: keyof typeof elsewhere, request: Request): void {
  elsewhere[event] = request;
  // Keeping the record would also keep its functions, and could block a migration.
  const forget = (): void => void (elsewhere[event] = undefined);
  runtime.runIn(undefined as never, quiescence).then(forget, forget);
}

/** Records that the script has got no definite answer, so that its own retry continues this request. */
function miss(listener: Listener, request: Request): void {
  const current = tryOf(listener);
  request.wait = { is: "missed", reason: isWithdrawn(request) ? "withdrawn" : "failure" };
  if (!current) {
    const unanswered = (request.step.caller.frame.unanswered ??= []);
    if (!request.isRead && !unanswered.includes(request)) unanswered.push(request);
    reportDoubt(request);
    if (request.step.name === "") noteFailedRoute(request.step.caller.frame, request.kind);
    return noteElsewhere("failed", request);
  }
  // A loop in this function would call its inner steps again.
  if (current.journal.steps) noteFailedRoute(request.step.caller.frame, request.kind);
  noteEnd(current, request);
  giveUp(current, request);
  (current.unhandled ??= []).push(request);
}

function noteFailedAnswer(current: Try | undefined, request: Request, failure: ErrorKind): void {
  const { frame } = request.step.caller;
  if (!current) noteElsewhere("failed", request);
  if (request.step.name === "" && failure !== "transient") noteRefusal(request);
  if (failure === "bug") frame.hasRequests = frame.isRejected = true;
  if (failure === "refusal" && !current && !request.isRead) frame.refusedWrites = (frame.refusedWrites ?? 0) + request.sends;
}

export function deliver(listener: Listener, request: Request): void {
  const { value, isThrown, failure } = outcomeOf(request)!;
  const current = tryOf(listener);
  const { frame } = request.step.caller;
  const isUnseen = !failure && !request.isRead && hasLostRace(listener) && hasSucceeded(request);
  request.wait = isUnseen ? { is: "missed", reason: "unseen" } : DELIVERED;
  detach(listener);
  if (request.state.is !== "answered") miss(listener, request);
  else if (current && isUnseen) giveUp(current, request);
  else if (current) noteEnd(current, request);
  else if (!isUnseen) remove(frame.unanswered, request);
  if (!listener.current && request.hash !== undefined && request.state.is === "answered") {
    if (failure) noteFailedStep(request.step, [request]);
    else noteWrite(request, true, false);
  }
  if (failure) noteFailedAnswer(current, request, failure);
  else if (frame.refusals) continueRefusal(request);
  // The script may change its copy, and a later try must see what the receiver has said.
  if (isThrown) listener.reject(failure ? mark(value, failure, frame) : value);
  else listener.resolve(request.type === "http" && typeof (value as Message | null)?.body !== "object" ? value : copyOf(value));
}

/** An abort by a timer of the step is a timeout, which the step retries. After any other, the request is never resent. */
function abort(listener: Listener, reason: unknown): void {
  if (listener.isDetached) return;
  const { request } = listener;
  const current = tryOf(listener);
  detach(listener);
  listener.reject(reason);
  if (!request) return;
  recall(request);
  if (!current) advise(reason, "to retry after a timeout, put the request and its timer into a step");
  const isBrokenStream = (reason as Message | undefined)?.passing === true;
  if (!current || isBrokenStream || isInThisTurn(current.timerFiredAt)) {
    miss(listener, request);
    // An interval may be a watchdog, or may poll for a reason to stop. In the second case, the function returns.
    if (current && isInThisTurn(current.intervalFiredAt)) remove(current.unhandled, request);
    return;
  }
  request.isOptional = true;
  request.wait = { is: "missed", reason: "aborted" };
  if (!request.isRead) giveUp(current, request);
}

function noteCancelled({ current }: Listener, request: Request): void {
  if (request.isRead) return;
  if (current?.step.scope) {
    giveUp(current, request);
  } else if (request.libraryKey !== undefined) {
    const keys = (request.step.caller.frame.cancelledKeys ??= new Set());
    if (keys.size >= CANCELLED_KEYS_MAX) keys.delete(keys.values().next().value!);
    keys.add(request.libraryKey);
  }
}

/** Ends a wait whose code was cancelled, or whose try has failed. A write in flight continues, so that a later try can await it. */
export function cutOff(listener: Listener, error: unknown): void {
  if (listener.isDetached) return;
  const { request, current } = listener;
  detach(listener);
  listener.reject(error);
  if (!request) return;
  const { state } = request;
  const isNew = state.is === "open" && request.type !== "worker" && request.sends === 1 && isInThisTurn(state.startedAt);
  request.wait = { is: isNew ? "withdrawn" : "cancelled" };
  if (isNew) request.isOptional = true;
  else if (isInDoubt(request)) noteElsewhere("cutOff", request);
  if (isNew || (state.is === "open" && (state.parts || request.isRead))) recall(request);
  // `race` cancels the branches that a timer has beaten.
  if (current ? isInThisTurn(current.timerFiredAt) && !current.isAbandoned : scheduler("isTimerTurn")) return miss(listener, request);
  noteCancelled(listener, request);
  if (!tryOf(listener)) reportDoubt(request);
  remove(request.step.caller.frame.unanswered, request);
}
