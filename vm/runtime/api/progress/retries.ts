// Compares the retry of a dead letter with the earlier executions of its method, and asks or reports where they may disagree.

import { FinalError } from "../errors.ts";
import { commitDecision, requireDecision } from "../operator.ts";
import type { Step } from "../records.ts";
import { currentTask, scheduler } from "../tasks.ts";
import { checkCopies, fieldsByName, restoreLaterValues } from "./changes.ts";
import { askAboutDoubles, findDoubles } from "./doubles.ts";
import type { Entry, MethodProgress, Retry } from "./records.ts";

const EMITTED_MAX = 1000;

/** A placeholder for the step of a request that needs an operator's decision. */
export const NO_STEP = { name: "" } as Step;
export const PASSED_OVER = "had failed before the message became a dead letter, and the method then made another write, perhaps in its place";

export function beginRetry(progress: MethodProgress, method: string): void {
  const { entries, positions, fullSince } = progress.record;
  const all = [...entries.values()].sort((left, right) => left.start - right.start);
  const writes = all.filter(it => it.hasEffect);
  const failed = all.filter(it => it.state === "failed");
  const failure = failed.find(it => it.isCause) ?? failed.at(-1);
  const reaction = failure && writes.find(it => it.start > failure.end && it.label !== failure.label);
  // A loop has collected its failures, and then thrown an error of its own.
  if (failure && !failure.isCause && !reaction) failed.forEach(it => (it.isCause = it.label === failure.label));
  currentTask().retry = progress.retry = {
    label: `method "${method}"`,
    earlierEnd: positions,
    lastWrite: writes.at(-1)?.start ?? 0,
    lastChange: all.findLast(it => it.hasEffect || it.hasChangedFields)?.start ?? 0,
    unrecordedSince: fullSince,
    failure,
    reaction,
    reversals: new Map(),
    labels: new Set(all.map(it => it.label)),
    unreached: new Set(writes.filter(it => !it.isInner && it.start <= (failure?.start ?? Infinity))),
    startedAt: Date.now(),
    emitted: [...(progress.record.emitted ?? [])],
    originals: [],
    repeatedOriginals: 0,
    inherited: fieldsByName(),
    reassigned: new Map(),
    copies: new Map(),
  };
}

/** Returns the entry of an earlier execution, unless this one has replaced it. */
export function earlierEntry({ record, retry }: MethodProgress, id: string): Entry | undefined {
  const entry = record.entries.get(id);
  return entry && retry && entry.start <= retry.earlierEnd ? entry : undefined;
}

/** Like `earlierEntry`, for a step or a write that the method is about to perform. */
export function reach(progress: MethodProgress, id: string): Entry | undefined {
  const { retry } = progress;
  const entry = earlierEntry(progress, id);
  if (!retry) return undefined;
  retry.unreached.delete(entry!);
  if (entry && entry === retry.failure) {
    retry.leftOut = retry.unreached;
    retry.unreached = new Set();
  }
  progress.lastEntryAt = Date.now();
  if (entry && retry.originals) retry.repeatedOriginals = retry.originals.length;
  if (entry?.state !== "completed") findDoubles(progress);
  return entry;
}

/** Reports a retry that returns without having done anything, as it does if the failed execution has marked its message as seen. */
export async function endRetry(progress: MethodProgress): Promise<void> {
  const retry = progress.retry!;
  if (!retry.hasNewWork && retry.failure) {
    scheduler("report", "ambiguous", retry.label, `the retry of a dead letter has returned without reaching ${retry.failure.label}, which had failed`);
  }
  findDoubles(progress);
  if (retry.doubles) await askAboutDoubles(retry, { name: "", method: retry.label } as Step);
  checkCopies(progress);
  restoreLaterValues(progress);
}

/** Records an emitted value. Returns true if an earlier execution has emitted it, or has run the code that emits it. */
export function isEmittedBefore(progress: MethodProgress, value: unknown): boolean {
  const { record, retry } = progress;
  const hash = scheduler("hash", value, undefined);
  const at = retry?.emitted?.indexOf(hash) ?? -1;
  if (at >= 0) retry!.emitted.splice(at, 1);
  if (at >= 0 || (retry && !retry.hasNewWork && (retry.failure !== undefined || retry.unreached.size > 0))) return true;
  if ((record.emitted ??= []).length < EMITTED_MAX) record.emitted.push(hash);
  return false;
}

/** Returns whether a write that still holds may depend on an entry's outcome. */
export function precedesWrite({ lastWrite }: Retry, { end }: Entry): boolean {
  return end < lastWrite;
}

export function isPassedOver(retry: Retry, entry: Entry): boolean {
  return entry.state === "failed" && !entry.isCause && precedesWrite(retry, entry);
}

/** Returns an earlier write whose place unknown work may have taken, for example under a new name. */
export function replacedBy({ labels, unreached }: Retry, label: string): Entry | undefined {
  return labels.has(label) ? undefined : unreached.values().next().value;
}

export function mayBeReversed({ failure, reaction }: Retry, entry: Entry): boolean {
  return reaction !== undefined && entry.state === "completed" && entry.hasEffect && entry.start < failure!.start;
}

/** Asks an operator whether the method has reversed a write without an `undo`. One decision covers all items of a loop. */
export function isReversed({ reaction, reversals }: Retry, step: Step, { label }: Entry): Promise<boolean> {
  const problem = `is part of a retried dead letter: ${label} had succeeded, but ${reaction!.label} followed the failure, and may have reversed it `
    + "(`--resend` performs it again, and `--answer null` keeps its result)";
  if (!reversals.has(label)) reversals.set(label, askToRepeat(step, "E0364", problem).then(given => !given));
  return reversals.get(label)!;
}

/** Asks an operator whether work runs again. Returns its result if not, or throws its refusal. */
export async function askToRepeat(step: Step, code: string, problem: string): Promise<[unknown] | undefined> {
  const decision = await requireDecision(step, code, problem);
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
  return decision.action === "answer" ? [decision.value] : undefined;
}
