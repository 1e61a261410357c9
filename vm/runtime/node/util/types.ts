// `node:util/types`.

import { refusals } from "../internal/errors.ts";
import type { Callback } from "../internal/host.ts";

type Test = (value: unknown) => boolean;

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);
const isObject: Test = value => typeof value === "object" && value !== null;
const tagged = (...tags: string[]): Test => value => tags.includes(tagOf(value));

/** Returns a test for the objects that a built-in method accepts, which a changed prototype or tag does not deceive. */
function branded(prototype: object, name: string): Test {
  const { get, value: method } = Object.getOwnPropertyDescriptor(prototype, name)!;
  const probe: Callback = get ?? method;
  return value => {
    if (!isObject(value) || Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype) return false;
    try {
      probe.call(value);
      return true;
    } catch {
      return false;
    }
  };
}

const typedArrayName = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Int8Array.prototype), Symbol.toStringTag)!
  .get as Callback;
const ELEMENTS = "Int8 Uint8 Uint8Clamped Int16 Uint16 Int32 Uint32 Float16 Float32 Float64 BigInt64 BigUint64";

const boxes = {
  isNumberObject: branded(Number.prototype, "valueOf"),
  isStringObject: branded(String.prototype, "valueOf"),
  isBooleanObject: branded(Boolean.prototype, "valueOf"),
  isBigIntObject: branded(BigInt.prototype, "valueOf"),
  isSymbolObject: branded(Symbol.prototype, "valueOf"),
};

const types: Record<string, Test> = {
  ...boxes,
  isBoxedPrimitive: value => Object.values(boxes).some(test => test(value)),
  isDate: branded(Date.prototype, "getTime"),
  isRegExp: branded(RegExp.prototype, "source"),
  isMap: branded(Map.prototype, "size"),
  isSet: branded(Set.prototype, "size"),
  isWeakMap: branded(WeakMap.prototype, "has"),
  isWeakSet: branded(WeakSet.prototype, "has"),
  isArrayBuffer: branded(ArrayBuffer.prototype, "byteLength"),
  isAnyArrayBuffer: branded(ArrayBuffer.prototype, "byteLength"),
  isDataView: branded(DataView.prototype, "buffer"),
  isArrayBufferView: ArrayBuffer.isView,
  isTypedArray: value => typedArrayName.call(value) !== undefined,
  isPromise: value => value instanceof Promise,
  isNativeError: tagged("Error", "DOMException"),
  isArgumentsObject: tagged("Arguments"),
  isAsyncFunction: tagged("AsyncFunction", "AsyncGeneratorFunction"),
  isGeneratorFunction: tagged("GeneratorFunction", "AsyncGeneratorFunction"),
  isGeneratorObject: tagged("Generator", "AsyncGenerator"),
  isMapIterator: tagged("Map Iterator"),
  isSetIterator: tagged("Set Iterator"),
  isModuleNamespaceObject: tagged("Module"),
  isCryptoKey: tagged("CryptoKey"),
  isKeyObject: tagged("KeyObject"),
  // Workers have no such values.
  isSharedArrayBuffer: () => false,
  isExternal: () => false,
  ...refusals("util", "isProxy", "a proxy cannot be told from its target"),
};

for (const element of ELEMENTS.split(" ")) {
  types[`is${element}Array`] = value => typedArrayName.call(value) === `${element}Array`;
}

export default types;
