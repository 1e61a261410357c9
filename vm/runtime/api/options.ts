// Validates the options of the API.

import { misuse } from "./errors.ts";
import type { ErrorKind, RetryPolicy, Step, StepOptions } from "./records.ts";
import { scheduler } from "./tasks.ts";

export type Options = Record<string, unknown>;

/** About 15 hours in all, so that a key is still valid at the last attempt. */
export const DEFAULT_RETRY: RetryPolicy = { attempts: 100, backoff: 1000, most: 600_000 };
/** Payment providers keep a key for a day. */
export const KEY_LIFETIME = 23 * 3_600_000;
export const NO_OPTIONS: StepOptions = Object.freeze({});

const STEP_OPTIONS = [
  "key", "repeat", "undo", "retry", "timeout", "otherwise", "idempotent", "keyLifetime", "retention", "formerly", "rerun", "classify",
];
/** A delay varies by this share in each direction, so that runs which have failed together do not retry together. */
const JITTER = 0.2;

export function readOptions(owner: string, given: unknown, known: string[]): Options {
  if (given === undefined) return {};
  if (typeof given !== "object" || given === null) misuse("E0207", `\`${owner}\` expects an options object`);
  for (const name in given) {
    if (!known.includes(name)) misuse("E0207", `\`${owner}\` has no option \`${name}\`; the valid options are \`${known.join("`, `")}\``);
  }
  return given as Options;
}

export function requireOption(isValid: boolean, name: string, expected: string): void {
  if (!isValid) misuse("E0207", `the option \`${name}\` must be ${expected}`);
}

export function requireFunction(value: unknown, owner: string, example: string): void {
  if (typeof value !== "function") misuse("E0206", `\`${owner}\` expects a function, as in \`${example}\``);
}

export function readKey(key: unknown, role: string): string {
  if (typeof key === "string" ? key !== "" : Number.isSafeInteger(key)) return String(key);
  return misuse("E0207", `${role} must be a non-empty string or an integer, got ${typeof key === "string" ? '""' : String(key)}`);
}

function readRetry(given: unknown): RetryPolicy {
  if (given === false) return { ...DEFAULT_RETRY, attempts: 1, isLimited: true };
  const { attempts = DEFAULT_RETRY.attempts, backoff, most } = readOptions("retry", given, ["attempts", "backoff", "most"]);
  requireOption(attempts === Infinity || (Number.isInteger(attempts) && (attempts as number) > 0), "attempts", "a positive integer");
  const first = backoff === undefined ? DEFAULT_RETRY.backoff : scheduler("duration", "backoff", backoff);
  const longest = most === undefined ? Math.max(first, DEFAULT_RETRY.most) : scheduler("duration", "most", most);
  return { attempts: attempts as number, backoff: first, most: longest, isLimited: (given as Options).attempts !== undefined };
}

export function readStepOptions(given: unknown): StepOptions {
  if (given === undefined) return NO_OPTIONS;
  const options: Options = {};
  for (const [name, value] of Object.entries(readOptions("step", given, STEP_OPTIONS))) {
    // A key that is `undefined` by mistake would make a step run once for every duplicate.
    if (name === "key") options.key = readKey(value, "the option `key`");
    else if (value === undefined) continue;
    else if (name === "retry") options.retry = readRetry(value);
    else if (name === "timeout" || name === "keyLifetime" || name === "retention") options[name] = scheduler("duration", name, value);
    else if (name === "formerly") {
      requireOption(value === null || typeof value === "string", name, "a step name or null");
      options.formerly = value ?? undefined;
    } else {
      const type = name === "undo" || name === "otherwise" || name === "classify" ? "function" : "boolean";
      requireOption(typeof value === type, name, `a ${type}`);
      options[name] = value;
    }
  }
  requireOption(!options.repeat || options.key === undefined, "repeat", "left out of a step that has a `key`");
  return options as StepOptions;
}

/** Returns the first value that a step or one around it has. */
export function inherited<Value>(step: Step | undefined, read: (step: Step) => Value | undefined): Value | undefined {
  return step && (read(step) ?? inherited(step.caller.step, read));
}

export function option<Name extends keyof StepOptions>(step: Step, name: Name): StepOptions[Name] {
  return step.options[name] ?? (step.caller.step && option(step.caller.step, name));
}

/** Returns the backoff after a number of failures. */
export function backoffOf(step: Step, failures: number): number {
  const { backoff, most } = step.options.retry ?? DEFAULT_RETRY;
  return Math.min(most, backoff * 2 ** Math.min(failures - 1, 60)) * (1 - JITTER + 2 * JITTER * Math.random());
}

/** Returns the kind that the option `classify` gives to an error. */
export function ownKindOf(step: Step, error: unknown): ErrorKind | undefined {
  const kind = step.options.classify?.(error);
  const isValid = kind === undefined || kind === "transient" || kind === "refusal" || kind === "bug";
  requireOption(isValid, "classify", 'a function that returns "transient", "refusal", "bug" or undefined');
  return kind as ErrorKind | undefined;
}
