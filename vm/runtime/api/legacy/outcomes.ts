// Decides what the answer to a request says about its effect.

import { quoteRequest } from "../contents.ts";
import { isCancellation, messageOf } from "../errors.ts";
import { outcomeOfDecision } from "../operator.ts";
import type { FinalDecision } from "../operator.ts";
import type { ErrorKind, Message, Outcome } from "../records.ts";
import { ALREADY_CHANGED, DECLINED, NOT_SENT, isAboutKey, isRedirected, isServiceRefusal, isThrottled, meaningOf, retryAfterOf } from "../statuses.ts";
import { scheduler } from "../tasks.ts";
import type { Request } from "./records.ts";

/** Scripts handle the other statuses of a resend themselves. `doubtRefusal` applies if they do not. */
const UNSETTLING = [400, 409, 422];

interface Verdict {
  state: Request["state"];
  failure?: ErrorKind;
  obstacle?: string;
}

function judgeStatus(status: number, answer: Message, isResent: boolean): Verdict {
  if (status < 400) return { state: "answered" };
  // The rules of these programs promise a retry after every 5xx.
  const meaning = status >= 500 ? "transient" : meaningOf(status, isResent && UNSETTLING.includes(status));
  if (meaning === "throttled") return { state: "unsent", failure: "transient" };
  if (meaning === "transient") return { state: "unknown", failure: "transient" };
  if (meaning === "unauthorized") return { state: "unsent", failure: "bug" };
  if (meaning === "inconclusive" || isAboutKey(answer)) return { state: "unknown", failure: "transient", obstacle: inconclusive(status) };
  return { state: "answered", failure: "refusal" };
}

function inconclusive(status: number): string {
  return `a resend got status ${status}, which says nothing about the first request`;
}

/** Makes a failure transient if it is throttling, or a refusal without proof. Call it if the step's function has thrown. */
export function doubtRefusal(request: Request): void {
  const { outcome, unprovenSince } = request;
  if (request.type !== "http" || outcome?.status === undefined) return;
  if (isThrottled(outcome.value as Message)) {
    if (request.state === "answered") request.state = "unsent";
    request.obstacle = undefined;
    outcome.failure = "transient";
  } else if (unprovenSince !== undefined) {
    request.state = "unknown";
    request.doubtSince = unprovenSince;
    request.obstacle = inconclusive(outcome.status);
    outcome.failure = "transient";
  }
}

function judgeError(error: Message): Verdict {
  if (NOT_SENT.test(String(error.code))) return { state: "unsent", failure: "bug" };
  if (error.sent === false) return { state: "unsent", failure: "transient" };
  if (error.passing === false) return { state: "unknown", failure: "transient", obstacle: `its last attempt has ended with: ${messageOf(error)}` };
  return { state: "unknown", failure: "transient" };
}

function judge(request: Request, value: unknown, isThrown: boolean, isResent: boolean): Verdict {
  const answer = (value ?? {}) as Message;
  if (isThrown && isCancellation(value) && answer.value === undefined && request.type !== "worker") return { state: "unknown" };
  if (request.type === "http") {
    if (typeof answer.status === "number") return judgeStatus(answer.status, answer, isResent);
    return isThrown || answer.type === "error" ? judgeError(answer) : { state: "answered" };
  }
  if (!isThrown) return { state: "answered" };
  if (request.type === "worker") return { state: "answered", failure: "refusal" };
  // The error of a service does not tell whether a new leader has sent the request a second time.
  if (answer.status === 429) return { state: request.isSentOnce ? "unsent" : "unknown", failure: "transient" };
  return isServiceRefusal(answer) ? { state: "answered", failure: "refusal" } : judgeError(answer);
}

function isRedirectedWrite({ type, first }: Request, answer: Message): boolean {
  return type === "http" && first !== undefined && isRedirected(first as Message, answer);
}

/** Returns whether the node has declined a request for a reason that an operator can remove. */
export function isDeclined(request: Request | undefined): boolean {
  return request?.outcome?.failure === "bug" && DECLINED.test(String((request.outcome.value as Message | undefined)?.code));
}

/** Records how an attempt has ended. A request that was in doubt stays so until it has a definite answer. */
export function record(request: Request, value: unknown, isThrown: boolean, wasInDoubt: boolean): Outcome {
  const { repeated, status } = request.type === "http" ? ((value ?? {}) as Message) : ({} as Message);
  const isResent = !request.isRead && (wasInDoubt || repeated === true || (status === 409 && request.isReleased === true));
  const { state, failure, obstacle } = judge(request, value, isThrown, isResent);
  const outcome: Outcome = { value, isThrown };
  if (failure) {
    const answer = (value ?? {}) as Message;
    // Reading again cannot help with a response that is too large, and nothing is in doubt.
    outcome.failure = obstacle && request.isRead ? "bug" : failure;
    outcome.status = typeof answer.status === "number" ? answer.status : undefined;
    outcome.retryAfter = retryAfterOf(answer);
    if (!wasInDoubt && typeof answer.sentAt === "number") request.doubtSince = answer.sentAt;
    request.unprovenSince = isResent && ALREADY_CHANGED.includes(status as number) ? request.doubtSince : undefined;
  }
  request.state = state === "unsent" && (isResent || isRedirectedWrite(request, value as Message)) ? "unknown" : state;
  if (request.state !== "unknown") request.doubtSince = undefined;
  request.obstacle = obstacle;
  return (request.outcome = outcome);
}

/** Records the answer that an operator gives in place of the receiver. */
export function recordDecision(request: Request, decision: FinalDecision, message: unknown): void {
  request.outcome = outcomeOfDecision(request.type, decision, message);
  request.state = "answered";
  request.doubtSince = request.obstacle = request.parts = undefined;
}

/** Describes a request that was sent, so that an operator can look it up at its receiver. */
export function describeRequest(request: Request): string {
  const { type, key, keyHeader, libraryKey, doubtSince } = request;
  const hasOwnKey = type !== "worker" && (keyHeader === undefined || libraryKey !== undefined);
  const facts = [hasOwnKey && `key ${scheduler("keyText", key)}`, doubtSince && `first sent at ${new Date(doubtSince).toISOString()}`];
  const known = facts.filter(Boolean).join(", ");
  return known ? `${quoteRequest(request)} (${known})` : quoteRequest(request);
}

/** Describes the failure of a request for a message. */
export function describeFailure({ kind, outcome }: Request): string {
  return outcome?.status === undefined ? `${kind}: ${messageOf(outcome?.value)}` : `${kind} returned status ${outcome.status}`;
}
