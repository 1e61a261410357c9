// `Error.isError`.
// @triggers Error.isError

import { defineMethods, isObject } from "./define.ts";

const { toString } = Object.prototype;

defineMethods(Error, {
  isError(value: unknown): boolean {
    if (!isObject(value)) return false;
    // A tag hides the kind of an object from `toString`. Errors with one, such as `DOMException`, have a stack.
    if (Symbol.toStringTag in value) return value instanceof Error && Object.hasOwn(value, "stack");
    return toString.call(value) === "[object Error]";
  },
});
