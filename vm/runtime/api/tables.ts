// The tables of actors. `vm/src/tables` stores their rows.

import { misuse } from "./errors.ts";
import { readOptions, requireFunction, requireOption } from "./options.ts";
import { scheduler } from "./tasks.ts";

const INDEXES_MAX = 4;
/** The most rows that an iterator reads ahead. */
const PAGE_ROWS = 64;
const BOUNDS = ["from", "after", "to", "before"];
const RANGE_OPTIONS = [...BOUNDS, "reverse", "limit"];

function rowsIn(table: object, index: string | undefined, given: unknown): unknown[] {
  if (Array.isArray(given)) misuse("E0207", "`range` expects options, as in `range({ from: key, to: key })`");
  const options = readOptions("range", given, RANGE_OPTIONS);
  const { limit = Infinity } = options;
  requireOption(limit === Infinity || (Number.isInteger(limit) && (limit as number) >= 0), "limit", "a whole number");
  return scheduler("table.range", table, index, options);
}

/** Returns whether an object is a value, or a part of it. */
function contains(value: unknown, part: object): boolean {
  return value === part || (typeof value === "object" && value !== null && Object.values(value).some(it => contains(it, part)));
}

class Index {
  declare table: object;
  declare name: string;

  range(options?: unknown): unknown[] {
    return rowsIn(this.table, this.name, options);
  }
}

class Table {
  get size(): number {
    return scheduler("table.size", this);
  }

  has(key: unknown): boolean {
    return scheduler("table.has", this, key);
  }

  get(key: unknown): unknown {
    return scheduler("table.get", this, key);
  }

  set(key: unknown, row: unknown): this {
    scheduler("table.set", this, key, row);
    return this;
  }

  update(key: unknown, change: (row: unknown) => unknown): unknown {
    requireFunction(change, "update", "update(key, row => { … })");
    const draft = scheduler("table.copy", this, key);
    if (draft === undefined) misuse("E0370", `\`update\` needs a row, but the table has none with the key ${JSON.stringify(key)}`);
    const result = change(draft);
    if (result instanceof Promise) misuse("E0370", "the function of `update` cannot be async; wait before you call `update`");
    let row = draft;
    if (typeof draft !== "object" || draft === null) {
      row = result as object;
    } else if (typeof result === "object" && result !== null && !contains(draft, result)) {
      // In `row => row.tags.pop()`, the result is no row, and in `row => { row.a = 1; return { ...row, b } }` it is.
      if (!scheduler("table.holds", this, key, draft)) {
        misuse("E0370", "the function of `update` must either change the row and return nothing, or return a new row");
      }
      row = result;
    }
    scheduler("table.set", this, key, row);
    return row;
  }

  delete(key: unknown): boolean {
    return scheduler("table.delete", this, key);
  }

  clear(): void {
    scheduler("table.clear", this);
  }

  range(options?: unknown): unknown[] {
    return rowsIn(this, undefined, options);
  }

  /** Continues after its last key whenever the table has changed, so it sees all changes, as that of a `Map` does. */
  *entries(): Generator<[unknown, unknown]> {
    let last: unknown;
    for (let count = 1; ; ) {
      const digest = scheduler("table.digest", this);
      const page = scheduler("table.page", this, last, count);
      if (page.length === 0) return;
      count = Math.min(4 * count, PAGE_ROWS);
      for (let at = 0; at < page.length; at += 2) {
        last = page[at];
        yield [last, page[at + 1]];
        if (scheduler("table.digest", this) !== digest) {
          count = 1;
          break;
        }
      }
    }
  }

  *keys(): Generator<unknown> {
    for (const entry of this.entries()) yield entry[0];
  }

  *values(): Generator<unknown> {
    for (const entry of this.entries()) yield entry[1];
  }

  [Symbol.iterator](): Generator<[unknown, unknown]> {
    return this.entries();
  }

  forEach(visit: (row: unknown, key: unknown, table: this) => void, receiver?: unknown): void {
    for (const [key, row] of this.entries()) visit.call(receiver, row, key, this);
  }

  toJSON(): never {
    return scheduler("table.toJSON", this);
  }
}

// The VM creates the indexes of a table, also when a deploy converts it.
Object.defineProperty(Table.prototype, "#index", { value: Index.prototype });

function readIndexes(given: unknown): string[][] {
  const example = 'an object such as `{ byDay: ["day"] }`';
  requireOption(typeof given === "object" && given !== null && !Array.isArray(given), "indexes", example);
  const indexes = Object.entries(given as object).map(([name, properties]) => {
    const isValid = Array.isArray(properties) && properties.length > 0 && properties.every(it => typeof it === "string");
    requireOption(isValid, "indexes", example);
    if (name in Table.prototype) misuse("E0207", `an index cannot have the name \`${name}\`, which tables use themselves`);
    return [name, ...properties];
  });
  if (indexes.length > INDEXES_MAX) misuse("E0207", `a table has at most ${INDEXES_MAX} indexes`);
  return indexes.sort(([one], [other]) => (one < other ? -1 : 1));
}

export function table(given?: unknown): unknown {
  if (Array.isArray(given) || given instanceof Map) misuse("E0207", "`table` takes options, and no rows; add those with `set`");
  const { indexes = {}, version = 1, migrate, revert } = readOptions("table", given, ["indexes", "version", "migrate", "revert"]);
  requireOption(Number.isInteger(version) && (version as number) > 0 && (version as number) < 2 ** 31, "version", "a positive integer");
  for (const [name, convert] of Object.entries({ migrate, revert })) {
    if (convert === undefined) continue;
    requireOption(typeof convert === "function", name, "a function that returns a row");
    requireOption(version !== 1, "version", `at least 2, because the table has \`${name}\``);
  }
  const layout = JSON.stringify([version, String(migrate ?? ""), ...readIndexes(indexes)]);
  return scheduler("table.create", Table.prototype, layout, migrate, revert);
}
