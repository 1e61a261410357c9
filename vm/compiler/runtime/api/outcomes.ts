// Decides what the answer to a request says about its effect.

import { FinalError, isCancellation, messageOf } from "./errors.ts";
import type { ErrorKind, Message, Outcome, Request } from "./records.ts";
import { scheduler } from "./tasks.ts";

const QUOTE_MAX = 200;
/** The codes with which a node declines to send a request. */
const NOT_SENT = /^(E-service-request|E-http-not-allowed|E-secret-.*|E0303)$/;
/** Those of them whose cause is a setting or a secret of the node. */
const DECLINED = /^(E-http-not-allowed|E-secret-(unknown|host|place))$/;
/** In response to a resend, these say nothing about the first request. */
const UNSETTLING = [400, 401, 403, 409, 422];

interface Verdict {
  state: Request["state"];
  failure?: ErrorKind;
  obstacle?: string;
}

export type Decision = { action: "resend" } | { action: "answer"; value: unknown } | { action: "fail"; message: string };

function isTransient(status: number): boolean {
  return status === 408 || status === 425 || status >= 500;
}

function judgeStatus(status: number, answer: Message, isResent: boolean): Verdict {
  if (status < 400) return { state: "answered" };
  if (status === 429) return { state: "unsent", failure: "transient" };
  if (isTransient(status) || (status === 409 && isResent)) return { state: "unknown", failure: "transient" };
  if (status === 401 || status === 403) return { state: "unsent", failure: "bug" };
  // After a restore, even the first request may have a key that the server knows.
  const isAboutKey = typeof answer.body === "string" && /idempoten/i.test(answer.body);
  if (UNSETTLING.includes(status) && (isResent || isAboutKey)) {
    return { state: "unknown", failure: "transient", obstacle: `a resend got status ${status}, which says nothing about the first request` };
  }
  return { state: "answered", failure: "refusal" };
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
  const isDefinite = answer.passing !== true && (answer.status !== undefined || answer.code === "E-service-error");
  return isDefinite || answer.value !== undefined ? { state: "answered", failure: "refusal" } : judgeError(answer);
}

function retryAfterOf(answer: Message): number | undefined {
  if (typeof answer.retryAfter === "number") return answer.retryAfter;
  const header = (answer.headers as Message | undefined)?.["retry-after"];
  if (typeof header !== "string") return undefined;
  const delay = /^\s*\d+\s*$/.test(header) ? 1000 * Number(header) : Date.parse(header) - Date.now();
  return delay > 0 ? delay : undefined;
}

/** A server may redirect after it has performed a write, so the status of the later response says nothing about that. */
function isRedirectedWrite({ type, first }: Request, answer: Message): boolean {
  if (type !== "http" || !first || answer.status === undefined || typeof answer.url !== "string") return false;
  const [sent, received] = [String((first as Message).url), answer.url].map(url => url.split("?", 1)[0].replace(/\/$/, ""));
  return sent !== received && !sent.includes("troupe_secret_");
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
  }
  request.state = state === "unsent" && (isResent || isRedirectedWrite(request, value as Message)) ? "unknown" : state;
  if (request.state !== "unknown") request.doubtSince = undefined;
  request.obstacle = obstacle;
  return (request.outcome = outcome);
}

/** Records the answer that an operator gives in place of the receiver. */
export function recordDecision(request: Request, decision: Exclude<Decision, { action: "resend" }>, message: unknown): void {
  const isRefused = decision.action === "fail";
  let value = isRefused ? new FinalError(decision.message) : decision.value;
  if (request.type === "http") {
    const { url, raw } = message as Message;
    const json = isRefused ? { error: { message: decision.message } } : decision.value;
    const headers = { "content-type": "application/json" };
    value = { type: "response", status: isRefused ? 400 : 200, url, headers, body: raw ? JSON.stringify(json) : json };
  }
  request.outcome = { value, isThrown: isRefused && request.type !== "http", failure: isRefused ? "refusal" : undefined };
  request.state = "answered";
  request.doubtSince = request.obstacle = request.parts = undefined;
}

export function quoteRequest({ type, kind, text }: Request): string {
  const contents = text.replace("\n", " ").trim();
  const target = type === "http" ? kind.slice(0, kind.indexOf(" ")) : kind;
  return `${target} ${contents.length > QUOTE_MAX ? `${contents.slice(0, QUOTE_MAX)}…` : contents}`;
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
