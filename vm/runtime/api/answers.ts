// Stops a run at the request whose answer a step's function could not use.
//
// The turn of that answer is discarded, as for a bug, so the function is waiting again. The shard holds the answer, and a resume
// determines whether `retries/resends.ts` delivers it again.

import { FinalError, adviceOf, coded, isBug, isCausedBy, messageOf, suspendTurn } from "./errors.ts";
import { labelOf } from "./operator.ts";
import type { Frame, Message, Outcome, Task } from "./records.ts";
import type { Request } from "./retries/records.ts";
import { excerptOfBody, isDefinite } from "./statuses.ts";
import { quiescence, scheduler } from "./tasks.ts";

const ESCAPE = Symbol("escape");
const REFUSALS_MAX = 8;

/** How an error has left a step's function. It names the request, because a script may keep the error for long. */
export interface Escape {
  key: string;
  /** Whether it counts as a failure, although neither the script nor the receiver has marked it as final. */
  isGuess: boolean;
}

declare module "./records.ts" {
  interface Frame {
    /** The latest value that has left a step's function, if it cannot carry that record itself. */
    escape?: [value: unknown, Escape];
    /** The latest refusals of its requests outside steps. An error that was made in the turn of one is between its two marks. */
    refusals?: { escape: Escape; end?: object }[];
  }
}

/** The promise of an attempt. It has no request once a part of its response has reached the script. */
export type Attempt = Promise<unknown> & { request?: Request };

/** Returns the request whose answer has begun this turn. */
export function answered(): Request | undefined {
  return (scheduler("repliedCall") as Attempt | undefined)?.request;
}

function answerOf({ state }: Request): Outcome | undefined {
  return state.is === "open" ? undefined : state.outcome;
}

function isFinal(error: unknown): boolean {
  return isCausedBy(error, cause => cause instanceof FinalError);
}

function escapeAt(request: Request, error: unknown, isFailure: boolean): Escape | undefined {
  const outcome = answerOf(request);
  if (request.type === "worker" || !outcome || outcome.isDecided) return undefined;
  const isGuess = isFailure && request.type === "http" && !isFinal(error) && !isDefinite(outcome.value as Message, request.step);
  return { key: request.key, isGuess };
}

/** Records that a step's function has thrown after the answer to a request. An inner step's record stays. */
export function noteEscape(request: Request, error: unknown, isFailure: boolean): void {
  const { frame } = request.step.caller;
  const escape = recordedEscape(error, frame) ? undefined : escapeAt(request, error, isFailure);
  if (escape && !(Object(error) === error && Reflect.defineProperty(error as object, ESCAPE, { value: escape }))) frame.escape = [error, escape];
}

/** Records the refusal of a request outside steps, at which no function of the runtime sees the script throw. */
export function noteRefusal(request: Request): void {
  const escape = escapeAt(request, undefined, true);
  if (escape?.isGuess) beginRefusal(request.step.caller.frame, escape);
}

/** An empty answer, as to a log entry, explains no error. So one that follows it still belongs to the refusal that has caused its request. */
export function continueRefusal(request: Request): void {
  const { frame } = request.step.caller;
  const refusal = frame.refusals!.find(it => isBetween(request, it));
  const { value } = answerOf(request)!;
  const result = request.type === "http" ? (value as Message | null)?.body : value;
  if (refusal && (result ?? "") === "") beginRefusal(frame, { ...refusal.escape });
}

function isBetween(made: unknown, { escape, end }: { escape: Escape; end?: object }): boolean {
  return scheduler("isOlder", escape, made) && (end === undefined || scheduler("isOlder", made, end));
}

function beginRefusal(frame: Frame, escape: Escape): void {
  const refusal: NonNullable<Frame["refusals"]>[0] = { escape };
  frame.refusals = [refusal, ...(frame.refusals ?? []).slice(0, REFUSALS_MAX)];
  const close = (): void => void (refusal.end = {});
  runtime.runIn(undefined as never, quiescence).then(close, close);
}

function earlierRefusal(error: unknown, frame: Frame | undefined): Escape | undefined {
  return isFinal(error) ? undefined : frame?.refusals?.find(it => isCausedBy(error, cause => isBetween(cause, it)))?.escape;
}

function recordedEscape(error: unknown, frame: Frame | undefined): Escape | undefined {
  // `Promise.any` has failed for certain only if each alternative has.
  const guess = error instanceof AggregateError && error.errors.map(it => recordedEscape(it, frame)).find(it => it?.isGuess);
  if (guess) return guess;
  let found = frame?.escape && frame.escape[0] === error ? frame.escape[1] : undefined;
  isCausedBy(error, cause => (found ??= (cause as { [ESCAPE]?: Escape })[ESCAPE]) !== undefined);
  return found;
}

/** Code that makes a request itself, and not through a step, knows no more about a refusal than a step's function would. */
function escapeOf(error: unknown, task: Task | undefined): Escape | undefined {
  const recorded = recordedEscape(error, task?.frame) ?? earlierRefusal(error, task?.frame);
  const request = recorded ? undefined : answered();
  const failure = request && answerOf(request)?.failure;
  // Rejected credentials explain an error even if a step has returned the response.
  const isOwn = failure && (request.step.name === "" || request.step === task?.step || (failure === "bug" && request.step.state === "completed"));
  return isOwn ? escapeAt(request, error, true) : recorded;
}

/** Returns the key of the request at whose answer a function has thrown. */
export function keyOfGuess(error: unknown, task: Task | undefined): string | undefined {
  const escape = escapeOf(error, task);
  return escape?.isGuess ? escape.key : undefined;
}

export function isGuess(error: unknown, task: Task | undefined): boolean {
  return escapeOf(error, task)?.isGuess === true;
}

/** Returns whether only a fix can help with an error. The script's own error is a bug if rejected credentials have caused it. */
export function needsFix(error: unknown, task: Task | undefined): boolean {
  const request = answered();
  return isBug(error, task?.frame) || (request !== undefined && answerOf(request)?.failure === "bug" && isGuess(error, task));
}

/** Returns whether a function has rejected the answer to a write that its receiver calls a success. */
export function isDisputed(error: unknown, task: Task | undefined): boolean {
  const request = answered();
  const escape = request && !request.isRead && !answerOf(request)?.failure ? escapeOf(error, task) : undefined;
  return escape?.isGuess === true && escape.key === request!.key;
}

function describeAnswer(request: Request): string {
  const { value, failure } = answerOf(request)!;
  const { status } = (value ?? {}) as Message;
  if (request.type !== "http" || status === undefined) return failure ? `the failure of ${request.kind}` : `the answer of ${request.kind}`;
  return `status ${String(status)} of ${request.kind}${excerptOfBody(value as Message)}`;
}

function remedyFor(request: Request, { isGuess }: Escape): string {
  const { failure, status } = answerOf(request)!;
  const resume = failure || request.isRead ? "a resume sends it again" : "a resume delivers the same answer, `--resend` sends it again";
  const code = failure ? `if (error.status === ${status}) throw new FinalError(…)` : "throw new FinalError(…)";
  return `${resume}, and \`--fail REASON\` makes it final${isGuess && failure !== "bug" ? `; to decide in code, write \`${code}\`` : ""}`;
}

/** Suspends the run at the request whose answer has caused an error in this turn. Returns false if there is none. */
export function stopAtAnswer(error: unknown, task: Task | undefined): boolean {
  const request = answered();
  const escape = request && escapeOf(error, task);
  if (!escape || escape.key !== request.key) return false;
  const reason = error instanceof Error ? String(error) : messageOf(error);
  const parts = [`${labelOf(request.step)} has thrown at ${describeAnswer(request)}: ${reason}`, remedyFor(request, escape), adviceOf(error)];
  const stop = coded(new Error(parts.filter(Boolean).join("; ")), "E0361");
  if (error instanceof Error) stop.stack = error.stack;
  return suspendTurn(stop);
}

/** Like `suspendTurn`, but at a request if possible. */
export function stop(error: unknown, task: Task | undefined): boolean {
  return stopAtAnswer(error, task) || suspendTurn(error);
}
