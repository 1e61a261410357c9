// The option `revert`, which converts the fields of a class back in a rollback.

import { requireOption } from "./options.ts";
import type { Options } from "./options.ts";

type Fields = Record<string, unknown>;
type Conversion = (fields: Fields) => Fields;

interface Reverted {
  changed: Fields;
  /** The fields from which others were computed. Their return could count them twice. */
  consumed: Record<string, true>;
}

/** A migration reads these properties by name. */
export interface Revert {
  oldest: number;
  convert(fields: Fields, to: number): Reverted;
}

function convertOnce(conversion: Conversion, fields: Fields, { changed, consumed }: Reverted): void {
  const reads = new Map<string, number>();
  const watched: Fields = {};
  for (const name of Object.keys(fields)) {
    let value = fields[name];
    const get = (): unknown => {
      reads.set(name, (reads.get(name) ?? 0) + 1);
      return value;
    };
    const set = (next: unknown): void => {
      value = next;
    };
    Object.defineProperty(watched, name, { get, set, enumerable: true, configurable: true });
  }
  const returned = conversion(watched);
  if (typeof returned !== "object" || returned === null || returned instanceof Promise) {
    throw new TypeError("it must return the earlier fields as an object");
  }
  const result = { ...returned };
  // Copying a field to the result, as a spread does, takes one read.
  for (const [name, count] of reads) if (count > (Object.hasOwn(result, name) ? 1 : 0)) consumed[name] = true;
  for (const [name, value] of Object.entries(result)) {
    if (Object.hasOwn(fields, name) && Object.is(value, fields[name])) continue;
    fields[name] = value;
    changed[name] = value;
    delete consumed[name];
  }
}

export function readRevert(options: Options): Revert {
  const conversions = (options.revert ?? {}) as Record<number, Conversion>;
  const version = Number(options.version ?? 1);
  let oldest = version;
  while (oldest > 1 && typeof conversions[oldest - 1] === "function") oldest--;
  const example = `\`{ ${Math.max(version - 1, 1)}: fields => … }\``;
  const isComplete = oldest < version && Object.keys(conversions).length === version - oldest;
  requireOption(isComplete, "revert", `an object with a function for each of the versions directly below \`version\`, such as ${example}`);
  const convert = (fields: Fields, to: number): Reverted => {
    const reverted: Reverted = { changed: {}, consumed: {} };
    for (let next = version - 1; next >= to; next--) convertOnce(conversions[next]!, fields, reverted);
    return reverted;
  };
  return { oldest, convert };
}
