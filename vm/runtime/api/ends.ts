// Gives the work that a workflow has begun without awaiting it some time to finish, and reports what the end of the run cuts off.

import { isCancellation, isCausedBy, messageOf } from "./errors.ts";
import { labelOf } from "./operator.ts";
import type { Frame, Step } from "./records.ts";
import type { Listener, Request } from "./retries/records.ts";
import { reportDoubt } from "./retries/states.ts";
import { existingTask, quiescence, scheduler } from "./tasks.ts";

/** For how long the end of a run waits. */
const GRACE = 30_000;

/** A child, or a call of a worker outside steps. */
export interface Call {
  kind: string;
  promise: Promise<unknown>;
}

/** A listener stands for a request that belongs to no running step. */
type Work = Step | Listener | Call;

/** Only a workflow has this set, because an actor has no end. */
export let unfinished: Set<Work> | undefined;

export function beginRun(): void {
  unfinished = new Set();
}

/**
 * Returns whether the script still wants the end of some work. A pool of concurrent work is written as a race, so only a race against a
 * timer gives up its loser. A lone read has no use without the code that waits for it.
 */
function isWanted(work: Work): boolean {
  const fate = work.promise && scheduler("fateOf", work.promise, undefined, true);
  if (fate === "timed out") return false;
  if ("outgoing" in work) return !(work.request && isResponding(work.request)) && !(fate === "lost" && work.outgoing.isRead);
  const outer = "caller" in work ? work.caller.step : undefined;
  return outer?.state !== "running" || isWanted(outer);
}

/** Returns whether the code that would have continued after the loser of a race may have an effect. */
function hasWaitingCode(work: Work, requests: Request[]): boolean {
  const promises = [work.promise, ...requests.map(it => it.listener?.promise)];
  return promises.some(it => scheduler("waitingCode", it) !== undefined);
}

function report(work: Work, label: string, requests: Request[]): void {
  if (isWanted(work)) {
    scheduler("report", "cut-off", label, "`run` ended, and it had not finished 30 seconds later; await it");
  } else if (hasWaitingCode(work, requests)) {
    scheduler("report", "cut-off", label, "it had lost a race, and `run` ended while other code waited for it; `race` cancels its losers");
  }
  // The node reports the writes that are in flight.
  requests.filter(it => it.state.is === "unknown").forEach(reportDoubt);
}

/** A script need not read a response to its end. */
function isResponding({ state }: Request): boolean {
  return state.is === "open" && state.parts !== undefined;
}

/** The scheduler reports the steps and requests of methods. */
function reportUnfinished(own: Frame | undefined): void {
  for (const work of unfinished ?? []) {
    if ("caller" in work) {
      if (work.caller.frame === own) report(work, labelOf(work), work.journal?.requests ?? []);
    } else if ("outgoing" in work) {
      if (work.request && work.request.step.caller.frame === own) report(work, work.outgoing.kind, [work.request]);
    } else {
      report(work, work.kind, []);
    }
  }
}

function reportFailure(label: string, error: unknown): void {
  scheduler("report", "cut-off", label, `it has failed, and nothing awaits it: ${messageOf(error)}`);
}

/** Node.js would run the code after these timers, unless an error ended the process. The report of a step covers its waits. */
function reportTimers(): void {
  if (unfinished?.size && [...unfinished].some(isWanted)) return;
  const location = hasFailed ? undefined : scheduler("codeAfterTimers");
  if (location) scheduler("report", "cut-off", location, "`run` ended while this code waited for a timer; await it, or cancel the timer");
}

/** Node.js would end the process for each of these. The error of a method is in its dead letter. */
function reportUnhandled(): void {
  for (const error of scheduler("unhandledErrors")) {
    if (!isCancellation(error) && !answeredErrors?.has(error as object)) reportFailure("work in the background", error);
  }
}

/** The errors with which the methods of a workflow have failed. */
let answeredErrors: WeakSet<object> | undefined;

export function noteFailedMethod(error: unknown): void {
  if (unfinished && Object(error) === error) (answeredErrors ??= new WeakSet()).add(error as object);
}

/** Reports a failed step of an actor if nothing has awaited it by the end of its method. */
export async function watchFailure(step: Step, error: unknown): Promise<void> {
  const isUnhandled = (): boolean => scheduler("unhandledErrors").some(it => isCausedBy(it, cause => cause === error));
  await quiescence();
  if (!isUnhandled() || step.caller.frame.progress?.hasFailed) return;
  await Promise.allSettled([step.caller.frame.work]);
  if (isUnhandled() && !step.caller.frame.progress?.hasFailed) reportFailure(labelOf(step), error);
}

function nextTimer(endedAt: number): number {
  return Math.min(scheduler("nextWake") ?? Infinity, scheduler("nextPackageTimer", endedAt) ?? Infinity);
}

let isStopped = false;
let hasFailed = false;

runtime.stopFinishing = function stopFinishing(): void {
  isStopped = true;
};

async function awaitUnfinished(own: Frame | undefined): Promise<void> {
  const until = runtime.api.until as (test: () => boolean, options: object) => Promise<unknown>;
  const endedAt = Date.now();
  const deadline = endedAt + GRACE;
  try {
    await quiescence();
    while (!isStopped && Date.now() < deadline) {
      const wanted = [...(unfinished ?? [])].filter(isWanted);
      const end = wanted.length > 0 ? deadline : nextTimer(endedAt);
      if (end > deadline) break;
      const isDone = (): boolean => isStopped || (wanted.length > 0 && !wanted.some(it => unfinished!.has(it)));
      // A timer that is due at the same time fires first.
      await until(isDone, { timeout: Math.max(end - Date.now(), 0) + 1, otherwise: false });
    }
    reportUnfinished(own);
    reportTimers();
    reportUnhandled();
    // A client may have kept a batch for that timer.
    if (scheduler("nextPackageTimer", endedAt) !== undefined) {
      scheduler("report", "cut-off", "a timer of a package", "it was not due within 30 seconds after `run` ended; flush or close its client");
    }
  } finally {
    runtime.isFinishing = false;
  }
}

/** Keeps the run open while such work can finish. Its outcome is already fixed, and it takes no further message. */
function finishWork(): void {
  if (!unfinished?.size && nextTimer(Date.now()) === Infinity) {
    reportTimers();
    return reportUnhandled();
  }
  const own = existingTask()?.frame;
  runtime.isFinishing = true;
  runtime.runIn(undefined as never, () => awaitUnfinished(own)).catch(() => {});
}

/** Like `finishRun`, for the error of `run`. */
export async function failRun(error: unknown): Promise<never> {
  hasFailed = true;
  await finishRun(undefined);
  throw error;
}

/** Returns the result of `run` once all other code waits, because an async function may be about to begin a step. */
export async function finishRun(result: unknown): Promise<unknown> {
  try {
    await quiescence();
    finishWork();
  } catch (error) {
    // A cancellation reports the work that it ends.
    if (!isCancellation(error)) throw error;
  }
  return result;
}
