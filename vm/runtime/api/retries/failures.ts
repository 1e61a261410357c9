// Decides why a try has failed. SDKs throw their own classes, so the requests of the try explain most errors.

import { advise, isCancellation, isDeliberate, kindOf } from "../errors.ts";
import { resumes } from "../operator.ts";
import { ownKindOf } from "../options.ts";
import type { ErrorKind, Task } from "../records.ts";
import { GONE } from "../statuses.ts";
import { isInThisTurn } from "../tasks.ts";
import { attemptsOf } from "./backoff.ts";
import { isRejected, mayHaveExpired, renewCredentials, renewIfExpired } from "./credentials.ts";
import { describeFailure } from "./identity.ts";
import { remove } from "./journal.ts";
import { elsewhere, hasLostRace } from "./listeners.ts";
import type { Ending, Request, Try } from "./records.ts";
import { isDeclined } from "./resends.ts";
import { hasSucceeded, isInDoubt, outcomeOf, reopen } from "./states.ts";
import { giveUp, isMissed, missedIn } from "./waits.ts";

/** Besides the kinds of error, a try can need another one at once, its fallback, or an operator. */
export type Verdict = ErrorKind | "restart" | "spent" | "declined" | "stuck";

/** Returns the request for whose answer the function has waited in vain, if another attempt may get one. */
export function transientRequest(current: Try): Request | undefined {
  const isTransient = (it: Request): boolean => !isMissed(it, "aborted") && (outcomeOf(it)?.failure ?? "transient") === "transient";
  return missedIn(current).findLast(isTransient) ?? current.waiting.find(it => hasLostRace(it.listener!));
}

/** Returns whether a transient failure or a refusal explains an error in the current try. */
export function hasFailedRequest({ attempt }: Task): boolean {
  const current = attempt as Try | undefined;
  if (!current) return false;
  return (current.last && outcomeOf(current.last)?.failure === "refusal") || transientRequest(current) !== undefined;
}

/** Returns whether an undo has found nothing left to undo. For an HTTP request other than `DELETE`, 404 may mean a wrong URL. */
function isAlreadyUndone({ type, kind }: Request, status: number): boolean {
  return GONE.includes(status) && (status !== 404 || type !== "http" || kind.startsWith("DELETE "));
}

/** Returns an error if the function has returned although a request has failed, as `fetch` and some SDKs let it. */
export function ignoredFailure(current: Try): Error | undefined {
  const { last, step, unhandled } = current;
  const isIgnored = (request: Request): boolean => {
    if (outcomeOf(request)?.failure !== "bug") return !request.isRead && !hasSucceeded(request);
    // The code after the step may have suspended the run over this answer, and the operator has since fixed a setting or a secret.
    return isInDoubt(request) || current.resumes !== resumes || mayHaveExpired(current, request);
  };
  const outcome = step.isUndo && last && !last.isRead ? outcomeOf(last) : undefined;
  const failed = outcome?.failure && !isAlreadyUndone(last!, outcome.status!) ? last : unhandled?.find(isIgnored);
  return failed && new Error(describeFailure(failed));
}

/** Takes over a request that has just failed outside any step, because this one has awaited it through a shared queue or promise. */
function adoptFailure(current: Try): void {
  const request = elsewhere.failed;
  if (!request || request === current.earlierFailure || isInThisTurn(current.lastAt)) return;
  current.last = request;
  if (request.state.is === "answered") return;
  giveUp(current, request);
  // The next task of the queue may have taken it over as an equal write. One answer must not serve both.
  if (request.step.scope || request.listener) return;
  remove(request.step.caller.frame.unanswered, request);
  request.step = current.step;
  request.position = current.journal.lastWrite = ++current.journal.events;
  request.usedIn = current.number;
  current.journal.requests.push(request);
}

/** Classifies an error that no failed request explains. */
function judgeUnexplained(current: Try, error: unknown): Verdict {
  const { step, journal, last } = current;
  const { rerun, retry, otherwise } = step.options;
  // A signal that was aborted stays so.
  if (missedIn(current).some(it => isMissed(it, "aborted")) || (error as Error | undefined)?.name === "AbortError") return "bug";
  if (rerun) return "transient";
  const final = isDeliberate(error) && !step.isUndo ? "refusal" : "bug";
  // Another try would get the recorded answer of a write, and fail in the same way.
  if (last && (!last.isRead || last.position < journal.lastWrite)) {
    if (retry && otherwise) return "spent";
    if (hasSucceeded(last) && !(error instanceof TypeError)) advise(error, `if it is harmless to send ${last.kind} again, give the step \`rerun: true\``);
    // With `retry`, the author expects another try, and must not get a failure instead.
    return retry && attemptsOf(step) > 1 ? "bug" : final;
  }
  return retry && (otherwise || journal.failures + 1 < attemptsOf(step)) ? "transient" : final;
}

/** Classifies an error of the function, and prepares the requests that another try must send again. */
function judgeThrow(current: Try, error: unknown): Verdict {
  // The step itself was not cancelled, so it has awaited work of another step that was.
  if (isCancellation(error)) return "transient";
  adoptFailure(current);
  const { step, journal, last } = current;
  if (last?.state.is === "answered" && last.state.isGone) {
    reopen(last);
    return "restart";
  }
  const own = last && outcomeOf(last)?.isDecided ? undefined : ownKindOf(step, error);
  if (own === "transient" && last && !transientRequest(current)) {
    if (isRejected(last)) renewCredentials(journal, last);
    reopen(last);
  }
  if (own) return own;
  if (last && isDeclined(last)) return "declined";
  const marked = kindOf(error, step.caller.frame);
  if (marked) return marked;
  const transient = transientRequest(current);
  // The function has handled a failure after which it has waited for another request.
  const isHandled = [transient, ...missedIn(current)].some(it => it && it.position > (last?.answeredAt ?? Infinity));
  const failure = last && !isHandled ? outcomeOf(last)?.failure : undefined;
  // A refusal says nothing about another write, but makes a failed read irrelevant.
  if (transient && (failure !== "refusal" || !transient.isRead)) return "transient";
  if (failure === "refusal" || (failure === "bug" && !step.options.rerun)) return failure;
  return judgeUnexplained(current, error);
}

export function judgeEnding(current: Try, { by }: Ending, error: unknown): Verdict {
  if (by === "stuck") return by;
  if (by === "restart" || renewIfExpired(current)) return "restart";
  return by === "failure" ? "transient" : judgeThrow(current, error);
}
