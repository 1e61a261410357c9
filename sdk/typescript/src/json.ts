// Serializes values, and rejects those that `JSON.stringify` would silently turn into something else.

import { TroupeError, messageOf } from "./errors.js";

/** Returns the JSON text of a value. `undefined` becomes `null`. Throws `E-bad-body`, which names `subject`. */
export function encode(value: unknown, subject: string): string {
  if (value === undefined) return "null";
  try {
    const text = JSON.stringify(value) as string | undefined;
    if (text === undefined) throw new TypeError(`it is a ${typeof value}`);
    // A replacer is several times slower, and every value that it rejects is written as one of these.
    if (text.includes("null") || text.includes("{}")) JSON.stringify(value, rejectLossy);
    return text;
  } catch (cause) {
    throw new TroupeError("E-bad-body", `${subject} is not serializable as JSON: ${messageOf(cause)}`, { cause });
  }
}

function rejectLossy(this: Record<string, unknown>, key: string, value: unknown): unknown {
  let kind: string | undefined;
  if (typeof value === "number") {
    if (!Number.isFinite(value)) kind = String(value);
  } else if (value === null) {
    if (this[key] instanceof Date) kind = "an invalid Date";
  } else if (typeof value === "object") {
    kind = /^\[object (Map|Set|Promise|RegExp|ArrayBuffer)\]$/.exec(Object.prototype.toString.call(value))?.[1];
    kind &&= `an instance of ${kind}`;
  }
  if (kind) throw new TypeError(`${key ? `\`${key}\`` : "it"} is ${kind}`);
  return value;
}
