// Keeps a cancellation from leaving a queue or a lock taken, and stops for an operator if an undo waits for one nevertheless.

import { existingTask, outlivedTry } from "../tasks.ts";
import type { Try } from "./records.ts";

const STUCK = "it awaits a promise that nothing can settle; if a cancellation has left a queue or a lock taken, release that in `finally`";

/** The running tries of undos, and of the steps that undos must first finish. */
export const undoing = new Set<Try>();

/**
 * Returns the cancellation to throw again at the end of a `catch` block after which its function only cleans up. Inside a step, that
 * code runs first, because limiters such as `p-limit` free their slot there. Outside, it would start the next step of a cancelled run.
 */
runtime.beforeCleanup = function beforeCleanup(cancellation: unknown): unknown {
  if (cancellation === undefined) return undefined;
  const current = (outlivedTry() ?? existingTask()?.attempt) as Try | undefined;
  return current?.journal ? undefined : cancellation;
};

/** The scheduler calls this before it ends a cancellation whose undos no input can continue. */
runtime.stuck = function stuck(): void {
  for (const current of undoing) current.end?.({ by: "stuck", error: new Error(STUCK) });
};
