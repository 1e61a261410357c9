// Notices changes to the fields of the instance. Those of a failed method remain, so its retry must not make them a second time.

import { textOf } from "../contents.ts";
import { scheduler } from "../tasks.ts";

/** Of a larger object, only the size is compared. */
const COMPARED_BYTES_MAX = 64 << 10;

function shallow(value: unknown): unknown {
  if (Array.isArray(value)) return value.length;
  if (value instanceof Map || value instanceof Set) return value.size;
  return Object(value) === value ? undefined : value;
}

/** Returns a summary that is cheap enough for every step. It misses changes inside objects. */
export function fieldSummary(): unknown[] {
  return scheduler("fields").map(shallow);
}

/** Returns the fields in which a repeated change can add up. Assigning a text or a flag again is harmless. */
export function accumulatingFields(): unknown[] {
  return scheduler("fields").map(value => {
    if (typeof value !== "object" || value instanceof Date) return typeof value === "number" || typeof value === "bigint" ? value : undefined;
    const bytes = scheduler("sizeOf", value);
    return bytes > COMPARED_BYTES_MAX ? bytes : textOf(value);
  });
}

export function differ(before: unknown[], now: unknown[]): boolean {
  return before.length !== now.length || before.some((value, at) => !Object.is(value, now[at]));
}
