// `Array.fromAsync`.
// @triggers Array.fromAsync

import { defineMethods } from "./define.ts";

type Source = Partial<AsyncIterable<unknown> & Iterable<unknown>> & ArrayLike<unknown>;
type Mapper = (item: unknown, index: number) => unknown;

function isConstructor(value: unknown): value is new (length?: number) => unknown[] {
  try {
    // Only a proxy of a constructor can be constructed, and this one does not touch its target.
    return Boolean(new (new Proxy(value as ObjectConstructor, { construct: () => ({}) }))());
  } catch {
    return false;
  }
}

/** Returns an iterable that does not look up the methods of the source again, unless that has none. */
function iterableOf(items: Source): AsyncIterable<unknown> | undefined {
  for (const key of [Symbol.asyncIterator, Symbol.iterator]) {
    const method: unknown = items[key as keyof Source];
    if (method === undefined || method === null) continue;
    if (typeof method !== "function") throw new TypeError("the argument of `Array.fromAsync` is not iterable");
    return { [key]: () => method.call(items) } as unknown as AsyncIterable<unknown>;
  }
}

defineMethods(Array, {
  async fromAsync(this: unknown, items: Source, ...[map, self]: [Mapper?, unknown?]): Promise<unknown[]> {
    if (map !== undefined && typeof map !== "function") throw new TypeError("the mapper must be a function");
    const Type = isConstructor(this) ? this : Array, iterable = iterableOf(items);
    const length = iterable ? 0 : Math.max(0, Math.trunc(+items.length) || 0);
    const result = iterable ? new Type() : new Type(length);
    let count = 0;
    const add = (value: unknown): unknown =>
      Object.defineProperty(result, count++, { value, writable: true, enumerable: true, configurable: true });
    if (iterable) for await (const item of iterable) add(map ? await map.call(self, item, count) : item);
    else while (count < length) add(map ? await map.call(self, await items[count], count) : await items[count]);
    result.length = count;
    return result;
  },
});
