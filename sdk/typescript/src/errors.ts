// The errors that the SDK throws, and those that a service handler throws to choose how its call fails.

import type { Wire } from "./wire.js";

export interface ErrorDetails {
  hint?: string | null | undefined;
  status?: number | undefined;
  cause?: unknown;
}

/**
 * Makes `instanceof` also accept the errors of another copy of this package. The errors of an older copy have no mark,
 * and are identified by their name and one of their properties.
 */
function recognize(type: Function, name: string, property: string): void {
  const mark = Symbol.for(`@troupe/sdk/${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: Function, value: any): boolean {
      // A subclass inherits this method, but not the instances of its parent.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      if (typeof value !== "object" || value === null) return false;
      return mark in value || (value.name === name && "stack" in value && Object.hasOwn(value, property));
    },
  });
}

/** The base of all errors of the SDK. Unless it is one of the subclasses, a write that throws it was not applied. */
export class TroupeError extends Error {
  override name = "TroupeError";
  /** A stable error code, such as `E-unknown-worker`. */
  readonly code: string;
  /** A suggested fix. */
  readonly hint: string | undefined;
  /** The HTTP status, if a node responded with an error. */
  readonly status: number | undefined;

  constructor(code: string, message: string, { hint, status, cause }: ErrorDetails = {}) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.hint = hint ?? undefined;
    this.status = status;
  }
}

const INVALID_INPUT = "E-invalid-input";

/** A reason why a schema has refused a value. `path` names the field, as in `args[0].cents`. */
export interface Issue {
  path: string;
  message: string;
}

/** A method threw an error, a schema refused a value, or a run ended without a result. */
export class WorkerFailed extends TroupeError {
  override name = "WorkerFailed";
  /** `failed`, `killed`, `cancelled` or `restarted`. */
  readonly outcome: string;
  /** The value passed to `fail`, or the thrown error with its own properties. Can be absent for a plain `Error`. */
  readonly value: unknown;

  constructor(code: string, message: string, details: ErrorDetails & { outcome: string; value?: unknown }) {
    super(code, message, details);
    this.outcome = details.outcome;
    this.value = details.value;
  }

  /** The invalid fields of a method's arguments if `code` is `E-invalid-input`. A start names them in `message`. */
  get issues(): readonly Issue[] {
    const issues = (this.value as { issues?: unknown } | null | undefined)?.issues;
    return this.code === INVALID_INPUT && Array.isArray(issues) ? (issues as Issue[]) : [];
  }
}

/** The worker did not process a message: it was dropped or cancelled, became a dead letter, or found no run. */
export class NotDelivered extends TroupeError {
  override name = "NotDelivered";
  /** `dropped`, `dead-letter`, `withdrawn` after `cancel`, or `rejected` if the message required an existing run. */
  readonly outcome: string;

  constructor(code: string, message: string, details: ErrorDetails & { outcome: string }) {
    super(code, message, details);
    this.outcome = details.outcome;
  }
}

/** A write may have been applied. Repeat it with `idempotencyKey` to apply it at most once and get its result. */
export class OutcomeUnknown extends TroupeError {
  override name = "OutcomeUnknown";
  /**
   * Absent for `answer` and `fail`, which can be repeated without a key, for `resume`, which has none, and if the
   * cluster may have forgotten it.
   */
  readonly idempotencyKey: string | undefined;

  constructor(request: string, idempotencyKey: string | undefined, cause: unknown) {
    super("E-outcome-unknown", `${request} may have been applied: ${messageOf(cause)}`, {
      hint: idempotencyKey && `repeat it with { idempotencyKey: ${JSON.stringify(idempotencyKey)} }`,
      status: cause instanceof TroupeError ? cause.status : undefined,
      cause,
    });
    this.idempotencyKey = idempotencyKey;
  }
}

/** Thrown by a service handler to fail its call without a retry. The worker receives `status` and `body`. */
export class FinalError extends Error {
  override name = "FinalError";
  readonly status: number;
  readonly body: unknown;

  constructor(message: string, options: { status?: number; body?: unknown; cause?: unknown } = {}) {
    super(message, options);
    this.status = options.status ?? 400;
    this.body = options.body;
  }
}

/** Thrown by a service handler to have its request retried, like any other exception, but not before a delay. */
export class RetryableError extends Error {
  override name = "RetryableError";
  /** 503 by default. 429 also reduces the rate of requests. */
  readonly status: number;
  readonly retryAfterMs: number | undefined;

  constructor(message: string, options: { status?: number; retryAfterMs?: number; cause?: unknown } = {}) {
    super(message, options);
    this.status = options.status ?? 503;
    this.retryAfterMs = options.retryAfterMs;
  }
}

recognize(TroupeError, "TroupeError", "hint");
recognize(WorkerFailed, "WorkerFailed", "outcome");
recognize(NotDelivered, "NotDelivered", "outcome");
recognize(OutcomeUnknown, "OutcomeUnknown", "idempotencyKey");
recognize(FinalError, "FinalError", "body");
recognize(RetryableError, "RetryableError", "retryAfterMs");

/** Describes anything that can be thrown. */
export function messageOf(error: unknown): string {
  try {
    const { message, errors } = (error ?? {}) as { message?: unknown; errors?: unknown };
    if (typeof message === "string" && message) return message;
    // A connection to a name with several addresses fails with an AggregateError that has no message of its own.
    return Array.isArray(errors) ? errors.map(messageOf).join(", ") : String(error);
  } catch {
    return "an object without a message";
  }
}

/** Converts the outcome of a message or run that has no value into the matching error. */
export function outcomeError(subject: string, outcome: Wire["Outcome"], details: ErrorDetails = {}): TroupeError {
  const { status, error } = outcome;
  const reason = error ? `: ${error.message}` : "";
  const all = { ...details, outcome: status, value: error?.value };
  switch (status) {
    case "dropped":
      return new NotDelivered("E-no-reply", `${subject} dropped the message, because it waits for another`, all);
    case "withdrawn":
      return new NotDelivered("E-cancelled", `the delayed message to ${subject} was cancelled`, all);
    case "dead-letter":
      return new NotDelivered(error?.code ?? "E-no-reply", `the message to ${subject} is a dead letter${reason}`, all);
    case "failed":
    case "undone":
      return new WorkerFailed(error?.code ?? "E-no-reply", `${subject} failed${reason}`, { ...all, outcome: "failed" });
    case "killed":
    case "cancelled":
    case "restarted": {
      const code = error?.code ?? (status === "cancelled" ? "E-cancelled" : "E-killed");
      return new WorkerFailed(code, `${subject} was ${status}${reason}`, all);
    }
    default:
      return new WorkerFailed("E-no-reply", `${subject} did not reply (${status})${reason}`, all);
  }
}

/** Converts an HTTP response with an unexpected status into the matching error. */
export function responseError(url: URL, status: number, text: string): TroupeError {
  const problem = parseProblem(text);
  if (!problem && [413, 414, 431].includes(status)) {
    const hint = "send less data, or raise the limit of the proxy in front of the node";
    return new TroupeError("E-too-large", `the request is too large for ${url.origin}`, { status, hint });
  }
  if (!problem && status === 407) {
    const hint = "put the user and password in the proxy's URL, list the node in NO_PROXY, or pass `proxy: false`";
    return new TroupeError("E-setting", `the proxy for ${url.origin} requires credentials`, { status, hint });
  }
  if (!problem) {
    const message = `${url.origin} responded with status ${status}, but not like a Troupe node`;
    const hint = "check the URL, and any proxy in front of the node";
    const isTransient = status >= 500 || status === 408 || status === 429;
    return new TroupeError(isTransient ? "E-unavailable" : "E-bad-response", message, { status, hint });
  }
  const { code, detail, hint, value } = problem;
  if (code === "E-no-path" || code === "E-method") {
    const advice = "check that the URL has no path such as /v1, and that the node is as new as the SDK";
    return new TroupeError(code, `${url.origin} has no such route: ${detail}`, { status, hint: advice });
  }
  if (code === "E-handler-failed" || code === INVALID_INPUT) {
    const own = (value as { code?: unknown } | null | undefined)?.code;
    return new WorkerFailed(typeof own === "string" ? own : code, detail, { status, hint, outcome: "failed", value });
  }
  if (code === "E-no-reply" && problem.outcome) {
    return outcomeError(/^(.+?) did not reply/.exec(detail)?.[1] ?? "the worker", problem.outcome, { status });
  }
  return new TroupeError(code, detail, { status, hint });
}

/** Returns the error in the body of a response, unless that is not from a node. */
export function parseProblem(text: string): Wire["Problem"] | undefined {
  try {
    const problem = JSON.parse(text) as Wire["Problem"];
    return typeof problem.code === "string" && typeof problem.detail === "string" ? problem : undefined;
  } catch {
    return undefined;
  }
}

/** Converts an error of a socket. A problem with TLS gets `E-https`, because a retry does not solve it. */
export function connectionError(url: URL, cause: unknown): TroupeError {
  const code = String((cause as { code?: unknown } | null)?.code);
  if (/CERT|^ERR_(SSL|TLS)_(?!HANDSHAKE_TIMEOUT)|^EPROTO$|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$/.test(code)) {
    const hint = "check that the node serves HTTPS; for a private CA, set `authority` or TROUPE_AUTHORITY";
    return new TroupeError("E-https", `TLS with ${url.origin} failed: ${messageOf(cause).trim()}`, { hint, cause });
  }
  const hint = "check that a node is running, and that `url` or TROUPE_URL has its address and scheme";
  return new TroupeError("E-unavailable", `no response from ${url.origin}: ${messageOf(cause)}`, { hint, cause });
}
