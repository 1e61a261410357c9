// The clock of a try. It stands still during failed attempts and backoffs, so that each attempt gets the whole of a timeout.

import { existingTask, outlivedTry } from "../tasks.ts";
import type { Listener, Try } from "./records.ts";

/** Returns the try in which the running code is. One that a stored program has begun may have no journal, and then has no clock. */
function currentTry(): Try | undefined {
  const current = (outlivedTry() ?? existingTask()?.attempt) as Try | undefined;
  return current?.journal && current;
}

/** Excludes a period from the timers of the code that waits for a request. */
export function hold(listener: Listener, since: number, until: number): void {
  for (const current of [listener.current, listener.outlived]) {
    if (!current || until <= current.heldUntil) continue;
    current.held += until - Math.max(since, current.heldUntil);
    current.heldUntil = until;
  }
}

/** Sets the clock back by the length of a timer that is due, which therefore begins again. */
export function restart(current: Try, delay: number): void {
  current.held += delay;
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
    setTimer(callback) {
      const fire = (): void => {
        // The timer has only the time that was left when the signal got its listener.
        if (current) current.timerDelay = milliseconds;
        callback();
      };
      return runtime.runIn(current?.scope as Scope, () => setTimeout(fire, due - timeOf(current)));
    },
  };
};
