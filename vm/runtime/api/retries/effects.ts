// Determines which steps and sagas may have had an effect.

import type { Frame, Saga, Step, Task } from "../records.ts";
import { convertLog } from "../stored.ts";
import { scheduler } from "../tasks.ts";
import type { Request } from "./records.ts";
import { hasSucceeded, isInDoubt } from "./states.ts";

/** Returns whether a step may have had an effect that no inner step undoes. */
export function mayHaveActed(step: Step): boolean {
  convertLog(step);
  const { journal, doubtSince } = step;
  if (doubtSince !== undefined) return true;
  if (!journal) return false;
  const isInEffect = (request: Request): boolean => !request.isRead && !request.isForToken && (hasSucceeded(request) || isInDoubt(request));
  const isInnerInEffect = (inner: Step): boolean =>
    !inner.options.undo && (inner.state === "completed" ? !inner.hasNoEffect : mayHaveActed(inner));
  return journal.requests.some(isInEffect) || [...(journal.steps?.values() ?? [])].some(isInnerInEffect);
}

/** Lets a cancellation interrupt a step with an undo only while it cannot have acted. */
export function updateShield(step: Step, hasSent: boolean): void {
  if (step.caller.step) updateShield(step.caller.step, hasSent);
  else if (step.whole) scheduler("setShield", step.whole, hasSent || mayHaveActed(step));
}

/** Returns whether a saga has something to undo. */
export function hasEffects({ hasUndos, steps }: Saga): boolean {
  const isInEffect = (step: Step): boolean => (step.state === "completed" ? !step.hasNoEffect : mayHaveActed(step));
  return hasUndos && (steps?.some(isInEffect) ?? true);
}

/** Returns the innermost open saga that has something to undo. */
export function sagaToUndo(saga: Saga | undefined): Saga | undefined {
  if (!saga || saga.hasEnded) return undefined;
  return hasEffects(saga) ? saga : sagaToUndo(saga.outer);
}

/**
 * Returns whether a failure of the running code may undo a saga, in this worker or in one that waits for it. A saga without effects
 * counts too, because the branches beside this one may have some by then.
 */
export function hasUndos({ saga }: Task): boolean {
  return saga?.hasEnded === false || scheduler("callerHasUndos");
}

/** Returns whether the end of a frame would undo something. */
export function hasOpenEffects({ sagas }: Frame): boolean {
  return [...(sagas ?? [])].some(hasEffects);
}

/** Returns whether an error of the running call will end its item of `forEach`, which cancels the sagas of the others. */
export function endsOtherSagas({ names, frame }: Task): boolean {
  return names.work !== undefined && hasOpenEffects(frame) && scheduler("isUncaught", names.work);
}

/** A `catch` block or a saga would assume that such a write has not happened. */
export function hasUnansweredWrite({ journal }: Step): boolean {
  const isUnanswered = (it: Request): boolean => isInDoubt(it) && !it.isForToken && !(it.state.is === "unknown" && it.state.isTurnedAway);
  return journal !== undefined && (journal.requests.some(isUnanswered) || [...(journal.steps?.values() ?? [])].some(hasUnansweredWrite));
}
