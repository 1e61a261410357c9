// Keeps another try from repeating the changes that a try has made to older data. `vm/src/tasks/turn/changes.rs` records them.

import { labelOf } from "../operator.ts";
import { quiescence, scheduler } from "../tasks.ts";
import { isOvertaken } from "./overtaking.ts";
import type { Request, Try } from "./records.ts";
import { hasSucceeded } from "./states.ts";

/** Stands for the location of a change if the risk is a change by other code. */
const OTHER_CODE = "other code";

/** Describes what another try would do. */
export function describeRepetition(changedAt: string): string {
  return changedAt === OTHER_CODE ? "read data again that other code may have changed since its write" : `repeat its change at ${changedAt}`;
}

function isPerformed(request: Request): boolean {
  return !request.isRead && !request.isForToken && !request.isIssuer && hasSucceeded(request);
}

/** Returns whether another try waits for a new answer before it reaches the request at which this one has failed. */
function mustWaitEarlier({ journal }: Try): boolean {
  return journal.requests.some(it => it.isIssuer || (it.isRead && it.position > journal.lastWrite && hasSucceeded(it)));
}

/** A completed write is not repeated, so the next try must find the data that has led to it, and must not hide that it was made. */
function riskAfterWrite(current: Try): string | undefined {
  const { requests, steps } = current.journal;
  if (!requests.some(isPerformed) && ![...(steps?.values() ?? [])].some(it => it.state === "completed")) return undefined;
  if (current.lateLiteralAt && mustWaitEarlier(current)) return current.lateLiteralAt;
  return isOvertaken(current) ? OTHER_CODE : undefined;
}

function checkChanges(current: Try): void {
  scheduler("checkChanges", current, current.step.source ?? current.step.body);
  if (current.changedAt === null) current.changedAt = riskAfterWrite(current) ?? null;
}

/** Completes `changedAt` in the turn in which a try has failed, while it can still return to its request. */
export function noteChanges(current: Try, isRestart: boolean): void {
  if (isRestart && current.needsLibraryChanges) scheduler("closeUndoLog", current);
  checkChanges(current);
}

/** Prepares the next try, unless that needs a decision or may repeat changes. Returns whether it has undone those of a library. */
export async function undoChanges(current: Try): Promise<boolean> {
  if (!current.hasUndoLog) {
    // Other code may have run during the backoff.
    if (current.changedAt === null) current.changedAt = riskAfterWrite(current) ?? null;
    return false;
  }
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
