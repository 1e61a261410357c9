// Compares the fields of the instance. The changes of a failed method remain, so its retry must not make them a second time.

import { digestOf, textOf } from "../contents.ts";
import { scheduler } from "../tasks.ts";

/** Of a larger object, only the size is compared. */
const COMPARED_BYTES_MAX = 64 << 10;
/** Up to this length, a text is cheaper to keep than to hash. */
const SHORT_TEXT = 48;

export function fingerprintOf(value: unknown, bytesMax: number): string {
  const bytes = typeof value === "object" ? scheduler("sizeOf", value) : 0;
  const text = bytes > bytesMax ? `${bytes} bytes` : textOf(value);
  return text.length > SHORT_TEXT ? digestOf(text) : text;
}

export function fieldsByName(): Map<string, unknown> {
  const values = scheduler("fields");
  return new Map(scheduler("fieldNames").map((name, at) => [name, values[at]]));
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

/** Returns the fields in which a repeated change can add up. Assigning a text or a flag again is harmless. */
export function accumulatingFields(): unknown[] {
  return scheduler("fields").map(value => {
    if (typeof value !== "object" || value instanceof Date) return typeof value === "number" || typeof value === "bigint" ? value : undefined;
    return fingerprintOf(value, COMPARED_BYTES_MAX);
  });
}

export function differ(before: unknown[], now: unknown[]): boolean {
  return before.length !== now.length || before.some((value, at) => !Object.is(value, now[at]));
}
