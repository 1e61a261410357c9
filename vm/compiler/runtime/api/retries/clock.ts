// The clock of a try. It stands still during failed attempts and backoffs, so that each attempt gets the whole of a timeout.

import { existingTask } from "../tasks.ts";
import type { Try } from "./records.ts";

/** Returns the try in which the running code is, unless its step has ended or follows other rules. */
export function currentTry(): Try | undefined {
  const task = existingTask();
  return task?.step?.journal ? (task.attempt as Try) : undefined;
}

/** Excludes a period from the try's timers. */
export function hold(current: Try | undefined, since: number, until: number): void {
  if (!current || until <= current.heldUntil) return;
  current.held += until - Math.max(since, current.heldUntil);
  current.heldUntil = until;
}

/** Lets the clock run again if the last backoff has ended early. */
export function release(current: Try | undefined): void {
  if (!current || current.heldUntil <= Date.now() || current.waiting.some(request => request.listener?.wake)) return;
  current.held -= current.heldUntil - Date.now();
  current.heldUntil = Date.now();
}

function timeOf(current: Try | undefined): number {
  return current ? Math.max(Date.now(), current.heldUntil) - current.held : Date.now();
}

// A signal follows the clock of the code that has created it, whichever step listens to it.
runtime.deadlineIn = function deadlineIn(milliseconds: number): Deadline {
  const current = currentTry();
  const due = timeOf(current) + milliseconds;
  return {
    hasPassed: () => timeOf(current) >= due,
    setTimer: callback => runtime.runIn(current?.scope as Scope, () => setTimeout(callback, due - timeOf(current))),
  };
};
