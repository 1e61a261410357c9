// Records the steps of a method without a caller, and gives them their earlier results when its dead letter is retried.

import { copyOf } from "../contents.ts";
import { endUse } from "../names.ts";
import { labelOf, resumes } from "../operator.ts";
import { KEY_LIFETIME, option } from "../options.ts";
import type { Step } from "../records.ts";
import { mayHaveActed } from "../retries/journal.ts";
import { progressOf } from "../retries/storage.ts";
import { scheduler, sleepUntil } from "../tasks.ts";
import { changesSince, endRepetition, restoreChanges, surroundingsOf } from "./changes.ts";
import type { Changes } from "./changes.ts";
import { beginEntry, endEntry, keepData, noteError } from "./record.ts";
import type { Entry, MethodProgress } from "./record.ts";
import { PASSED_OVER, askAboutDoubled, askToRepeat, isPassedOver, isReversed, mayBeReversed, precedesWrite, reach, replacedBy } from "./retries.ts";

/** A loop may give a position to another item in a retry, so its steps are never skipped without comparing their requests. */
function isInLoop({ name, options, caller: { names, step } }: Step): boolean {
  return options.repeat === true || names.batch !== undefined || (names.counts?.get(name) ?? 0) > 1 || (step !== undefined && isInLoop(step));
}

export function beginStep(progress: MethodProgress, step: Step): void {
  const entry = beginEntry(progress, step.id, labelOf(step));
  if (!entry) return;
  entry.generation = step.generation;
  if (step.caller.step) entry.isInner = true;
  if (step.repetition) scheduler("repeatStep", progress.retry);
  else step.before = surroundingsOf(step.source ?? step.body);
}

/**
 * Keeps the requests of a step, with which its function can run again, or else its result. Running again shows whether it still
 * means the same writes. A step that has changed a field is skipped instead, because it would meet its own changes.
 */
function keepOutcome(progress: MethodProgress, entry: Entry, step: Step, changes: Changes | undefined): void {
  // Inner steps must be called again, so that a saga gets their undos.
  const hasInnerUndos = step.caller.saga !== undefined && step.journal!.steps !== undefined;
  const canSkip = entry.state === "completed" && !isInLoop(step) && !hasInnerUndos;
  const keepResult = (): boolean => canSkip && keepData(progress, entry, { result: [step.value], changes });
  if (changes && (entry.hasEffect || !step.hasToken) && keepResult()) {
    entry.hasChangedFields = true;
    return;
  }
  // A function that runs again assigns its variables itself.
  const ofFields = changes && { fields: changes.fields, variables: [] };
  if (entry.hasEffect) {
    if (!keepData(progress, entry, { ...progressOf(step, true), changes: ofFields })) keepResult();
  } else if (step.value === undefined || step.hasToken || !keepResult()) {
    if (ofFields) keepData(progress, entry, { changes: ofFields });
  }
}

/** Returns the changes of a step's first execution, and undoes those of a repetition. */
function takeChanges(progress: MethodProgress, step: Step): Changes | undefined {
  const { repetition, before } = step;
  step.repetition = step.before = undefined;
  const hasInnerSteps = step.journal?.steps !== undefined;
  if (!repetition) return before && step.state === "completed" ? changesSince(before, step.source ?? step.body, hasInnerSteps) : undefined;
  // If an operator has let it make other writes, its changes are new too.
  if (repetition.resumes === resumes) endRepetition(progress, repetition.changes);
  else scheduler("repeatStep", undefined);
  return repetition.changes;
}

/** Records that a step has ended or was undone. A keyed step has a record of its own, and counts only as a write. */
export function recordStep(progress: MethodProgress, step: Step): void {
  const entry = progress.record.entries.get(step.id);
  const { journal } = step;
  // An undo that has begun or failed changes nothing.
  if (!entry || step.state === "running" || (step.state === "completed" && !journal)) return;
  entry.generation = step.generation;
  if (step.state === "new") return endEntry(progress, entry, "undone", false);
  const isCompleted = step.state === "completed" && !step.hasNoEffect;
  const isLogin = step.hasToken === true && journal?.requests.length === 1;
  endEntry(progress, entry, isCompleted ? "completed" : "failed", !isLogin && mayHaveActed(step));
  if (step.hasToken) entry.hasToken = true;
  const changes = takeChanges(progress, step);
  if (step.state === "refused") noteError(step.value, step.id);
  if (journal && step.options.key === undefined) keepOutcome(progress, entry, step, changes);
}

/** Without its requests, a step that may have acted can run again only while its receivers recognise the repetition. */
function mayRepeatBlindly({ record }: MethodProgress, step: Step, since: number): boolean {
  const hasKeys = !record.hasWorkerCalls && option(step, "idempotent") !== false;
  return hasKeys && Date.now() < since + (option(step, "keyLifetime") ?? KEY_LIFETIME);
}

function complete(step: Step, [value]: [unknown]): void {
  step.state = "completed";
  step.value = value;
}

function restoreEntry(progress: MethodProgress, step: Step, entry: Entry): void {
  const { result, changes, ...earlier } = copyOf(entry.data ?? {});
  if (result) {
    if (!entry.hasEffect && !entry.hasChangedFields && !precedesWrite(progress.retry!, entry)) return;
    if (changes) restoreChanges(progress, step.source ?? step.body, changes);
    return complete(step, result);
  }
  Object.assign(step, earlier);
  // The method fetches its tokens again, so the credentials of its requests change.
  const journal = progress.record.hasTokens ? step.storedJournal : undefined;
  for (const { identity } of journal?.requests ?? []) (journal!.rejected ??= new Map()).set(identity!.credentials, "");
  if (!entry.data && entry.hasEffect && !mayRepeatBlindly(progress, step, entry.since)) step.doubtSince = entry.since;
}

function restoreUnknown(progress: MethodProgress, step: Step): void {
  const since = progress.retry!.unrecordedSince;
  const isUnsafe = since !== undefined && !mayRepeatBlindly(progress, step, since);
  step.doubtSince ??= isUnsafe ? since : replacedBy(progress.retry!, labelOf(step))?.since;
}

/** Gives a new step what the earlier executions of its method know about it. */
export async function restoreStep(progress: MethodProgress, step: Step): Promise<void> {
  const retry = progress.retry!;
  const entry = reach(progress, step.id);
  if (retry.doubled) await askAboutDoubled(retry, step);
  // The method needed a turn for each step, so it cannot pass many within the budget of one.
  await sleepUntil(Date.now());
  step.generation = entry?.generation ?? step.generation;
  if (step.options.rerun) return;
  if (retry.leftOut?.has(entry!) && step.options.repeat) {
    scheduler("report", "ambiguous", labelOf(step), "the retry of a dead letter has reached it in another order, and matched it by position; give it a `key`");
  }
  if (!entry) return restoreUnknown(progress, step);
  if (mayBeReversed(retry, entry) && (await isReversed(retry, step, entry))) return void step.generation++;
  const given = isPassedOver(retry, entry) && (await askToRepeat(step, "E0364", PASSED_OVER));
  if (given) {
    endEntry(progress, entry, "completed", true);
    keepData(progress, entry, { result: given });
    return complete(step, given);
  }
  restoreEntry(progress, step, entry);
  if (step.state === "completed" && !entry.hasEffect) endUse(step, false);
  // Without a write to compare, a position in a loop may stand for another item, and a new result or token needs its changes.
  const isSame = entry.hasEffect || !(isInLoop(step) || entry.hasToken || entry.data?.result);
  if (step.state === "completed" || entry.state !== "completed" || !isSame || retry.leftOut?.has(entry)) return;
  step.repetition = { retry, changes: entry.data?.changes, resumes };
}
