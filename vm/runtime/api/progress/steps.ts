// Records the steps of a method without a caller, and gives them their earlier results when its dead letter is retried.

import { copyOf, textOf } from "../contents.ts";
import { labelOf, resumes } from "../operator.ts";
import { KEY_LIFETIME, option } from "../options.ts";
import type { Step } from "../records.ts";
import { mayHaveActed } from "../retries/effects.ts";
import { newJournal } from "../retries/journal.ts";
import type { StepWrites } from "../retries/records.ts";
import { progressOf } from "../retries/storage.ts";
import { scheduler, sleepUntil } from "../tasks.ts";
import { changesSince, differencesFor, endRepetition, restoreChanges, surroundingsOf } from "./changes.ts";
import { askAboutDoubles, findDoubles, reportLibraryChange, watchIfRepeated } from "./doubles.ts";
import { beginEntry, endEntry, keepData, noteError } from "./record.ts";
import type { Changes, Entry, MethodProgress, Retry } from "./records.ts";
import { PASSED_OVER, askToRepeat, earlierEntry, isPassedOver, isReversed, mayBeReversed, precedesWrite, reach, replacedBy } from "./retries.ts";

const ASSIGNED_KEYS_MAX = 64;

/** A loop may give a position to another item in a retry, so its steps are never skipped without comparing their requests. */
function isInLoop({ name, options, caller: { names, step } }: Step): boolean {
  return options.repeat === true || names.batch !== undefined || (names.counts?.get(name) ?? 0) > 1 || (step !== undefined && isInLoop(step));
}

/** A step without an effect keeps no journal, but its changes remain, so it must not simply run again. */
function restoreChange({ retry }: MethodProgress, step: Step, { change }: Entry): void {
  if (!change) return;
  (step.journal ?? (step.storedJournal ??= newJournal(step))).changedAt = change.at;
  if (change.precedesWrite) step.partialRetry = retry;
}

export function beginStep(progress: MethodProgress, step: Step): void {
  const earlier = earlierEntry(progress, step.id);
  const mayBeSameItem = earlier?.state === "completed" && !earlier.hasToken && !step.repetition && isInLoop(step);
  if (earlier && (earlier.state !== "completed" || mayBeSameItem)) restoreChange(progress, step, earlier);
  const entry = beginEntry(progress, step.id, labelOf(step));
  if (!entry) return;
  entry.generation = step.generation;
  if (step.caller.step) entry.isInner = true;
  if (step.repetition) scheduler("repeatStep", progress.retry);
  else step.before = surroundingsOf(step.source ?? step.body);
  step.writes = { keys: {} };
}

function hasLargeAssignment(changes: Changes | undefined): boolean {
  return changes?.fields.some(it => it.isAssignment && !it.after) === true;
}

/**
 * Keeps the requests of a step, with which its function can run again, or else its result. Running again shows whether it still
 * means the same writes. A step that has changed a field is skipped instead, because it would meet its own changes.
 */
function keepOutcome(progress: MethodProgress, entry: Entry, step: Step, changes: Changes | undefined): void {
  // Inner steps must be called again, so that a saga gets their undos.
  const hasInnerUndos = step.caller.saga !== undefined && step.journal!.steps !== undefined;
  const canSkip = entry.state === "completed" && !isInLoop(step) && !hasInnerUndos && !step.writes?.hasChangedLocals && !hasLargeAssignment(changes);
  if (changes && step.writes?.hasChangedLocals) entry.isEntangled = true;
  const keepResult = (): boolean => canSkip && keepData(progress, entry, { result: [step.value], changes });
  // It may yet prove to be the first of a loop.
  const keepBoth = (): boolean => canSkip && entry.hasEffect && keepData(progress, entry, { ...progressOf(step, true), result: [step.value], changes });
  if (changes && (entry.hasEffect || !step.hasToken) && (keepBoth() || keepResult())) {
    entry.hasChangedFields = true;
    return;
  }
  const keepChanges = (requests: Entry["data"]): boolean =>
    (changes !== undefined && keepData(progress, entry, { ...requests, changes, firstResult: [step.value] })) ||
    // A function that runs again assigns its variables itself.
    keepData(progress, entry, { ...requests, changes: changes && { ...changes, variables: [] } });
  if (entry.hasEffect) {
    if (!keepChanges(progressOf(step, true))) keepResult();
  } else if (step.value === undefined || step.hasToken || !keepResult()) {
    if (changes) keepChanges(undefined);
  }
}

/** The function has read its own changes, so the values computed from them may differ from the first execution. */
function restoreFirstResult(step: Step, { changes, firstResult }: NonNullable<Step["repetition"]>): void {
  if (!firstResult || step.state !== "completed") return;
  const body = step.source ?? step.body;
  const variables = new Map(scheduler("variables", body));
  for (const [name, value] of changes!.variables) {
    if (textOf(value) !== textOf(variables.get(name))) scheduler("setVariable", body, name, copyOf(value));
  }
  step.hasFirstResult = textOf(step.value) !== textOf(firstResult[0]);
  if (step.hasFirstResult) step.value = firstResult[0];
}

function noteAssignedKeys({ record }: MethodProgress, { writes }: Step): void {
  const keys = (record.assignedKeys ??= new Set());
  for (const key of Object.keys(writes?.keys ?? {})) if (keys.size < ASSIGNED_KEYS_MAX) keys.add(key);
}

/** Returns the changes of a step's first execution, and undoes those of a repetition. */
function takeChanges(progress: MethodProgress, step: Step): Changes | undefined {
  const { repetition, before } = step;
  step.repetition = step.before = undefined;
  if (!repetition || repetition.isPartial) {
    if (!before || step.state !== "completed") return undefined;
    const outer = step.caller.step?.writes;
    if (outer && step.writes?.hasChangedLocals) outer.hasChangedLocals = true;
    if (step.writes?.hasChangedObjects) noteAssignedKeys(progress, step);
    return changesSince(before, step.writes, step.source ?? step.body, step.journal?.steps !== undefined);
  }
  // If an operator has let it make other writes, its changes are new too.
  if (repetition.resumes === resumes) {
    endRepetition(progress, repetition.changes);
    restoreFirstResult(step, repetition);
  } else {
    scheduler("repeatStep", undefined);
    step.wasCompleted = false;
    findDoubles(progress);
  }
  return repetition.changes;
}

/** A cache is filled only once, so a library that changes something in each execution has probably counted or queued it twice. */
function noteLibraryChange({ retry }: MethodProgress, entry: Entry, writes: StepWrites): void {
  if (retry && entry.hasLibraryChange) reportLibraryChange(entry.label, writes.libraryChangeAt!);
  entry.hasLibraryChange = true;
  writes.libraryChangeAt = undefined;
}

/** Records that a step has ended or was undone. A keyed step has a record of its own, and counts only as a write. */
export function recordStep(progress: MethodProgress, step: Step): void {
  const entry = progress.record.entries.get(step.id);
  const { journal } = step;
  // An undo that has begun or failed changes nothing.
  if (!entry || step.state === "running" || (step.state === "completed" && !journal)) return;
  entry.generation = step.generation;
  // The code after new work is new too.
  if (progress.retry?.originals && !step.wasCompleted && !step.caller.step) findDoubles(progress);
  if (step.state === "new") return endEntry(progress, entry, "undone", false);
  const isCompleted = step.state === "completed" && !step.hasNoEffect;
  const isLogin = step.hasToken === true && journal?.requests.length === 1;
  endEntry(progress, entry, isCompleted ? "completed" : "failed", !isLogin && mayHaveActed(step));
  if (step.hasToken) entry.hasToken = true;
  if (step.writes?.libraryChangeAt) noteLibraryChange(progress, entry, step.writes);
  if (!entry.hasEffect && step.writes?.change) entry.change = step.writes.change;
  if (!step.caller.step && !step.wasCompleted) watchIfRepeated(progress, entry);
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
  const { result, changes, firstResult: _firstResult, ...earlier } = copyOf(entry.data ?? {});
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

/** Only its function can give the method's objects their changes again. One decision covers all items of a loop. */
async function confirmRepetition(retry: Retry, step: Step, changes: Changes): Promise<void> {
  const differences = differencesFor(changes).join(" and ");
  if (differences === "" || retry.confirmed?.has(step.name)) return;
  const problem = `is part of a retried dead letter, and must run again to change the method's objects, but has already changed ${differences} `
    + "(`--resend` runs it on today's values, and repeats neither its writes nor its changes to the fields)";
  // An answer cannot replace those changes.
  while (await askToRepeat(step, "E0364", problem)) continue;
  (retry.confirmed ??= new Set()).add(step.name);
}

/** Gives a new step what the earlier executions of its method know about it. */
export async function restoreStep(progress: MethodProgress, step: Step): Promise<void> {
  const retry = progress.retry!;
  const entry = reach(progress, step.id);
  if (retry.doubles) await askAboutDoubles(retry, step);
  // The method needed a turn for each step, so it cannot pass many within the budget of one.
  await sleepUntil(Date.now());
  step.generation = entry?.generation ?? step.generation;
  if (step.options.rerun) return;
  if (retry.leftOut?.has(entry!) && isInLoop(step)) {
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
  // The first item of a loop was recorded before anything showed the loop.
  const isFirstOfLoop = step.id.endsWith(`\0${0}`) && progress.record.entries.has(`${step.id.slice(0, -1)}1`);
  if (isFirstOfLoop && entry.hasEffect && entry.hasChangedFields) {
    if (!entry.data!.storedJournal) return void (step.doubtSince = entry.since);
    entry.data = { ...entry.data, result: undefined, firstResult: entry.data!.result };
  }
  restoreEntry(progress, step, entry);
  const last = entry.state === "failed" ? step.storedJournal?.requests.at(-1) : undefined;
  if (last && !last.isRead && last.state.is !== "answered") step.partialRetry = retry;
  step.wasCompleted = entry.state === "completed" && !step.caller.step && !retry.leftOut?.has(entry);
  // Without a write to compare, a position in a loop may stand for another item, and a new result or token needs its changes.
  const isSame = entry.hasEffect || !(isInLoop(step) || entry.hasToken || entry.data?.result);
  if (step.state === "completed" || entry.state !== "completed" || !isSame || retry.leftOut?.has(entry)) return;
  if (entry.isEntangled && entry.data?.changes) await confirmRepetition(retry, step, entry.data.changes);
  step.repetition = { retry, changes: entry.data?.changes, firstResult: entry.data?.firstResult, resumes };
}
