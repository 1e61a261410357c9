// Compares the retry of a dead letter with the earlier executions of its method, and asks or reports where they may disagree.

import { FinalError } from "../errors.ts";
import { commitDecision, requireDecision } from "../operator.ts";
import type { Step } from "../records.ts";
import { scheduler } from "../tasks.ts";
import { checkCopies, restoreLaterValues } from "./changes.ts";
import type { Reassigned } from "./changes.ts";
import { accumulatingFields, addedSince, fieldsByName, subtract } from "./fields.ts";
import type { Entry, MethodProgress } from "./record.ts";

const ROUNDING_ERROR = 1e-9;

export const PASSED_OVER = "had failed before the message became a dead letter, and the method then made another write, perhaps in its place";

export interface Retry {
  /** Names the method in reports. */
  label: string;
  /** The last position of the earlier executions, and the start of their last write. */
  earlierEnd: number;
  lastWrite: number;
  /** The start of their last write, or of a later step that has changed a field. */
  lastChange: number;
  /** The record's `fullSince` before this execution. */
  unrecordedSince: number | undefined;
  /** The entry with which the method has failed, or else its last failed one. */
  failure: Entry | undefined;
  /** A write that has followed the failure, as in a `catch` or `finally` block. */
  reaction: Entry | undefined;
  /** The operator's decisions whether that has reversed the earlier writes, by their labels. */
  reversals: Map<string, Promise<boolean>>;
  labels: Set<string>;
  /** The writes before the failure that this execution has not reached. */
  unreached: Set<Entry>;
  /** Those that it had not reached at the failure, because the method remembers its progress. A later equal write may be a new one. */
  leftOut?: Set<Entry>;
  /** The fields at its start. Set until it gets beyond the completed work. */
  fields: unknown[] | undefined;
  /** Their values at its start. */
  inherited: Map<string, unknown>;
  reassigned: Map<string, Reassigned>;
  /** The objects that it has got from skipped steps which have changed fields, with their fingerprints. */
  copies: Map<unknown, string>;
  /** The amounts that it has added to fields a second time, until an operator has decided about them, and that decision. */
  doubled?: Map<string, number>;
  decision?: Promise<void>;
}

export function beginRetry(progress: MethodProgress, method: string): void {
  const { entries, positions, fullSince } = progress.record;
  const all = [...entries.values()].sort((left, right) => left.start - right.start);
  const writes = all.filter(it => it.hasEffect);
  const failed = all.filter(it => it.state === "failed");
  const failure = failed.find(it => it.isCause) ?? failed.at(-1);
  const reaction = failure && writes.find(it => it.start > failure.end && it.label !== failure.label);
  // A loop has collected its failures, and then thrown an error of its own.
  if (failure && !failure.isCause && !reaction) failed.forEach(it => (it.isCause = it.label === failure.label));
  progress.retry = {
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
    fields: accumulatingFields(),
    inherited: fieldsByName(),
    reassigned: new Map(),
    copies: new Map(),
  };
}

/** Returns the entry of an earlier execution, unless this one has replaced it. */
function earlierEntry({ record, retry }: MethodProgress, id: string): Entry | undefined {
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
  if (entry?.state !== "completed") checkFields(progress);
  return entry;
}

function reportRepeatedChanges({ label }: Retry): void {
  const advice = "check them, and change fields inside a step or after the last one";
  scheduler("report", "ambiguous", label, `the retry of a dead letter has repeated changes to the instance's fields; ${advice}`);
}

/** The first amount is not known if the method has waited before its first step or request. A field that holds the time adds nothing. */
function mayBeDoubled({ added }: MethodProgress["record"], name: string, amount: number): boolean {
  return added ? Math.abs(amount / (added.get(name) ?? 0) - 1) < ROUNDING_ERROR : fieldsByName().get(name) !== Date.now();
}

/** Compares the fields once the retry is beyond the completed work. */
function checkFields({ record, retry }: MethodProgress): void {
  const before = retry!.fields;
  retry!.fields = undefined;
  if (!before) return;
  const doubled = [...addedSince(before)].filter(([name, amount]) => mayBeDoubled(record, name, amount));
  if (doubled.length > 0) retry!.doubled = new Map(doubled);
  if (accumulatingFields().filter((now, at) => !Object.is(now, before[at])).length > doubled.length) reportRepeatedChanges(retry!);
}

async function decideAboutDoubled(retry: Retry, step: Step): Promise<void> {
  const doubled = retry.doubled!;
  const changes = [...doubled].map(([name, amount]) => `\`${name}\` by ${amount}`).join(" and ");
  const problem = `is part of a retried dead letter, whose method has changed ${changes} a second time (\`--answer null\` undoes that, and \`--resend\` keeps it)`;
  const decision = await requireDecision(step, "E0364", problem);
  if (decision.action !== "resend") subtract(doubled);
  retry.doubled = undefined;
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
}

/** Asks an operator before any new work if `doubled` is set. The method may have used the new value, as for a serial number. */
export function askAboutDoubled(retry: Retry, step: Step): Promise<void> {
  return (retry.decision ??= decideAboutDoubled(retry, step));
}

/** Reports a retry that returns without having done anything, as it does if the failed execution has marked its message as seen. */
export function endRetry(progress: MethodProgress): void {
  const retry = progress.retry!;
  if (retry.fields && retry.failure) {
    scheduler("report", "ambiguous", retry.label, `the retry of a dead letter has returned without reaching ${retry.failure.label}, which had failed`);
  }
  checkFields(progress);
  if (retry.doubled) reportRepeatedChanges(retry);
  checkCopies(progress);
  restoreLaterValues(progress);
}

/** Returns whether the running code precedes work that an earlier execution has begun, and so has run before. */
export function isRepeating(retry: Retry | undefined): boolean {
  return retry?.fields !== undefined && (retry.failure !== undefined || retry.unreached.size > 0);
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
