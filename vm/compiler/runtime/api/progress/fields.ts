// Keeps the retry of a dead letter from changing the instance's fields a second time, or notices that it has.
//
// A completed step runs again, and the scheduler undoes what it does to the fields. The exception is an assignment of the same value
// as the first time: the rest of the method may read that field, although a later message has overwritten it.

import { digestOf, textOf } from "../contents.ts";
import { scheduler } from "../tasks.ts";
import type { Entry, MethodProgress } from "./record.ts";

/** Of a larger object, only the size is compared. */
const COMPARED_BYTES_MAX = 64 << 10;
/** Up to this length, a text is cheaper to keep than to hash. */
const SHORT_TEXT = 48;

/** A field that a repeated step has assigned again. */
export interface Reassigned {
  value: unknown;
  fingerprint: string;
  /** The value that it had at the start of the retry. */
  displaced: unknown;
}

function fingerprintOf(value: unknown): string {
  const bytes = typeof value === "object" ? scheduler("sizeOf", value) : 0;
  const text = bytes > COMPARED_BYTES_MAX ? `${bytes} bytes` : textOf(value);
  return text.length > SHORT_TEXT ? digestOf(text) : text;
}

function fieldsByName(): Map<string, unknown> {
  const values = scheduler("fields");
  return new Map(scheduler("fieldNames").map((name, at) => [name, values[at]]));
}

/** Only the source tells `this.last++` from `this.last = 8`. If this misses a counter, a request that holds it needs a decision. */
function isCountedBy(source: string, name: string): boolean {
  const field = `this\\.${name.replace(/[^\w#]/g, ".")}`;
  return new RegExp(`(\\+\\+|--)${field}\\b|${field} *(\\+\\+|--|[-+]=)`).test(source);
}

/** Records the fields to which a step has given other values. It ignores changes inside objects. */
export function noteAssignments(entry: Entry, before: unknown[], body: unknown): void {
  const now = scheduler("fields");
  if (!differ(before, now)) return;
  for (const [at, name] of scheduler("fieldNames").entries()) {
    const earlier = before[at];
    if (Object.is(now[at], earlier)) continue;
    if (typeof earlier === "number" && isCountedBy(String(body), name)) (entry.counters ??= new Map()).set(name, earlier);
    else (entry.assigned ??= new Map()).set(name, fingerprintOf(now[at]));
  }
}

/** Sets the counters of a step back while it runs again, so that it computes the same serial numbers. */
export function beginRepetition({ counters }: Entry): void {
  scheduler("repeatStep", true);
  counters?.forEach((value, name) => scheduler("setField", name, value));
}

/** Undoes the changes of a step that has run again, except for the assignments that it has repeated exactly. */
export function endRepetition({ retry }: MethodProgress, { assigned }: Entry): void {
  const repeated = assigned && fieldsByName();
  scheduler("revertFields");
  if (!repeated) return;
  const current = fieldsByName();
  const same = [...assigned].filter(([name, fingerprint]) => !Object.is(repeated.get(name), current.get(name)) && fingerprintOf(repeated.get(name)) === fingerprint);
  const wasUnchanged = same.length > 0 && retry!.fields !== undefined && !differ(retry!.fields, accumulatingFields());
  for (const [name, fingerprint] of same) {
    const earlier = retry!.reassigned.get(name);
    retry!.reassigned.set(name, { value: repeated.get(name), fingerprint, displaced: earlier ? earlier.displaced : current.get(name) });
    scheduler("setField", name, repeated.get(name));
  }
  if (wasUnchanged) retry!.fields = accumulatingFields();
}

/** Gives the reassigned fields the values of later messages back. Returns their names. */
export function restoreLaterValues({ record, retry }: MethodProgress): Set<string> {
  const restored = new Set<string>();
  if (!retry?.reassigned.size) return restored;
  const current = fieldsByName();
  for (const [name, { value, fingerprint, displaced }] of retry.reassigned) {
    if (fingerprintOf(displaced) === record.fieldsAtFailure?.get(name)) continue;
    const now = current.get(name);
    if (Object.is(now, value) && fingerprintOf(now) === fingerprint) {
      scheduler("setField", name, displaced);
      restored.add(name);
    } else if (typeof value === "number" || Object.is(now, value)) {
      // The method may have computed the new value from the outdated one.
      scheduler("report", "ambiguous", retry.label, `the retry of a dead letter has replaced the value that a later message had given to \`${name}\``);
    }
  }
  retry.reassigned.clear();
  return restored;
}

/** Returns the amounts by which the fields that hold numbers have changed. */
export function addedSince(before: unknown[]): Map<string, number> {
  const names = scheduler("fieldNames");
  const amounts = scheduler("fields").map((now, at) => (typeof now === "number" && typeof before[at] === "number" ? now - before[at] : 0));
  return new Map(amounts.flatMap((amount, at) => (amount ? [[names[at], amount] as const] : [])));
}

export function subtract(amounts: Map<string, number>): void {
  const current = fieldsByName();
  for (const [name, amount] of amounts) scheduler("setField", name, (current.get(name) as number) - amount);
}

/** Records how the failure leaves the fields, so that a retry can tell its own earlier changes from those of other messages. */
export function noteFieldsAtFailure(progress: MethodProgress): void {
  const { record, initialFields } = progress;
  if (initialFields) record.added = addedSince(initialFields);
  const restored = restoreLaterValues(progress);
  const names = new Set([...record.entries.values()].flatMap(it => [...(it.assigned?.keys() ?? [])]));
  if (names.size === 0) return;
  const current = fieldsByName();
  record.fieldsAtFailure ??= new Map();
  for (const name of names) {
    if (!restored.has(name)) record.fieldsAtFailure.set(name, fingerprintOf(current.get(name)));
  }
}

/** Returns the fields in which a repeated change can add up. Assigning a text or a flag again is harmless. */
export function accumulatingFields(): unknown[] {
  return scheduler("fields").map(value => {
    if (typeof value !== "object" || value instanceof Date) return typeof value === "number" || typeof value === "bigint" ? value : undefined;
    return fingerprintOf(value);
  });
}

export function differ(before: unknown[], now: unknown[]): boolean {
  return before.length !== now.length || before.some((value, at) => !Object.is(value, now[at]));
}
