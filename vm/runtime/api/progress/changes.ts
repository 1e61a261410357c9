// Records what a completed step has assigned to fields and variables, and gives the retry of a dead letter the same values.
//
// Variables are new in the retry, and simply get their values. Fields still have the step's changes, unless the method has set them
// back or a later message has overwritten them. In the second case, the retry reads its own value, and the later one returns at its end.

import { copyOf } from "../contents.ts";
import { scheduler } from "../tasks.ts";
import { accumulatingFields, addedSince, differ, fieldsByName, fingerprintOf } from "./fields.ts";
import type { MethodProgress } from "./record.ts";

/** The most that is kept or compared of a field's value. */
const VALUE_BYTES_MAX = 4 << 10;

/** A summary that is cheap enough for every step. It misses changes inside objects. */
export interface Surroundings {
  fields: unknown[];
  sizes: unknown[];
  variables: [string, unknown][];
}

interface FieldChange {
  name: string;
  /** The fingerprint of its earlier value. */
  before: string;
  /** Not set if the value is too large, or is not plain data. */
  after: [unknown] | undefined;
  /** Whether the value does not depend on the earlier one. */
  isAssignment: boolean;
}

export interface Changes {
  fields: FieldChange[];
  variables: [string, unknown][];
}

/** A field to which the retry has given its own value, in place of that of a later message. */
export interface Reassigned {
  value: unknown;
  fingerprint: string;
  displaced: unknown;
}

function summaryOf(value: unknown): string {
  return fingerprintOf(value, VALUE_BYTES_MAX);
}

function sizeOf(value: unknown): number | undefined {
  if (Array.isArray(value)) return value.length;
  return value instanceof Map || value instanceof Set ? value.size : undefined;
}

export function surroundingsOf(body: unknown): Surroundings {
  const fields = scheduler("fields");
  return { fields, sizes: fields.map(sizeOf), variables: scheduler("variables", body) };
}

/** Only the source tells `this.last = 8` from `this.last++`. If this finds no assignment, the retry reads the present value. */
function isAssignment(source: string, name: string, value: unknown): boolean {
  const field = `this\\.${name.replace(/[^\w#]/g, ".")}\\b`;
  if (new RegExp(`${field}(?! *=(?!=))`).test(source)) return false;
  return typeof value === "string" || typeof value === "boolean" || new RegExp(field).test(source);
}

function assignedVariables(before: Surroundings, body: unknown): [string, unknown][] {
  const earlier = new Map(before.variables);
  return scheduler("variables", body).filter(([name, value]) => !Object.is(value, earlier.get(name)));
}

/** Returns `undefined` if a step has not visibly changed a field, and running it again would assign its variables. Inner steps do not. */
export function changesSince(before: Surroundings, body: unknown, hasInnerSteps: boolean): Changes | undefined {
  const now = scheduler("fields");
  const hasChangedFields = differ(before.fields, now) || differ(before.sizes, now.map(sizeOf));
  if (!hasChangedFields && !(hasInnerSteps && assignedVariables(before, body).length > 0)) return undefined;
  const fields = scheduler("fieldNames").flatMap((name, at): FieldChange[] => {
    const value = now[at];
    if (Object.is(value, before.fields[at])) return [];
    const after: [unknown] | undefined = scheduler("sizeOf", value) <= VALUE_BYTES_MAX ? [value] : undefined;
    return [{ name, before: summaryOf(before.fields[at]), after, isAssignment: isAssignment(String(body), name, value) }];
  });
  return { fields, variables: assignedVariables(before, body) };
}

/** Sets a field, without counting that as a change that the retry has repeated. */
function setField({ retry }: MethodProgress, name: string, value: unknown): void {
  const wasUnchanged = retry!.fields !== undefined && !differ(retry!.fields, accumulatingFields());
  scheduler("setField", name, value);
  if (wasUnchanged) retry!.fields = accumulatingFields();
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
  setField(progress, name, value);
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

/** Undoes the changes of a completed step that has run again. An assignment that its first execution has not made stays. */
export function endRepetition(progress: MethodProgress, changes: Changes | undefined): void {
  const repeated = fieldsByName();
  scheduler("revertFields");
  const current = fieldsByName();
  for (const [name, value] of repeated) {
    const now = current.get(name);
    if (!Object.is(value, now) && !changes?.fields.some(it => it.name === name)) assign(progress, name, now, value);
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

/** Records how the failure leaves the fields, so that a retry can tell its own earlier changes from those of other messages. */
export function noteFieldsAtFailure(progress: MethodProgress): void {
  const { record, initialFields } = progress;
  if (initialFields) record.added = addedSince(initialFields);
  const restored = restoreLaterValues(progress);
  const changed = new Set([...record.entries.values()].flatMap(it => it.data?.changes?.fields.map(({ name }) => name) ?? []));
  record.fieldsAtFailure ??= new Map();
  for (const [name, value] of fieldsByName()) {
    // An object may be large, and matters only if a step has replaced it.
    if (!restored.has(name) && (Object(value) !== value || changed.has(name))) record.fieldsAtFailure.set(name, summaryOf(value));
  }
}
