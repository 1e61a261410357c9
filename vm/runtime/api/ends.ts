// Reports the work that a workflow has begun without awaiting it, and that the end of its run cuts off.

import { isCancellation } from "./errors.ts";
import { labelOf } from "./operator.ts";
import type { Step } from "./records.ts";
import type { Listener, Request } from "./retries/records.ts";
import { reportDoubt } from "./retries/states.ts";
import { existingTask, quiescence, scheduler } from "./tasks.ts";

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

/** Tells whether work, or the step around it, has lost a race against a timer or against something else. */
function defeatOf(work: Work): "timed out" | "lost" | undefined {
  const fate = work.promise && scheduler("fateOf", work.promise, undefined, true);
  if (fate === "timed out" || fate === "lost") return fate;
  const outer = "caller" in work ? work.caller.step : undefined;
  return outer?.state === "running" ? defeatOf(outer) : undefined;
}

function reportCutOff(label: string): void {
  scheduler("report", "cut-off", label, "`run` returned before it had finished; await it");
}

function reportRequests(work: Work, label: string, requests: Request[], hasReturned: boolean): void {
  const defeat = defeatOf(work);
  const writes = requests.filter(it => !it.isRead && it.state.is !== "answered");
  // A pool of concurrent work is written as a race, so its writes are still wanted.
  if (hasReturned && (!defeat || (defeat === "lost" && writes.length > 0))) return reportCutOff(label);
  // The node reports the writes that are in flight.
  writes.filter(it => it.state.is === "unknown").forEach(reportDoubt);
}

/** The scheduler reports the steps and requests of methods. */
export function reportUnfinished(hasReturned: boolean): void {
  const own = existingTask()?.frame;
  for (const work of unfinished ?? []) {
    if ("caller" in work) {
      if (work.caller.frame === own) reportRequests(work, labelOf(work), work.journal?.requests ?? [], hasReturned);
    } else if ("outgoing" in work) {
      const { request, outgoing } = work;
      // A script need not read a response to its end.
      const isResponding = request?.state.is === "open" && request.state.parts;
      if (request && request.step.caller.frame === own && !isResponding) reportRequests(work, outgoing.kind, [request], hasReturned);
    } else if (hasReturned && !defeatOf(work)) {
      reportCutOff(work.kind);
    }
  }
}

/** Returns the result of `run` once all other code waits, because an async function may be about to begin a step. */
export async function finishRun(result: unknown): Promise<unknown> {
  try {
    await quiescence();
    if (unfinished?.size) reportUnfinished(true);
  } catch (error) {
    // A cancellation reports the work that it ends.
    if (!isCancellation(error)) throw error;
  }
  return result;
}
