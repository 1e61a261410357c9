// `Iterator` and the iterator helpers. Most share their names with methods of arrays, so a program also needs a source
// of iterators.
// @globals Iterator
// @triggers .toArray .take/1 .drop/1
// @triggers *|.iterator|.keys|.values|.entries|.matchAll+.map|.filter|.flatMap|.reduce|.forEach|.some|.every|.find|[]()

import { defineMethods, isObject } from "./define.ts";

type Source = globalThis.Iterator<unknown>;
type Callback = (item: unknown, index: number) => unknown;

const PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf([].keys()));

function checkObject<T>(value: T): T {
  if (!isObject(value)) throw new TypeError("an iterator and its results must be objects");
  return value;
}

function close(source: Source): void {
  const method = source.return;
  if (method !== undefined && method !== null) checkObject(method.call(source));
}

/** Checks the receiver and the argument of a helper. An invalid argument closes the iterator. */
function validate<T>(source: Source, check: () => T): T {
  checkObject(source);
  try {
    return check();
  } catch (error) {
    try {
      close(source);
    } catch {
      // The first error wins.
    }
    throw error;
  }
}

function checkCallback(source: Source, callback: unknown): void {
  validate(source, () => {
    if (typeof callback !== "function") throw new TypeError("the callback must be a function");
  });
}

function checkCount(source: Source, limit: number): number {
  return validate(source, () => {
    const count = Math.trunc(+limit);
    if (!(count >= 0)) throw new RangeError("the count must not be negative or NaN");
    return count;
  });
}

/** Returns an iterable over an iterator, so that `for…of` steps and closes it. */
function itemsOf(source: Source): Iterable<unknown> & Source {
  const { next } = source;
  return {
    [Symbol.iterator](): Source {
      return this;
    },
    next: () => next.call(source),
    return: () => (close(source), { value: undefined, done: true }),
  };
}

function iteratorOf(value: unknown): Source {
  const method = (value as Partial<Iterable<unknown>>)[Symbol.iterator];
  return checkObject(method === undefined || method === null ? (value as Source) : method.call(value));
}

class Helper {
  readonly #source: Source;
  readonly #results: Generator;
  #hasStarted = false;

  constructor(source: Source, results: (items: Iterable<unknown> & Source) => Generator) {
    this.#source = source;
    this.#results = results(itemsOf(source));
  }

  next(): IteratorResult<unknown> {
    this.#hasStarted = true;
    return this.#results.next();
  }

  return(): IteratorResult<unknown> {
    const result = this.#results.return(undefined);
    // A generator that has not started has no loop that would close the source.
    if (!this.#hasStarted) {
      this.#hasStarted = true;
      close(this.#source);
    }
    return result;
  }
}

class Wrapper {
  readonly #source: Source;
  readonly #next: Source["next"];

  constructor(source: Source) {
    this.#source = source;
    this.#next = source.next;
  }

  next(): IteratorResult<unknown> {
    return this.#next.call(this.#source);
  }

  return(): IteratorResult<unknown> {
    const method = this.#source.return;
    return method === undefined || method === null ? { value: undefined, done: true } : method.call(this.#source);
  }
}

for (const { prototype } of [Helper, Wrapper]) {
  Object.setPrototypeOf(prototype, PROTOTYPE);
  Reflect.deleteProperty(prototype, "constructor");
}
Object.defineProperty(Helper.prototype, Symbol.toStringTag, { value: "Iterator Helper", configurable: true });

/** Returns the first item for which the callback has the wanted truth value, in an array. */
function search(source: Source, callback: Callback, wanted: boolean): [unknown] | undefined {
  checkCallback(source, callback);
  let index = 0;
  for (const item of itemsOf(source)) if (Boolean(callback(item, index++)) === wanted) return [item];
}

defineMethods(PROTOTYPE, {
  map(this: Source, callback: Callback): Helper {
    checkCallback(this, callback);
    return new Helper(this, function* (items) {
      let index = 0;
      for (const item of items) yield callback(item, index++);
    });
  },
  filter(this: Source, callback: Callback): Helper {
    checkCallback(this, callback);
    return new Helper(this, function* (items) {
      let index = 0;
      for (const item of items) if (callback(item, index++)) yield item;
    });
  },
  flatMap(this: Source, callback: Callback): Helper {
    checkCallback(this, callback);
    return new Helper(this, function* (items) {
      let index = 0;
      for (const item of items) {
        for (const inner of itemsOf(iteratorOf(checkObject(callback(item, index++))))) yield inner;
      }
    });
  },
  take(this: Source, limit: number): Helper {
    let count = checkCount(this, limit);
    return new Helper(this, function* (items) {
      if (count === 0) return void items.return!();
      for (const item of items) {
        yield item;
        if (--count === 0) return;
      }
    });
  },
  drop(this: Source, limit: number): Helper {
    let count = checkCount(this, limit);
    return new Helper(this, function* (items) {
      while (count-- > 0) if (checkObject(items.next()).done) return;
      for (const item of items) yield item;
    });
  },
  reduce(this: Source, callback: (total: unknown, item: unknown, index: number) => unknown, ...initial: unknown[]) {
    checkCallback(this, callback);
    let total = initial[0], index = 0;
    for (const item of itemsOf(this)) {
      total = index === 0 && initial.length === 0 ? item : callback(total, item, index);
      index++;
    }
    if (index === 0 && initial.length === 0) throw new TypeError("reduce of an empty iterator with no initial value");
    return total;
  },
  toArray(this: Source): unknown[] {
    return [...itemsOf(checkObject(this))];
  },
  forEach(this: Source, callback: Callback): void {
    checkCallback(this, callback);
    let index = 0;
    for (const item of itemsOf(this)) callback(item, index++);
  },
  some(this: Source, callback: Callback): boolean {
    return search(this, callback, true) !== undefined;
  },
  every(this: Source, callback: Callback): boolean {
    return search(this, callback, false) === undefined;
  },
  find(this: Source, callback: Callback): unknown {
    return search(this, callback, true)?.[0];
  },
});

function Iterator(): void {
  if (!new.target || new.target === Iterator) throw new TypeError("`Iterator` is an abstract class");
}

Object.defineProperty(Iterator, "prototype", { value: PROTOTYPE, writable: false });
defineMethods(Iterator, {
  from(value: unknown): object {
    const source = iteratorOf(typeof value === "string" ? value : checkObject(value));
    const wrapper = new Wrapper(source);
    return source instanceof Iterator ? source : wrapper;
  },
});
runtime.defineGlobals({ Iterator });

// These are accessors so that assigning them on an object that inherits from a frozen prototype works.
for (const [key, value] of [["constructor", Iterator], [Symbol.toStringTag, "Iterator"]] as const) {
  Object.defineProperty(PROTOTYPE, key, {
    get: () => value,
    set(this: Record<PropertyKey, unknown>, own: unknown) {
      if (checkObject(this) === PROTOTYPE) throw new TypeError(`cannot assign \`${String(key)}\` here`);
      if (Object.hasOwn(this, key)) this[key as symbol] = own;
      else Object.defineProperty(this, key, { value: own, writable: true, enumerable: true, configurable: true });
    },
    configurable: true,
  });
}
