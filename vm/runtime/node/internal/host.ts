// The globals that these modules use without importing them, and the types that they share.

/** A function whose arguments only its caller knows. */
export type Callback = (...args: any[]) => any;

interface Host extends Record<string, unknown> {
  console: Record<"log" | "error" | "warn", (...values: unknown[]) => void>;
}

export const host = globalThis as unknown as Host;

/**
 * Adds globals to a module. The compiler includes a global if the program mentions its name, as any use of the module's
 * property does, so the module need not import it.
 */
export function withGlobals<Module extends object>(module: Module, names: string): Module {
  for (const name of names.split(" ")) {
    Object.defineProperty(module, name, { get: (): unknown => host[name], enumerable: true, configurable: true });
  }
  return module;
}

/**
 * Gives a plain function the methods of a class, as enumerable properties. Older packages inherit with
 * `Parent.call(this)`, or copy methods with `for…in`, and a class allows neither.
 */
export function legacyClass<Class extends { prototype: object }>(methods: Class, constructor: Callback): Class {
  const { prototype } = methods;
  for (const key of Object.getOwnPropertyNames(prototype)) {
    Object.defineProperty(prototype, key, key === "constructor" ? { value: constructor } : { enumerable: true });
  }
  constructor.prototype = prototype;
  return constructor as unknown as Class;
}

export const INSPECT: symbol = Symbol.for("nodejs.util.inspect.custom");
export const PROMISIFY: symbol = Symbol.for("nodejs.util.promisify.custom");
