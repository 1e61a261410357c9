// Stores the instances of classes in the result of a keyed step, so that a duplicate reads the same data or stops.

import { misuse } from "./errors.ts";
import { scheduler } from "./tasks.ts";

/** That of a message. It also ends the walk through a cycle. */
const DEPTH_MAX = 128;

/** The keys that lead to a part of a value. A collection counts as the array of its items. */
type Path = (string | number)[];
/** The properties of an object that were not stored. */
export type Omission = [path: Path, names: string[]];

interface Walk {
  path: Path;
  omissions: Omission[];
}

function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  return value instanceof Map || value instanceof Set;
}

/** Returns the properties that a copy lacks, without the methods: calling one of those throws anyway. */
function hiddenProperties(object: object): string[] {
  const names = new Set<string>();
  for (let owner = object; owner !== null && owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (typeof value !== "function" && !Object.prototype.propertyIsEnumerable.call(object, name)) names.add(name);
    }
  }
  // Promises and `JSON.stringify` read these from every object.
  return [...names].filter(name => name !== "then" && name !== "toJSON");
}

/** It is a loop, because recursion through `map` would reach the limit of nested built-ins, which cannot be caught. */
function plainEntries(entries: Iterable<[string | number, unknown]>, walk: Walk): [string | number, unknown][] {
  const converted: [string | number, unknown][] = [];
  for (const [key, value] of entries) {
    if (walk.path.push(key) > DEPTH_MAX) throw new RangeError("the value is nested too deeply");
    converted.push([key, plain(value, walk)]);
    walk.path.pop();
  }
  return converted;
}

function plain(value: unknown, walk: Walk): unknown {
  if (typeof value === "function" || typeof value === "symbol") return undefined;
  if (typeof value !== "object" || value === null) return value;
  const copy = scheduler("copy", value);
  if (copy) return copy[0];
  if (typeof (value as { toJSON?: unknown }).toJSON === "function") return JSON.parse(JSON.stringify(value) ?? "null");
  if (Array.isArray(value) || isCollection(value)) {
    const items = plainEntries([...value].entries(), walk).map(([, item]) => item);
    return value instanceof Map ? new Map(items as [unknown, unknown][]) : value instanceof Set ? new Set(items) : items;
  }
  const hidden = hiddenProperties(value);
  if (hidden.length > 0) walk.omissions.push([[...walk.path], hidden]);
  const data = Object.entries(value).filter(([, part]) => typeof part !== "function" && typeof part !== "symbol");
  return Object.fromEntries(plainEntries(data, walk));
}

/** Converts a value that cannot be sent as it is. Returns `undefined` if nothing of it would remain, as for a `Response`. */
export function withoutClasses(value: unknown): { data: unknown; omissions: Omission[] } | undefined {
  const walk: Walk = { path: [], omissions: [] };
  try {
    const data = plain(value, walk);
    const isEmpty = data === undefined || (data?.constructor === Object && Object.keys(data).length === 0);
    return isEmpty || !scheduler("copy", data) ? undefined : { data, omissions: walk.omissions };
  } catch {
    return undefined;
  }
}

/** It is no closure, because a field may keep the result through a deploy. */
function readOmitted(): never {
  return misuse("E0303", "this is the stored result of a keyed step, which lacks the getters of its class; return plain data from the step");
}

/** Makes the properties that were not stored throw, because `undefined` would pass for their value. */
export function guardOmissions(data: unknown, omissions: Omission[]): void {
  for (const [path, names] of omissions) {
    const object = path.reduce((part, key) => Reflect.get(isCollection(part) ? [...part] : (part as object), key), data);
    for (const name of names) Object.defineProperty(object, name, { get: readOmitted, configurable: true });
  }
}
