// Converts the arguments of the streams' constructors and methods, as Web IDL prescribes.

import { isObject, toOptions } from "../idl.ts";
import { apply } from "./promises.ts";

export type Callback = (...values: never[]) => unknown;

export interface QueuingStrategy<Chunk = never> {
  highWaterMark?: number;
  size?(chunk: Chunk): number;
}

/** An underlying source, sink or transformer. */
export type Underlying = Record<string, unknown>;

const { create } = Object;
const NO_MEMBERS: Underlying = Object.freeze({ __proto__: null });

export function toUnderlying(value: unknown, role: string): Underlying {
  if (value === undefined) return NO_MEMBERS;
  if (!isObject(value)) throw new TypeError(`the ${role} must be an object`);
  return value as Underlying;
}

export function toCallback(value: unknown, name: string): Callback | undefined {
  if (value !== undefined && typeof value !== "function") throw new TypeError(`\`${name}\` must be a function`);
  return value as Callback | undefined;
}

/** Calls an optional method of an underlying source, sink or transformer. */
export function invoke(method: Callback | undefined, receiver: unknown, ...values: unknown[]): unknown {
  return method && apply(method, receiver, values);
}

/** Converts an `[EnforceRange] unsigned long long`. */
export function toCount(value: unknown, name: string): number {
  const count = Math.trunc(+(value as number));
  if (!(count >= 0 && count <= Number.MAX_SAFE_INTEGER)) throw new TypeError(`\`${name}\` must be a non-negative integer`);
  return count + 0;
}

export function toStrategy(value: QueuingStrategy | null | undefined): QueuingStrategy {
  const options = toOptions(value);
  const given = options.highWaterMark;
  const highWaterMark = given === undefined ? undefined : +given;
  return { highWaterMark, size: toCallback(options.size, "size") as QueuingStrategy["size"] };
}

export function highWaterMarkOf(strategy: QueuingStrategy, fallback: number): number {
  const { highWaterMark = fallback } = strategy;
  if (!(highWaterMark >= 0)) throw new RangeError("`highWaterMark` must be a non-negative number");
  return highWaterMark;
}

/** The constructor of a class whose instances only the runtime creates. */
export function illegalConstructor(): never {
  throw new TypeError("Illegal constructor");
}

/** Creates an instance of a class without calling its constructor. */
export function blank<Instance extends object>(type: { prototype: Instance }): Instance {
  return create(type.prototype);
}
