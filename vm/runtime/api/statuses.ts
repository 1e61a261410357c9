// The meaning of the statuses and errors with which a request can end.

import type { Message, Outcome, Step } from "./records.ts";

/** What an answer proves about its request. */
export type Meaning =
  | "success"
  /** It had no effect, and never will. */
  | "refused"
  /** This attempt had no effect, and a later one may succeed. */
  | "throttled"
  /** This attempt had no effect, because of its credentials. */
  | "unauthorized"
  /** It may have had an effect, and a later attempt may tell. */
  | "transient"
  /** An earlier attempt may have had an effect, and no later one will tell. */
  | "inconclusive";

/**
 * The meanings for a first attempt, and for one that follows an attempt in doubt. Any other 4xx is a refusal of a first attempt,
 * and proves nothing after one in doubt. Any other 5xx is transient.
 */
const STATUSES: Record<number, [first: Meaning, resent: Meaning]> = {
  401: ["unauthorized", "unauthorized"],
  403: ["unauthorized", "unauthorized"],
  408: ["transient", "transient"],
  409: ["refused", "transient"],
  423: ["refused", "transient"],
  425: ["transient", "transient"],
  429: ["throttled", "throttled"],
  501: ["refused", "inconclusive"],
};

/** The transient statuses with which a receiver says that it has not begun the work. */
export const NOT_BEGUN = [408, 425, 503];
/** A receiver turns a request away at once. The timeouts of gateways are longer than this. */
const PROMPT_MS = 5000;
/** The statuses with which a receiver says that there is nothing left to delete or undo. */
export const GONE = [404, 410];
/** The statuses that a resend gets because the first attempt has changed the resource. */
export const ALREADY_CHANGED = [...GONE, 412];
/** The codes with which a node declines to send a request. */
export const NOT_SENT = /^(E-service-request|E-http-not-allowed|E-secret-.*|E0303)$/;
/** Those of them whose cause is a setting or a secret of the node. */
export const DECLINED = /^(E-http-not-allowed|E-secret-(unknown|host|place))$/;

/** The error codes with which AWS and Google throttle under status 400 or 403. */
const THROTTLING_CODE = /^(Throttl|ProvisionedThroughputExceeded|Request(LimitExceeded|Throttled)|TooManyRequests|(userR|r)ateLimitExceeded)/;
const CODE_IN_BODY = /(?:"(?:__type|reason)":\s*"(?:[\w.]*#)?|<Code>)(\w+)/;
/** Some receivers list every field of an error, as in `"decline_code": null`. */
const UNSET_FIELD = /"[\w-]*"\s*:\s*(null|false|0\b(?!\.)|""|\[\s*\]|\{\s*\})/g;
const REUSED_KEY = /idempotency_error|idempoten[^"]*(used|mismatch)/i;
const REPLAY_HEADER = /^(x-)?idempoten(t|cy)-replayed$/i;

const EXCERPT_MAX = 200;

function bodyOf({ body }: Message): string {
  return typeof body === "string" ? body : (JSON.stringify(body) ?? "");
}

/** Returns the start of a response's body in parentheses, for an operator. */
export function excerptOfBody(answer: Message): string {
  const text = bodyOf(answer).slice(0, 4 * EXCERPT_MAX).replace(/\s+/g, " ").trim();
  return text === "" ? "" : ` (${text.length > EXCERPT_MAX ? `${text.slice(0, EXCERPT_MAX)}…` : text})`;
}

/** A gateway may add `Retry-After` to any 5xx, so there it proves nothing. */
export function asksForRetry({ status, headers }: Message): boolean {
  const asks = ([name, value]: [string, unknown]): boolean =>
    name === "retry-after" ? (status as number) < 500 && !NOT_BEGUN.includes(status as number) : name.endsWith("-should-retry") && value === "true";
  return Object.entries(headers ?? {}).some(asks);
}

/**
 * Returns whether a failure may be the work of a proxy, which also answers 503 or 408 when it loses a request that it has passed on.
 * A proxy names itself, sends an error page, or has waited for its timeout.
 */
export function mayBeFromProxy(answer: Message, elapsed: number): boolean {
  const headers = (answer.headers ?? {}) as Message;
  const isPage = answer.base64 !== undefined || !/^\s*([{["]|null$|$)/.test(bodyOf(answer));
  return isPage || elapsed > PROMPT_MS || headers.via !== undefined || headers["proxy-status"] !== undefined;
}

export function isDeclinedPayment(answer: Message): boolean {
  const status = answer.status as number;
  return status >= 400 && meaningOf(status, false) !== "unauthorized" && /declin/i.test(bodyOf(answer).replace(UNSET_FIELD, ""));
}

/** Returns whether a refusal is about this request. Any other may be about a key, a balance or a limit, and so hit all runs. */
export function isDefinite(answer: Message | null, step: Step): boolean {
  return answer !== null && (answer.status === 422 || isDeclinedPayment(answer) || (answer.status === 402 && step.options.undo !== undefined));
}

/** Returns whether a response with a status below 500 only asks the client to slow down. */
export function isThrottled(answer: Message): boolean {
  if ((answer.status as number) < 500 && asksForRetry(answer)) return true;
  if (answer.status !== 400 && answer.status !== 403) return false;
  const headers = (answer.headers ?? {}) as Message;
  if (answer.status === 403 && (headers["retry-after"] !== undefined || headers["x-ratelimit-remaining"] === "0")) return true;
  return THROTTLING_CODE.test(String(headers["x-amzn-errortype"] ?? CODE_IN_BODY.exec(bodyOf(answer))?.[1]));
}

/** Returns whether the receiver has marked a response as the one that it has stored for the key. */
export function isStoredReplay({ headers }: Message): boolean {
  return Object.entries(headers ?? {}).some(([name, value]) => REPLAY_HEADER.test(name) && value === "true");
}

/** After a restore, even the first attempt may have a key that the receiver knows. */
export function isAboutKey(answer: Message): boolean {
  return [400, 409, 422].includes(answer.status as number) && /idempoten/i.test(bodyOf(answer));
}

/** Returns whether every further attempt with the same key would fail in the same way. */
export function isKeySpent(outcome: Outcome | undefined): boolean {
  if (outcome?.status === undefined) return false;
  const answer = outcome.value as Message;
  return isStoredReplay(answer) || (outcome.status !== 409 && REUSED_KEY.test(bodyOf(answer)));
}

export function meaningOf(status: number, isResent: boolean): Meaning {
  if (status < 400) return "success";
  return STATUSES[status]?.[isResent ? 1 : 0] ?? (status >= 500 ? "transient" : isResent ? "inconclusive" : "refused");
}

/** Returns whether a service has refused a request itself, as opposed to failing to answer. */
export function isServiceRefusal(error: Message): boolean {
  const isDefinite = error.passing !== true && (error.status !== undefined || error.code === "E-service-error");
  return isDefinite || error.value !== undefined;
}

export function retryAfterOf(answer: Message): number | undefined {
  if (typeof answer.retryAfter === "number") return answer.retryAfter;
  const header = (answer.headers as Message | undefined)?.["retry-after"];
  if (typeof header !== "string") return undefined;
  const delay = /^\s*\d+\s*$/.test(header) ? 1000 * Number(header) : Date.parse(header) - Date.now();
  return delay > 0 ? delay : undefined;
}
