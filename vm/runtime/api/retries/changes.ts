// Keeps another try from repeating the changes that a try has made to older data. `vm/src/tasks/turn/changes.rs` records them.

import { labelOf } from "../operator.ts";
import { quiescence, scheduler } from "../tasks.ts";
import type { Verdict } from "./failures.ts";
import type { Try } from "./records.ts";

function checkChanges(current: Try): void {
  scheduler("checkChanges", current, current.step.source ?? current.step.body);
}

/** Completes `changedAt` in the turn in which a try has failed, while it can still return to its request. */
export function noteChanges(current: Try, verdict: Verdict): void {
  if (verdict === "restart" && current.needsLibraryChanges) scheduler("closeUndoLog", current);
  checkChanges(current);
}

/** Prepares the next try, unless that needs a decision or may repeat changes. Returns whether it has undone those of a library. */
export async function undoChanges(current: Try): Promise<boolean> {
  if (!current.hasUndoLog) return false;
  // The `finally` blocks of the cancelled try must not run after the undo.
  await quiescence();
  checkChanges(current);
  return current.changedAt === null && scheduler("applyUndoLog", current);
}

/** Records the changes that remain of a try, for the next one and for the retry of a dead letter. */
export function keepChanges(current: Try): void {
  if (current.hasUndoLog) scheduler("closeUndoLog", current);
  const { step, journal, last, changedAt, libraryChangeAt } = current;
  const { writes } = step;
  // A client that has stored the timer's id may never set another, and so never send its batch.
  if (current.hasLostTimer && changedAt !== null) {
    scheduler("report", "cut-off", labelOf(step), "a try has failed and cancelled the timer of a package, which may still rely on it; call that package outside the step");
  }
  if (writes && libraryChangeAt) writes.libraryChangeAt ??= libraryChangeAt;
  if (!changedAt) return;
  journal.changedAt = changedAt;
  if (writes?.hasChangedState) writes.change = { at: changedAt, precedesWrite: last?.isRead === false };
}
