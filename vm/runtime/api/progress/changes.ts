// Records what a completed step has assigned to fields and variables, and gives the retry of a dead letter the same values.
//
// Variables are new in the retry, and simply get their values. Fields still have the step's changes, unless the method has set them
// back or a later message has overwritten them. In the second case, the retry reads its own value, and the later one returns at its end.

import { copyOf, digestOf, textOf } from "../contents.ts";
import type { StepWrites } from "../retries/records.ts";
import { scheduler } from "../tasks.ts";
import type { Changes, FieldChange, MethodProgress, Surroundings } from "./records.ts";

/** Up to this length, a text is cheaper to keep than to hash. */
const SHORT_TEXT = 48;
/** The most that is kept or compared of a field's value. */
const VALUE_BYTES_MAX = 4 << 10;

/** Returns a text by which a recorded value is recognised later. */
function summaryOf(value: unknown): string {
  const bytes = typeof value === "object" ? scheduler("sizeOf", value) : 0;
  const text = bytes > VALUE_BYTES_MAX ? `${bytes} bytes` : textOf(value);
  return text.length > SHORT_TEXT ? digestOf(text) : text;
}

export function fieldsByName(): Map<string, unknown> {
  const values = scheduler("fields");
  return new Map(scheduler("fieldNames").map((name, at) => [name, values[at]]));
}

export function surroundingsOf(body: unknown): Surroundings {
  return { fields: scheduler("fields"), variables: scheduler("variables", body) };
}

function assignedVariables(before: Surroundings, body: unknown): [string, unknown][] {
  const earlier = new Map(before.variables);
  return scheduler("variables", body).filter(([name, value]) => !Object.is(value, earlier.get(name)));
}

/** Returns `undefined` if a step has changed no field, and running it again would assign its variables. Inner steps do not. */
export function changesSince(before: Surroundings, writes: StepWrites | undefined, body: unknown, hasInnerSteps: boolean): Changes | undefined {
  // The VM has not watched a step that a stored program has begun.
  if (writes && !writes.hasChangedState && !hasInnerSteps) return undefined;
  const now = scheduler("fields");
  const fields = scheduler("fieldNames").flatMap((name, at): FieldChange[] => {
    const value = now[at];
    // Another method may have changed it while the step waited.
    if (Object.is(value, before.fields[at]) || (writes && !hasInnerSteps && !writes.hasChangedObjects && !Object.hasOwn(writes.keys, name))) return [];
    const after: [unknown] | undefined = scheduler("sizeOf", value) <= VALUE_BYTES_MAX ? [value] : undefined;
    return [{ name, before: summaryOf(before.fields[at]), after, isAssignment: writes?.keys[name] !== true }];
  });
  const changes = { fields, variables: assignedVariables(before, body), isDeep: writes?.hasChangedObjects };
  return fields.length > 0 || changes.isDeep || (hasInnerSteps && changes.variables.length > 0) ? changes : undefined;
}

/** Returns whether the value of a field comes from the method itself, in this execution or the failed one. */
function isOwn({ record, retry }: MethodProgress, name: string, now: unknown): boolean {
  if (retry!.reassigned.has(name)) return false;
  return !Object.is(now, retry!.inherited.get(name)) || summaryOf(now) === record.fieldsAtFailure?.get(name);
}

function assign(progress: MethodProgress, name: string, now: unknown, value: unknown): void {
  const { reassigned } = progress.retry!;
  if (!isOwn(progress, name, now)) {
    reassigned.set(name, { value, fingerprint: summaryOf(value), displaced: reassigned.has(name) ? reassigned.get(name)!.displaced : now });
  }
  scheduler("setField", name, value);
}

/** Gives the fields those changes of a completed step that they no longer have, and that the rest of the method may depend on. */
function restoreFields(progress: MethodProgress, changes: Changes | undefined): void {
  const current = fieldsByName();
  for (const { name, before, after, isAssignment } of changes?.fields ?? []) {
    const now = current.get(name);
    if (!after || summaryOf(now) === summaryOf(after[0])) continue;
    if (isAssignment || (isOwn(progress, name, now) && summaryOf(now) === before)) assign(progress, name, now, copyOf(after[0]));
  }
}

/** Returns the names of the values that a step has changed, and would find different if it ran again. */
export function differencesFor({ fields, isDeep }: Changes): string[] {
  const current = fieldsByName();
  const names = fields.filter(it => !it.isAssignment && summaryOf(current.get(it.name)) !== it.before).map(it => `\`${it.name}\``);
  return isDeep ? [...names, "data inside the fields"] : names;
}

/** Remembers an object from a skipped step, which may have put the original into a field. */
export function noteCopy({ retry }: MethodProgress, value: unknown): void {
  if (Object(value) === value) retry!.copies.set(value, summaryOf(value));
}

/** Gives the method what a skipped step has assigned. */
export function restoreChanges(progress: MethodProgress, body: unknown, changes: Changes): void {
  for (const [name, value] of changes.variables) {
    scheduler("setVariable", body, name, value);
    noteCopy(progress, value);
  }
  restoreFields(progress, changes);
}

/** Reports a method that has changed such a copy, because the change may have been meant for a field. */
export function checkCopies({ retry }: MethodProgress): void {
  if ([...retry!.copies].every(([copy, fingerprint]) => summaryOf(copy) === fingerprint)) return;
  scheduler("report", "ambiguous", retry!.label, "the retry of a dead letter has changed the copy of an object from a skipped step, and no field that holds the original");
}

/** Undoes the changes of a completed step that has run again. An assignment whose value is not recorded stays. */
export function endRepetition(progress: MethodProgress, changes: Changes | undefined): void {
  const repeated = fieldsByName();
  scheduler("revertFields");
  const current = fieldsByName();
  for (const [name, value] of repeated) {
    const now = current.get(name);
    const recorded = changes?.fields.find(it => it.name === name);
    if (!Object.is(value, now) && (!recorded || (!recorded.after && recorded.isAssignment))) assign(progress, name, now, value);
  }
  restoreFields(progress, changes);
}

/** Gives the reassigned fields the values of later messages back. Returns their names. */
export function restoreLaterValues({ retry }: MethodProgress): Set<string> {
  const restored = new Set<string>();
  if (!retry?.reassigned.size) return restored;
  const current = fieldsByName();
  for (const [name, { value, fingerprint, displaced }] of retry.reassigned) {
    const now = current.get(name);
    if (Object.is(now, value) && summaryOf(now) === fingerprint) {
      scheduler("setField", name, displaced);
      restored.add(name);
    } else if (typeof value === "number" || typeof value === "object") {
      // The method may have computed the new value from the outdated one.
      scheduler("report", "ambiguous", retry.label, `the retry of a dead letter has replaced the value that a later message had given to \`${name}\``);
    }
  }
  retry.reassigned.clear();
  return restored;
}

function sizeOf(value: unknown): number | undefined {
  return Array.isArray(value) ? value.length : (value as { size?: number } | null)?.size;
}

/** Returns whether another message has changed a field. Of a list, only the length is known. */
export function hasChangedSinceFailure({ record }: MethodProgress, name: string, value: unknown): boolean {
  const recorded = record.fieldsAtFailure?.get(name);
  return recorded === undefined ? sizeOf(value) === undefined || sizeOf(value) !== record.sizesAtFailure?.get(name) : recorded !== summaryOf(value);
}

/** Records how the failure leaves the fields, so that a retry can tell its own earlier changes from those of other messages. */
export function noteFieldsAtFailure(progress: MethodProgress): void {
  const { record } = progress;
  const restored = restoreLaterValues(progress);
  const changed = new Set([...record.entries.values()].flatMap(it => it.data?.changes?.fields.map(({ name }) => name) ?? []));
  record.fieldsAtFailure ??= new Map();
  for (const [name, value] of fieldsByName()) {
    // An object may be large, and matters only if a step has replaced it.
    if (!restored.has(name) && (Object(value) !== value || changed.has(name))) record.fieldsAtFailure.set(name, summaryOf(value));
    if (Array.isArray(value) || value instanceof Map || value instanceof Set) (record.sizesAtFailure ??= new Map()).set(name, sizeOf(value)!);
  }
}
