// `node:assert`. A generated message shows both values, but neither a diff nor the source text.

import { inspect } from "./internal/inspect.ts";
import { isDeepEqual } from "./internal/deep_equal.ts";
import { invalidType, refusals, requireFunction } from "./internal/errors.ts";
import type { Callback } from "./internal/host.ts";

type Message = string | Error | undefined;
/** What a function has thrown, if it has. */
type Thrown = [error: unknown] | undefined;

interface Details {
  message?: string;
  actual?: unknown;
  expected?: unknown;
  operator?: string;
}

const show = (value: unknown): string => inspect(value, { depth: 8 });

class AssertionError extends Error {
  generatedMessage: boolean;
  code = "ERR_ASSERTION";

  constructor({ message, actual, expected, operator }: Details) {
    super(message ?? `${show(actual)} ${operator} ${show(expected)}`);
    this.generatedMessage = message === undefined;
    Object.assign(this, { actual, expected, operator });
    Object.defineProperty(this, "name", { value: "AssertionError", writable: true, configurable: true });
  }
}

function raise(message: Message, generated: string, details: Details): never {
  if (message instanceof Error) throw message;
  const error = new AssertionError({ ...details, message: `${message ?? generated}` });
  throw Object.assign(error, { generatedMessage: message === undefined });
}

function ok(actual: unknown, message?: Message): void {
  if (!actual) raise(message, "The expression evaluated to a falsy value", { actual, expected: true, operator: "==" });
}

function comparison(operator: string, relation: string, holds: (left: unknown, right: unknown) => boolean): Callback {
  return (actual: unknown, expected: unknown, message?: Message): void => {
    if (holds(actual, expected)) return;
    const generated = `Expected values ${relation}:\n\n${show(actual)}\n\n${show(expected)}\n`;
    raise(message, generated, { actual, expected, operator });
  };
}

function matches(text: unknown, pattern: unknown): boolean {
  if (!(pattern instanceof RegExp)) throw invalidType("regexp", "an instance of RegExp", pattern);
  return typeof text === "string" && pattern.test(text);
}

function isExpected(error: unknown, expected: unknown): boolean {
  if (expected === undefined) return true;
  if (expected instanceof RegExp) return expected.test(String(error));
  if (typeof expected === "function") {
    if (expected.prototype && error instanceof expected) return true;
    return expected !== Error && !Error.isPrototypeOf(expected) && expected.call({}, error) === true;
  }
  if (typeof expected !== "object" || !expected) throw invalidType("error", "a function or an object", expected);
  if (typeof error !== "object" || !error) return false;
  return [...Object.keys(expected), ...(expected instanceof Error ? ["name", "message"] : [])].every(key => {
    const [actual, wanted] = [Reflect.get(error, key), Reflect.get(expected, key)];
    return key in error && (isDeepEqual(actual, wanted, true) || (wanted instanceof RegExp && matches(actual, wanted)));
  });
}

function requireError(operator: string, noun: string, thrown: Thrown, expected: unknown, message: Message): void {
  if (typeof expected === "string") return requireError(operator, noun, thrown, undefined, expected);
  if (!thrown) raise(message, `Missing expected ${noun}.`, { expected, operator });
  const [actual] = thrown;
  if (isExpected(actual, expected)) return;
  raise(message, `The ${noun} does not match ${show(expected)}:\n\n${show(actual)}\n`, { actual, expected, operator });
}

function forbidError(operator: string, noun: string, thrown: Thrown, expected: unknown, message: Message): void {
  if (typeof expected === "string") return forbidError(operator, noun, thrown, undefined, expected);
  if (!thrown) return;
  const [actual] = thrown;
  if (!isExpected(actual, expected)) throw actual;
  const generated = `Got unwanted ${noun}.\nActual message: "${(actual as Error)?.message}"`;
  raise(message, generated, { actual, expected, operator });
}

function exceptionOf(run: Callback): Thrown {
  requireFunction("fn", run);
  try {
    run();
    return undefined;
  } catch (error) {
    return [error];
  }
}

function rejectionOf(source: Promise<unknown> | Callback): Promise<Thrown> {
  const promise: Promise<unknown> = typeof source === "function" ? source() : source;
  if (typeof promise?.then !== "function") throw invalidType("promiseFn", "a promise, or return one", promise);
  return promise.then(() => undefined, (error: unknown): Thrown => [error]);
}

const isLooselyEqual = (left: unknown, right: unknown): boolean => left == right || Object.is(left, right);

const methods = {
  AssertionError,
  ok,
  equal: comparison("==", "to be loosely equal", isLooselyEqual),
  notEqual: comparison("!=", "not to be loosely equal", (left, right) => !isLooselyEqual(left, right)),
  strictEqual: comparison("strictEqual", "to be strictly equal", Object.is),
  notStrictEqual: comparison("notStrictEqual", "not to be strictly equal", (left, right) => !Object.is(left, right)),
  deepEqual: comparison("deepEqual", "to be loosely deep-equal", (left, right) => isDeepEqual(left, right, false)),
  notDeepEqual: comparison("notDeepEqual", "not to be loosely deep-equal", (a, b) => !isDeepEqual(a, b, false)),
  deepStrictEqual: comparison("deepStrictEqual", "to be strictly deep-equal", (a, b) => isDeepEqual(a, b, true)),
  notDeepStrictEqual: comparison("notDeepStrictEqual", "not to be deep-equal", (a, b) => !isDeepEqual(a, b, true)),
  match: comparison("match", "to match", matches),
  doesNotMatch: comparison("doesNotMatch", "not to match", (a, b) => !matches(a, b) && typeof a === "string"),
  fail: (message?: Message): never => raise(message, "Failed", { operator: "fail" }),
  ifError(actual: unknown): void {
    if (actual === null || actual === undefined) return;
    const generated = `ifError got unwanted exception: ${(actual as Error).message ?? show(actual)}`;
    raise(undefined, generated, { actual, expected: null, operator: "ifError" });
  },
  throws(run: Callback, expected?: unknown, message?: Message): void {
    requireError("throws", "exception", exceptionOf(run), expected, message);
  },
  doesNotThrow(run: Callback, expected?: unknown, message?: Message): void {
    forbidError("doesNotThrow", "exception", exceptionOf(run), expected, message);
  },
  async rejects(source: Promise<unknown> | Callback, expected?: unknown, message?: Message): Promise<void> {
    requireError("rejects", "rejection", await rejectionOf(source), expected, message);
  },
  async doesNotReject(source: Promise<unknown> | Callback, expected?: unknown, message?: Message): Promise<void> {
    forbidError("doesNotReject", "rejection", await rejectionOf(source), expected, message);
  },
  ...refusals("assert", "CallTracker partialDeepStrictEqual", "use `deepStrictEqual`"),
};

const strict = Object.assign((actual: unknown, message?: Message): void => ok(actual, message), methods, {
  equal: methods.strictEqual,
  notEqual: methods.notStrictEqual,
  deepEqual: methods.deepStrictEqual,
  notDeepEqual: methods.notDeepStrictEqual,
});
Object.assign(strict, { strict });

export default Object.assign(ok, methods, { strict });
