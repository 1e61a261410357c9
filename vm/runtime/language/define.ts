// Helpers for the files that add built-ins.

/** Adds methods and accessors as the standard defines them: not enumerable. */
export function defineMethods(target: object, methods: object): void {
  for (const key of Reflect.ownKeys(methods)) {
    Object.defineProperty(target, key, { ...Object.getOwnPropertyDescriptor(methods, key), enumerable: false });
  }
}

export function isObject(value: unknown): value is object {
  return Object(value) === value;
}
