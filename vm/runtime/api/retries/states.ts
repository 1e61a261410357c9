// The states of a request, and all transitions between them.
//
//   unsent ──▶ open ──▶ answered
//     ▲        │ ▲
//     ├────────┤ │       A write is `unknown` from an attempt that may have arrived until a definite answer.
//     │        ▼ │       Only an operator can make it `unsent` again.
//     └────── unknown

import { isCancellation, messageOf } from "../errors.ts";
import { labelOf, outcomeOfDecision, resumes } from "../operator.ts";
import type { Decision } from "../operator.ts";
import { option } from "../options.ts";
import type { ErrorKind, Message, Outcome } from "../records.ts";
import {
  ALREADY_CHANGED, GONE, NOT_BEGUN, NOT_SENT, asksForRetry, isAboutKey, isDeclinedPayment, isKeySpent, isServiceRefusal,
  isStoredReplay, isThrottled, mayBeFromProxy, meaningOf, retryAfterOf,
} from "../statuses.ts";
import type { Meaning } from "../statuses.ts";
import { scheduler } from "../tasks.ts";
import { isRepeatable, mustAsk, restsOnKey, undeclaredHostOf } from "./hosts.ts";
import type { Open, Request, State, Unknown, Unsent } from "./records.ts";

const KINDS: Record<Meaning, ErrorKind | undefined> = {
  success: undefined,
  refused: "refusal",
  throttled: "transient",
  unauthorized: "bug",
  transient: "transient",
  inconclusive: "transient",
};

export const NEW: State = Object.freeze({ is: "unsent" });

export function outcomeOf({ state }: Request): Outcome | undefined {
  return state.is === "open" ? undefined : state.outcome;
}

export function hasSucceeded({ state }: Request): boolean {
  return state.is === "answered" && !state.outcome.failure;
}

/** Returns whether the receiver has refused a request, or has rejected its credentials. */
export function isRefusedOrRejected(request: Request): boolean {
  const outcome = outcomeOf(request);
  return outcome?.failure === "refusal" || (outcome?.failure === "bug" && outcome.status !== undefined && !isInDoubt(request));
}

export function isInDoubt({ isRead, state }: Request): boolean {
  return !isRead && (state.is === "unknown" || state.is === "open");
}

/** Returns whether a node has lost track of an attempt that it was not allowed to repeat. */
export function isLost(outcome: Pick<Outcome, "value"> | undefined): boolean {
  return (outcome?.value as Message | undefined)?.code === "E-outcome-unknown";
}

function judgeError(error: Message): Meaning {
  if (NOT_SENT.test(String(error.code))) return "unauthorized";
  if (error.sent === false) return error.passing === false && error.code === "E-too-large" ? "unauthorized" : "throttled";
  if (isLost({ value: error })) return "transient";
  return error.passing === false ? "inconclusive" : "transient";
}

function judgeResponse(request: Request, { before }: Open, answer: Message): Meaning {
  const status = answer.status as number;
  if (status < 400) return "success";
  if (isThrottled(answer)) return "throttled";
  if (request.isRead) return meaningOf(status, false);
  // The status is that of the page to which a completed write may have led.
  if (answer.followsWrite && meaningOf(status, false) === "refused") return "inconclusive";
  const isResent = before.is === "unknown" || answer.repeated === true || (status === 409 && before.isDecided === true);
  // A receiver that honours keys would have repeated a success instead of declining.
  const isTurnedAway = before.is === "unknown" && before.isTurnedAway;
  const isDeclined = isDeclinedPayment(answer) ? isTurnedAway || isRepeatable(request) : status === 402 && isTurnedAway;
  if (isDeclined && !isAboutKey(answer) && meaningOf(status, false) === "refused") return "refused";
  // A stored response is that of the first attempt.
  return meaningOf(status, (isResent && !isStoredReplay(answer)) || isAboutKey(answer));
}

function judge(request: Request, open: Open, value: unknown, isThrown: boolean): Meaning {
  const answer = (value ?? {}) as Message;
  if (isThrown && isCancellation(value) && answer.value === undefined && answer.passing === undefined) return "transient";
  if (request.type === "http") {
    if (typeof answer.status === "number") return judgeResponse(request, open, answer);
    return isThrown || answer.type === "error" ? judgeError(answer) : "success";
  }
  if (request.type === "worker") return "refused";
  // The error of a service does not tell whether a new leader has sent the request a second time.
  if (answer.status === 429) return option(request.step, "idempotent") === false ? "throttled" : "transient";
  if (!isServiceRefusal(answer)) return judgeError(answer);
  return open.before.is === "unknown" && ALREADY_CHANGED.includes(answer.status as number) ? "inconclusive" : "refused";
}

function describeObstacle({ status, value }: Outcome): string {
  if (status === undefined) return `its last attempt has ended with: ${messageOf(value)}`;
  return `a resend got status ${status}, which says nothing about the first request`;
}

/** Returns whether a transient failure allows a resend, which then rests on the receiver's word alone. */
function isTrusted(request: Request, { startedAt }: Open, answer: Message): boolean {
  if (mustAsk(request)) return false;
  if (asksForRetry(answer)) return true;
  if (!NOT_BEGUN.includes(answer.status as number)) return false;
  return request.type !== "http" || !mayBeFromProxy(answer, Date.now() - ((answer.sentAt as number | undefined) ?? startedAt));
}

function stateAfterFailure(request: Request, open: Open, meaning: Meaning, value: unknown, isThrown: boolean): State {
  const answer = (value ?? {}) as Message;
  const status = typeof answer.status === "number" ? answer.status : undefined;
  const outcome: Outcome = { value, isThrown, failure: KINDS[meaning], status, retryAfter: retryAfterOf(answer) };
  const { before } = open;
  const since = before.is === "unknown" ? before.since : ((answer.sentAt as number | undefined) ?? open.startedAt);
  if (meaning === "refused") return { is: "answered", since, outcome };
  if (request.isRead) {
    // Reading again cannot help with a response that is too large.
    if (meaning === "inconclusive") outcome.failure = "bug";
    return { is: "unsent", outcome };
  }
  if (meaning === "inconclusive") {
    const isGone = request.kind.startsWith("DELETE ") && GONE.includes(status!);
    // The function may distinguish "deleted" from "never existed", unless it is an undo or has `idempotent: true`.
    const mayHandle = request.step.isUndo || option(request.step, "idempotent") === true;
    if (isGone && mayHandle) return { is: "answered", since, outcome: { value, isThrown, status }, isGone };
    const advice = isGone ? " (if the function takes it for a success, give the step `idempotent: true`)" : "";
    return { is: "unknown", since, outcome, obstacle: describeObstacle(outcome) + advice };
  }
  // A server may redirect after it has performed a write, so the status of the later response says nothing about that.
  const isRedirect = answer.followsWrite === true;
  // The consent to an attempt lasts until one may have been performed.
  request.hasConsent = !isRedirect && (meaning !== "transient" || isTrusted(request, open, answer));
  // An attempt without an effect clears no earlier doubt.
  const hadEarlierAttempt = before.is === "unknown" || answer.repeated === true;
  if (meaning !== "transient" && !hadEarlierAttempt && !isRedirect) return { is: "unsent", outcome };
  if (meaning === "transient" && request.hasConsent) request.trustedStatus = status;
  if (meaning === "transient" && status === undefined) request.wasUnanswered = true;
  const isTurnedAway = request.hasConsent && (before.is === "unknown" ? before.isTurnedAway : answer.repeated !== true);
  return { is: "unknown", since, outcome, isTurnedAway };
}

/** Returns the assumption on which alone it rests that a resent write was not performed twice, and how to confirm it. */
function assumptionOf(request: Request, answer: Message): string | undefined {
  // A service that answers with a transient status asks for the resend.
  if (request.type === "service") return request.wasUnanswered && restsOnKey(request) ? "it ignores keys; give the step `idempotent`" : undefined;
  if (restsOnKey(request)) return isStoredReplay(answer) ? undefined : "it ignores keys; declare the host";
  const isTrusted = request.trustedStatus !== undefined && undeclaredHostOf(request) !== undefined;
  return isTrusted ? `its status ${request.trustedStatus} was false; declare the host` : undefined;
}

function reportAssumption(request: Request, answer: Message): void {
  const assumption = assumptionOf(request, answer);
  if (assumption) scheduler("report", "ambiguous", labelOf(request.step), `${request.kind} was resent, so its receiver has it twice if ${assumption}`);
}

export function beginAttempt(request: Request, call: Promise<unknown>, end: Promise<void>): void {
  request.state = { is: "open", call, end, startedAt: Date.now(), resumes, before: request.state as Unsent | Unknown };
  request.sends++;
  request.hasConsent &&= false;
}

export function endAttempt(request: Request, open: Open, value: unknown, isThrown: boolean): void {
  const isSuccess = !isThrown && (request.type !== "http" || ((value as Message | undefined)?.status as number) < 400);
  const meaning = isSuccess ? "success" : judge(request, open, value, isThrown);
  if (meaning === "success") {
    const since = open.before.is === "unknown" ? open.before.since : open.startedAt;
    request.state = { is: "answered", since, outcome: { value, isThrown }, parts: open.parts };
    const isResent = open.before.is === "unknown" || (request.type === "http" && (value as Message | null)?.repeated);
    if (isResent) reportAssumption(request, (value ?? {}) as Message);
  } else {
    request.state = stateAfterFailure(request, open, meaning, value, isThrown);
  }
  // The script has not learned of a late success, so its report stays.
  if (request.isReported && request.state.is !== "unknown" && (request.listener || meaning !== "success")) resolveReport(request);
}

/** Withdraws the open attempt. Its call ends soon, and tells whether it was sent. */
export function recall({ type, state }: Request): void {
  if (state.is !== "open" || type === "worker") return;
  state.isRecalled = true;
  scheduler("recall", state.call);
}

/** Forgets the answer, so that the request is sent again. A refusal gets a new key, because the receiver may have stored it. */
export function reopen(request: Request): void {
  const { state } = request;
  if (state.is !== "answered") return;
  if (request.isRead || request.isForToken || state.outcome.failure || (request.isIssuer && request.type === "worker")) {
    request.key += "\0";
    request.state = NEW;
  } else if (request.type !== "worker") {
    const obstacle = state.isGone ? describeObstacle(state.outcome) : undefined;
    request.state = { is: "unknown", since: state.since, obstacle };
  }
}

/** Makes a failure the recorded answer, because the function has gone on from it. */
export function keepFailure(request: Request): void {
  const outcome = outcomeOf(request);
  if (request.state.is === "unsent" && outcome) request.state = { is: "answered", since: Date.now(), outcome };
}

/** Records that an earlier execution, whose requests are not known, may have sent this one. */
export function assumeSent(request: Request, since: number): void {
  request.state = { is: "unknown", since, obstacle: "an earlier execution, try or undo was stopped midway" };
}

/** Returns the state for a later execution, which no reply to an open call can reach. */
export function storedState({ state, isRead }: Request): State {
  if (state.is !== "open") return state;
  if (isRead) return NEW;
  return { is: "unknown", since: state.before.is === "unknown" ? state.before.since : state.startedAt };
}

export function applyDecision(request: Request, decision: Decision): void {
  // A worker will reply to the call that it has.
  if (request.state.is === "open" && request.type === "worker" && decision.action === "resend") return;
  if (request.state.is === "open") runtime.abortCall(request.state.call, new Error("an operator has decided about the request"));
  resolveReport(request);
  if (decision.action === "resend") {
    if (request.state.is === "answered" || (!decision.keepKey && isKeySpent(outcomeOf(request)))) request.key += "\0";
    request.state = { is: "unsent", isDecided: true };
  } else {
    const outcome = outcomeOfDecision(request.type, decision, request.outgoing?.message ?? { raw: true });
    request.state = { is: "answered", since: Date.now(), outcome };
  }
}

/** Records the reply that an operator has given to a request between two attempts. */
export function applyReply(request: Request, value: unknown, isThrown: boolean): void {
  endAttempt(request, { startedAt: Date.now(), before: request.state } as Open, value, isThrown);
  outcomeOf(request)!.isDecided = true;
}

/** Lists a write whose effect the script does not know of, until it is settled. A worker reports its own calls. */
export function reportDoubt(request: Request): void {
  if (!isInDoubt(request) || request.isReported || request.isForToken || (request.type === "worker" && request.state.is === "open")) return;
  request.isReported = true;
  scheduler("report", "open-call", labelOf(request.step), `${request.kind} may have taken effect`, request.key);
}

export function resolveReport(request: Request): void {
  if (request.isReported) scheduler("resolveReport", request.key);
  request.isReported = false;
}
