// The structural comparison of `node:assert` and `util.isDeepStrictEqual`.

type Entry = [key: unknown, value: unknown];

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
const tagOf = (value: object): string => Object.prototype.toString.call(value);
const isEnumerable = (value: object, key: PropertyKey): boolean =>
  Object.prototype.propertyIsEnumerable.call(value, key);
const BOXES = [Number, String, Boolean, BigInt, Symbol, Date];

class Comparison {
  #isStrict: boolean;
  /** The pairs that are being compared. Meeting one again means a cycle. */
  #open: [object, object][] = [];

  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  equal(left: unknown, right: unknown): boolean {
    if (Object.is(left, right)) return true;
    if (!isObject(left) || !isObject(right)) {
      return !this.#isStrict && !isObject(left) && !isObject(right) && left == right;
    }
    if (this.#isStrict && Object.getPrototypeOf(left) !== Object.getPrototypeOf(right)) return false;
    if (tagOf(left) !== tagOf(right)) return false;
    if (this.#open.some(pair => pair[0] === left && pair[1] === right)) return true;
    this.#open.push([left, right]);
    const isEqual = this.#sameContents(left, right) && this.#sameProperties(left, right);
    this.#open.pop();
    return isEqual;
  }

  /** Compares what enumerable properties do not show. Both objects have the same tag. */
  #sameContents(left: object, right: object): boolean {
    const same = (...keys: string[]): boolean =>
      keys.every(key => this.equal(Reflect.get(left, key), Reflect.get(right, key)));
    if (Array.isArray(left)) return same("length");
    if (left instanceof RegExp) return same("source", "flags", "lastIndex");
    if (left instanceof Error) return same("name", "message", "cause", "errors");
    if (left instanceof Map || left instanceof Set) {
      return same("size") && this.#sameEntries([...left.entries()], right as Map<unknown, unknown>);
    }
    if (left instanceof ArrayBuffer || ArrayBuffer.isView(left)) {
      return runtime.decodeLatin1(left) === runtime.decodeLatin1(right as BufferSource);
    }
    if (BOXES.some(box => left instanceof box)) return Object.is(left.valueOf(), right.valueOf());
    return tagOf(left) !== "[object URL]" || same("href");
  }

  #sameEntries(entries: Entry[], other: Map<unknown, unknown> | Set<unknown>): boolean {
    const unmatched = new Map<unknown, unknown>(other.entries());
    return entries.every(([key, value]) => {
      if (unmatched.has(key) && this.equal(value, unmatched.get(key))) return unmatched.delete(key);
      for (const [otherKey, otherValue] of unmatched) {
        if (this.equal(key, otherKey) && this.equal(value, otherValue)) return unmatched.delete(otherKey);
      }
      return false;
    });
  }

  #sameProperties(left: object, right: object): boolean {
    if (ArrayBuffer.isView(left)) return true;
    const keysOf = (value: object): PropertyKey[] =>
      this.#isStrict ? Reflect.ownKeys(value).filter(key => isEnumerable(value, key)) : Object.keys(value);
    const keys = keysOf(left);
    return (
      keys.length === keysOf(right).length &&
      keys.every(key => isEnumerable(right, key) && this.equal(Reflect.get(left, key), Reflect.get(right, key)))
    );
  }
}

export function isDeepEqual(left: unknown, right: unknown, isStrict: boolean): boolean {
  return new Comparison(isStrict).equal(left, right);
}
