// The conversions and object shapes that Web IDL prescribes for all web APIs.

type Pair<Value> = [string, Value];

/** Proves that the runtime calls a constructor which scripts cannot use. */
export const INTERNAL: unique symbol = Symbol();

const NO_OPTIONS = Object.freeze({ __proto__: null });
const ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

export function isObject(value: unknown): value is object {
  return typeof value === "object" ? value !== null : typeof value === "function";
}

export function isBufferSource(value: unknown): value is BufferSource {
  return value instanceof ArrayBuffer || ArrayBuffer.isView(value);
}

/** Converts a value to a string without unpaired surrogates. */
export function toText(value: unknown): string {
  return `${value}`.toWellFormed();
}

export function requireArguments(count: number, required: number, name: string): void {
  if (count < required) throw new TypeError(`\`${name}\` requires ${required} argument${required > 1 ? "s" : ""}`);
}

export function toOptions<Options extends object>(value: Options | null | undefined): Partial<Options> {
  if (value === undefined || value === null) return NO_OPTIONS as object;
  if (!isObject(value)) throw new TypeError("the options must be an object");
  return value;
}

export function toChoice(value: unknown, choices: string[], name: string): string {
  const text = `${value}`;
  if (choices.includes(text)) return text;
  throw new TypeError(`\`${name}\` must be one of "${choices.join('", "')}"`);
}

/** Calls `add` for each pair of a list, or for each enumerable property of any other object. */
export function readPairs(source: object, add: (name: unknown, value: unknown) => void): void {
  if ((source as Iterable<unknown>)[Symbol.iterator] === undefined) {
    for (const name of Object.keys(source)) add(name, (source as Record<string, unknown>)[name]);
    return;
  }
  for (const item of source as Iterable<unknown>) {
    const pair = isObject(item) ? [...(item as Iterable<unknown>)] : [];
    if (pair.length !== 2) throw new TypeError("each item must be a pair `[name, value]`");
    add(pair[0], pair[1]);
  }
}

function makeEnumerable(object: object, except: string[]): void {
  for (const name of Object.getOwnPropertyNames(object)) {
    if (!except.includes(name)) Object.defineProperty(object, name, { enumerable: true });
  }
}

/** Defines classes as globals. Their members become enumerable, which code that copies or wraps them relies on. */
export function defineInterfaces(classes: Record<string, { prototype: object }>): void {
  for (const type of Object.values(classes)) {
    makeEnumerable(type, ["length", "name", "prototype"]);
    makeEnumerable(type.prototype, ["constructor"]);
  }
  runtime.defineGlobals(classes);
}

export function defineConstants(type: { prototype: object }, constants: Record<string, number>): void {
  for (const [name, value] of Object.entries(constants)) {
    for (const object of [type, type.prototype]) Object.defineProperty(object, name, { value, enumerable: true });
  }
}

/** The methods that `definePairIteration` adds. */
export interface PairIterable<Value> extends Iterable<Pair<Value>> {
  entries(): IterableIterator<Pair<Value>>;
  keys(): IterableIterator<string>;
  values(): IterableIterator<Value>;
  forEach(callback: (value: Value, name: string, owner: this) => void, receiver?: unknown): void;
}

/** Makes a class iterable. `open` returns a function that reads by index, and sees the changes made in the meantime. */
export function definePairIteration<Owner extends object, Value>(
  type: { name: string; prototype: Owner },
  open: (owner: Owner) => (index: number) => Pair<Value> | undefined,
): void {
  class PairIterator {
    #read: (index: number) => Pair<Value> | undefined;
    #part: 0 | 1 | undefined;
    #index = 0;

    constructor(owner: Owner, part?: 0 | 1) {
      this.#read = open(owner);
      this.#part = part;
    }

    next(): IteratorResult<unknown> {
      const pair = this.#read(this.#index);
      if (!pair) return { value: undefined, done: true };
      this.#index++;
      return { value: this.#part === undefined ? [pair[0], pair[1]] : pair[this.#part], done: false };
    }
  }
  const { prototype } = PairIterator;
  Object.setPrototypeOf(prototype, ITERATOR_PROTOTYPE);
  Reflect.deleteProperty(prototype, "constructor");
  makeEnumerable(prototype, []);
  Object.defineProperty(prototype, Symbol.toStringTag, { value: `${type.name} Iterator`, configurable: true });

  const methods = {
    entries(this: Owner): PairIterator {
      return new PairIterator(this);
    },
    keys(this: Owner): PairIterator {
      return new PairIterator(this, 0);
    },
    values(this: Owner): PairIterator {
      return new PairIterator(this, 1);
    },
    forEach(this: Owner, callback: (value: Value, name: string, owner: Owner) => void, receiver?: unknown): void {
      if (typeof callback !== "function") throw new TypeError("`forEach` requires a function");
      const read = open(this);
      for (let at = 0, pair = read(0); pair; pair = read(++at)) callback.call(receiver, pair[1], pair[0], this);
    },
  };
  Object.assign(type.prototype, methods);
  const iterator = { value: methods.entries, writable: true, configurable: true };
  Object.defineProperty(type.prototype, Symbol.iterator, iterator);
}
