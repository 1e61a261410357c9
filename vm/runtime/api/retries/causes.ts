// Finds the HTTP answer that may have caused the error of a step's function, if that has waited for other requests since.

import { kindOf } from "../errors.ts";
import type { Message, Step } from "../records.ts";
import { isDefinite } from "../statuses.ts";
import { scheduler } from "../tasks.ts";
import type { Journal, Request, Try } from "./records.ts";
import { hasSucceeded, isRefusedOrRejected, outcomeOf } from "./states.ts";

/** A function examines the responses to concurrent requests only after the last has arrived. */
function refusalBeside(requests: Request[], latest: Request): Request | undefined {
  return requests.findLast(it => it.type === "http" && outcomeOf(it)?.failure === "refusal" && it.answeredAt! > latest.position);
}

/** A success counts too, because its body may hold an error. */
function latestAnswer(requests: Request[]): Request | undefined {
  const latest = requests.findLast(it => it.type === "http" && (hasSucceeded(it) || isRefusedOrRejected(it)));
  return latest && hasSucceeded(latest) ? (refusalBeside(requests, latest) ?? latest) : latest;
}

/** Returns the request at whose answer the function has thrown, if it has made another since, as in a `finally` block or for a log. */
export function passedRequest({ journal, last, number, step }: Try, error: unknown): Request | undefined {
  if (!last) return undefined;
  const own = journal.requests.filter(it => it.usedIn === number);
  const isNew = kindOf(error, step.caller.frame) === undefined;
  if (scheduler("isOlder", error, outcomeOf(last))) {
    const seen = own.filter(it => scheduler("isOlder", outcomeOf(it), error));
    return seen.findLast(isRefusedOrRejected) ?? (isNew && last.type !== "http" ? latestAnswer(seen) : undefined);
  }
  if (last.type === "http") return hasSucceeded(last) ? refusalBeside(own, last) : undefined;
  // The answer of a service or a worker does not make an earlier HTTP answer certain. Only its refusal explains an error better than a success.
  const latest = isNew ? latestAnswer(own) : undefined;
  return latest && (hasSucceeded(last) || !hasSucceeded(latest)) ? latest : undefined;
}

/** Hands the answer of a completed inner step to the function around it, which knows no more about it. */
export function noteInnerAnswer({ caller }: Step, { requests, innerAnswer }: Journal): void {
  const outer = caller.step!.journal;
  const latest = latestAnswer(requests) ?? innerAnswer;
  if (!outer || !latest) return;
  const earlier = outer.innerAnswer;
  const isInQuestion = earlier && !hasSucceeded(earlier) && !isDefinite(outcomeOf(earlier)?.value as Message, earlier.step);
  if (!isInQuestion || !hasSucceeded(latest)) outer.innerAnswer = latest;
}

/** Returns the request of an inner step whose answer explains an error better than the function's last one. */
export function passedInnerRequest({ journal: { innerAnswer }, last, step }: Try, error: unknown): Request | undefined {
  if (!innerAnswer || kindOf(error, step.caller.frame)) return undefined;
  if (!last || (last.type !== "http" && hasSucceeded(last))) return innerAnswer;
  return !hasSucceeded(innerAnswer) && scheduler("isOlder", outcomeOf(last), outcomeOf(innerAnswer)) ? innerAnswer : undefined;
}
