// `node:util`. `internal/util_formatting.ts` adds `inspect` and `format` if the program mentions them.

import { isDeepEqual } from "./internal/deep_equal.ts";
import { coded, invalidType, refusals, requireFunction } from "./internal/errors.ts";
import { type Callback, host, PROMISIFY, withGlobals } from "./internal/host.ts";
import types from "./util/types.ts";

const environment = (runtime.process as { env: Record<string, string | undefined> }).env;

const BY_NAME = "write its name in the script, so that the compiler includes it";

function inherits(child: Callback, parent: Callback): void {
  if (parent?.prototype === undefined) throw invalidType("superCtor.prototype", "of type object", undefined);
  Object.defineProperty(child, "super_", { value: parent, writable: true, configurable: true });
  Object.setPrototypeOf(child.prototype, parent.prototype);
}

function promisify(original: Callback): Callback {
  requireFunction("original", original);
  const custom = Reflect.get(original, PROMISIFY);
  if (custom) return custom;
  if (original === host.setTimeout) {
    return (delay: number, value: unknown) => new Promise(resolve => original(resolve, delay, value));
  }
  function promisified(this: unknown, ...args: unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      original.call(this, ...args, (error: unknown, value: unknown) => (error ? reject(error) : resolve(value)));
    });
  }
  Object.defineProperty(promisified, PROMISIFY, { value: promisified, configurable: true });
  return Object.defineProperties(promisified, Object.getOwnPropertyDescriptors(original));
}
promisify.custom = PROMISIFY;

function callbackify(original: Callback): Callback {
  requireFunction("original", original);
  return function (this: unknown, ...args: unknown[]): void {
    const callback = args.pop() as Callback;
    requireFunction("last argument", callback);
    const falsy = (reason: unknown): Error =>
      Object.assign(coded(new Error("Promise was rejected with falsy value"), "ERR_FALSY_VALUE_REJECTION"), { reason });
    original.apply(this, args).then(
      (value: unknown) => queueMicrotask(() => callback.call(this, null, value)),
      (reason: unknown) => queueMicrotask(() => callback.call(this, reason || falsy(reason))),
    );
  };
}

function deprecate(original: Callback, message: string, code?: string): Callback {
  let hasWarned = false;
  function deprecated(this: unknown, ...args: unknown[]): unknown {
    if (!hasWarned) host.console.warn(`${code ? `[${code}] ` : ""}DeprecationWarning: ${message}`);
    hasWarned = true;
    return new.target ? Reflect.construct(original, args, new.target) : original.apply(this, args);
  }
  if (original.prototype) deprecated.prototype = original.prototype;
  return Object.setPrototypeOf(deprecated, original);
}

function debuglog(section: string, onEnabled?: Callback): Callback {
  const patterns = (environment.NODE_DEBUG ?? "").replace(/[^\w,*]/g, "\\$&").replaceAll("*", ".*");
  const enabled = new RegExp(`^(${patterns.replaceAll(",", "|")})$`, "i").test(section);
  const write = (...args: unknown[]): void => host.console.error(`${section.toUpperCase()} 1: ${util.format(...args)}`);
  const log = Object.assign(enabled ? write : (): void => {}, { enabled });
  if (!onEnabled) return log;
  // The callback typically assigns to the variable that receives this function's result, so it must run later.
  const first = (...args: unknown[]): void => {
    onEnabled(log);
    log(...args);
  };
  return Object.assign(first, { enabled });
}

async function aborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await new Promise(resolve => signal.addEventListener("abort", resolve, { once: true }));
}

const isType = (type: string) => (value: unknown): boolean => typeof value === type;

/** Node.js 23 has removed most of these, but older packages call them. */
const legacy = {
  _extend: Object.assign,
  isArray: Array.isArray,
  isBoolean: isType("boolean"),
  isNumber: isType("number"),
  isString: isType("string"),
  isSymbol: isType("symbol"),
  isFunction: isType("function"),
  isUndefined: isType("undefined"),
  isNull: (value: unknown): boolean => value === null,
  isNullOrUndefined: (value: unknown): boolean => value === null || value === undefined,
  isObject: (value: unknown): boolean => typeof value === "object" && value !== null,
  isPrimitive: (value: unknown): boolean => Object(value) !== value,
  isError: (value: unknown): boolean => value instanceof Error,
  isBuffer: (value: unknown): boolean => value instanceof Uint8Array && "readUInt8" in value,
  isDate: types.isDate,
  isRegExp: types.isRegExp,
};

const util: Record<string, any> = withGlobals(
  {
    ...legacy,
    ...refusals("util", "inspect format formatWithOptions styleText stripVTControlCharacters", BY_NAME),
    types,
    inherits,
    promisify,
    callbackify,
    deprecate,
    debuglog,
    debug: debuglog,
    aborted,
    isDeepStrictEqual: (left: unknown, right: unknown): boolean => isDeepEqual(left, right, true),
    toUSVString: (text: unknown): string => `${text}`.toWellFormed(),
    ...refusals("util", "parseArgs parseEnv getSystemErrorName getSystemErrorMap getCallSites MIMEType MIMEParams"),
  },
  "TextEncoder TextDecoder",
);

export default util;
