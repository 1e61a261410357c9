// Finds the values that differ between two lists of states.
import type { StatePath } from "./expressions";

/** A value that differs. `undefined` means that it does not exist on that side. */
export interface Change {
  path: StatePath;
  before: unknown;
  after: unknown;
}

function isContainer(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

function child(value: unknown, key: string | number): unknown {
  return isContainer(value) && Object.hasOwn(value, key) ? value[key] : undefined;
}

/** Returns the value at a path, or `undefined` if there is none. */
export function valueAt(states: unknown[] | null | undefined, path: StatePath): unknown {
  return path.reduce(child, states);
}

function* compare(path: StatePath, before: unknown, after: unknown): Generator<Change> {
  if (before === after) return;
  if (Array.isArray(before) && Array.isArray(after)) {
    for (let index = 0; index < Math.max(before.length, after.length); index++) {
      if (before[index] !== after[index]) yield* compare([...path, index], before[index], after[index]);
    }
  } else if (isContainer(before) && isContainer(after) && !Array.isArray(before) && !Array.isArray(after)) {
    for (const key of new Set([...Object.keys(after), ...Object.keys(before)])) {
      yield* compare([...path, key], child(before, key), child(after, key));
    }
  } else {
    yield { path, before, after };
  }
}

/** Returns the first `limit` differences, in the order of `after`. */
export function findChanges(before: unknown[], after: unknown[], limit: number): Change[] {
  const changes: Change[] = [];
  for (const change of compare([], before, after)) {
    if (changes.push(change) >= limit) break;
  }
  return changes;
}

/** Returns whether two JSON values are equal. */
export function isEqual(one: unknown, other: unknown): boolean {
  return findChanges([one], [other], 1).length === 0;
}
