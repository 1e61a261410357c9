// Finds the changes that the retry of a dead letter has made a second time. Those of the failed execution remain, and its code outside
// steps runs again.

import { FinalError } from "../errors.ts";
import { commitDecision, requireDecision } from "../operator.ts";
import type { Step } from "../records.ts";
import { isInThisTurn, scheduler } from "../tasks.ts";
import { fieldsByName, hasChangedSinceFailure } from "./changes.ts";
import type { Change, Entry, MethodProgress, MethodRecord, Retry } from "./records.ts";

/** The VM keeps one more than this, and then stops. */
const ORIGINALS_MAX = 256;
const LISTED_MAX = 5;

function isTimeOf({ startedAt }: Retry, value: unknown): boolean {
  const time = value instanceof Date ? value.getTime() : typeof value === "string" ? Date.parse(value) : value;
  return typeof time === "number" && time >= startedAt && time <= Date.now();
}

/** Returns whether the data can be wrong because the change was made twice. Assigning a status or a time again does no harm. */
function isHarmful(progress: MethodProgress, [, field, key, , form, before, after]: Change): boolean {
  const { record, retry } = progress;
  if (key === undefined) return true;
  // The completed step that has replaced this value does not assign it again.
  if (key !== null && key !== field && record.assignedKeys?.has(key)) return true;
  if (before === undefined || before === null || isTimeOf(retry!, after)) return false;
  const isAmount = typeof before === "number" || typeof before === "object";
  // Resetting an amount or a list would erase what later messages have added.
  if (form === "literal") return isAmount && (key !== field || hasChangedSinceFailure(progress, field!, before));
  // The method has reverted its own change, as in a `catch` block.
  const isGivenBack = typeof after === "number" && key === field && record.added?.has(field) === false;
  return !isGivenBack || (after === 0 && hasChangedSinceFailure(progress, field!, before));
}

/** Begins a part of a retry that has run before. */
export function watchChanges(retry: Retry): void {
  if (retry.originals) return;
  retry.originals = [];
  retry.repeatedOriginals = 0;
}

/** Work that ends as it did before, such as a lookup whose 404 the method catches, is followed by the same code too. */
export function watchIfRepeated({ retry }: MethodProgress, { state, earlierState }: Entry): void {
  if (retry && state === earlierState) watchChanges(retry);
}

/** A library's own state can be neither undone so late nor told from a cache that a deploy has emptied, so it stops nothing. */
export function reportLibraryChange(label: string, at: string): void {
  scheduler("report", "ambiguous", label, `the retry of a dead letter may have repeated a library's change at ${at}`);
}

/** Ends such a part. */
export function findDoubles(progress: MethodProgress): void {
  const { record, retry } = progress;
  const { originals, repeatedOriginals } = retry!;
  retry!.originals = undefined;
  retry!.hasNewWork = true;
  if (!originals?.length) return;
  // The failure may have preceded the code that follows the last entry.
  const hasRunBefore = ([original, field]: Change): boolean =>
    originals.indexOf(original) < repeatedOriginals || field === undefined || (record.lateFields?.includes(field) ?? true);
  const changes = scheduler("compareOriginals", originals).filter(it => hasRunBefore(it) && isHarmful(progress, it));
  const doubles = changes.filter(([, field, , place]) => field !== undefined || place !== undefined);
  if (doubles.length < changes.length) reportLibraryChange(retry!.label, "a package's code");
  retry!.hasUnknownChanges ||= originals.length > ORIGINALS_MAX;
  if (doubles.length > 0 || retry!.hasUnknownChanges) retry!.doubles = [...(retry!.doubles ?? []), ...doubles];
}

function describe([, field, , place, , before, after]: Change): string {
  const amount = typeof before === "number" && typeof after === "number" ? ` by ${after - before}` : "";
  return `${field === undefined ? "data of a module" : `\`${field}\``}${amount}${place === undefined ? "" : ` at ${place}`}`;
}

function undoDoubles(retry: Retry): void {
  const remaining = retry.doubles!.toReversed().filter(([original]) => !scheduler("restoreOriginal", original)).map(describe);
  if (retry.hasUnknownChanges) remaining.push(`more than ${ORIGINALS_MAX} objects`);
  if (remaining.length > 0) scheduler("report", "ambiguous", retry.label, `the retry of a dead letter could not undo its changes to ${remaining.join(" and ")}`);
}

async function decideAboutDoubles(retry: Retry, step: Step): Promise<void> {
  const changes = retry.doubles!.slice(0, LISTED_MAX).map(describe);
  if (retry.hasUnknownChanges || retry.doubles!.length > LISTED_MAX) changes.push("other data");
  const choices = "`--answer null` undoes that, and `--resend` keeps it, as is right if the method had reversed its first change";
  const decision = await requireDecision(step, "E0364", `is part of a retried dead letter, whose method has changed ${changes.join(" and ")} a second time (${choices})`);
  if (decision.action !== "resend") undoDoubles(retry);
  retry.doubles = retry.decision = retry.hasUnknownChanges = undefined;
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
}

/** Asks an operator before any new work if `doubles` is set. The method may have used the new value, as for a serial number. */
export function askAboutDoubles(retry: Retry, step: Step): Promise<void> {
  return (retry.decision ??= decideAboutDoubles(retry, step));
}

function noteAmounts({ record, retry, initialFields }: MethodProgress): void {
  if (!retry && initialFields) record.added = new Map();
  const { added } = record;
  if (!added) return;
  [...fieldsByName()].forEach(([name, now], at) => {
    const before = retry ? retry.inherited.get(name) : initialFields![at];
    if (typeof now === "number" && now !== before) added.set(name, (added.get(name) ?? 0) + now - (typeof before === "number" ? before : 0));
  });
}

/** The code after one of several concurrent steps may have run in any turn before the failure. */
function endsConcurrently({ entries }: MethodRecord): boolean {
  const outer = [...entries.values()].filter(it => !it.isInner);
  const lastStart = outer.reduce((last, it) => Math.max(last, it.start), 0);
  return outer.some(it => it.start < lastStart && it.end > lastStart);
}

/** Records a failing method's changes. A retry that has made no progress has used none of its doubles, and so reverts them. */
export function noteChangesAtFailure(progress: MethodProgress): void {
  const { record, retry, lastEntryAt } = progress;
  // Only the changes of this turn are known.
  const isKnown = lastEntryAt === undefined ? scheduler("initialFields") !== undefined : isInThisTurn(lastEntryAt) && !endsConcurrently(record);
  if (retry) findDoubles(progress);
  if (retry?.doubles) undoDoubles(retry);
  record.lateFields &&= isKnown ? [...new Set([...record.lateFields, ...scheduler("changedFields")])] : undefined;
  noteAmounts(progress);
}
