// `Atomics`. A worker has one thread and no shared memory, so these are ordinary operations on integer arrays.
// @node-globals Atomics
//
// Code that copies all built-ins reads them by computed names, without testing for them.
// @triggers Atomics+FinalizationRegistry+WeakRef

import { defineMethods } from "./define.ts";

/** An element is a bigint in the 64-bit arrays. The operators below apply to both types. */
type Element = number;
type Elements = Record<number, Element>;
type Operator = (previous: Element, operand: Element) => Element;

const TYPED_ARRAY: object = Object.getPrototypeOf(Uint8Array.prototype);
const typeOf = Object.getOwnPropertyDescriptor(TYPED_ARRAY, Symbol.toStringTag)!.get!;
const lengthOf = Object.getOwnPropertyDescriptor(TYPED_ARRAY, "length")!.get!;
const { keys } = Uint8Array.prototype;
const INTEGERS = /^(Big)?(Int|Uint)\d+Array$/, WAITABLE = /^(Int32|BigInt64)Array$/;

function toInteger(value: unknown): number {
  return Math.trunc(value as number) || 0;
}

/** Checks the array and the index, and returns the latter as an integer. */
function toIndex(array: unknown, index: unknown, types: RegExp = INTEGERS): number {
  if (!types.test(typeOf.call(array))) throw new TypeError("this atomic operation does not apply to that array");
  // This throws if the buffer is detached.
  keys.call(array);
  const length: number = lengthOf.call(array), at = toInteger(index);
  if (at < 0 || at >= length) throw new RangeError("the index is outside the array");
  return at;
}

function toElement(array: Elements, value: unknown): Element {
  if (!typeOf.call(array).startsWith("Big")) return toInteger(value);
  // Unlike `BigInt(…)`, this conversion rejects numbers.
  return BigInt.asIntN(Number.MAX_SAFE_INTEGER, value as bigint) as unknown as Element;
}

/** Replaces an element, and returns its previous value. */
function modify(array: Elements, index: unknown, value: unknown, combine: Operator): Element {
  const at = toIndex(array, index), operand = toElement(array, value);
  // A conversion may have shrunk the buffer.
  const previous = array[toIndex(array, at)];
  // Storing the operand first reduces it to the range of an element, in which the arithmetic is exact.
  array[at] = operand;
  array[at] = combine(previous, array[at]);
  return previous;
}

const Atomics = {};
defineMethods(Atomics, {
  add: (array: Elements, index: unknown, value: unknown): Element => modify(array, index, value, (a, b) => a + b),
  sub: (array: Elements, index: unknown, value: unknown): Element => modify(array, index, value, (a, b) => a - b),
  and: (array: Elements, index: unknown, value: unknown): Element => modify(array, index, value, (a, b) => a & b),
  or: (array: Elements, index: unknown, value: unknown): Element => modify(array, index, value, (a, b) => a | b),
  xor: (array: Elements, index: unknown, value: unknown): Element => modify(array, index, value, (a, b) => a ^ b),
  exchange: (array: Elements, index: unknown, value: unknown): Element => modify(array, index, value, (_, b) => b),
  compareExchange(array: Elements, index: unknown, expected: unknown, replacement: unknown): Element {
    const at = toIndex(array, index), wanted = toElement(array, expected), next = toElement(array, replacement);
    return modify(array, at, wanted, (a, b) => (a === b ? next : a));
  },
  load: (array: Elements, index: unknown): Element => array[toIndex(array, toIndex(array, index))],
  store(array: Elements, index: unknown, value: unknown): Element {
    const at = toIndex(array, index), element = toElement(array, value);
    array[toIndex(array, at)] = element;
    return element;
  },
  isLockFree: (size: unknown): boolean => [1, 2, 4, 8].includes(toInteger(size)),
  notify(array: Elements, index: unknown, count: unknown): number {
    toIndex(array, index, WAITABLE);
    toInteger(count);
    return 0;
  },
  wait(_array: unknown, _index: unknown, _value: unknown, _timeout: unknown): never {
    throw new TypeError("`Atomics.wait` requires shared memory, which workers lack; use `await sleep(…)`");
  },
});
Object.defineProperty(Atomics, Symbol.toStringTag, { value: "Atomics", configurable: true });
Object.defineProperty(globalThis, "Atomics", { value: Atomics, writable: true, configurable: true });
