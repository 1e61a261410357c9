// Validates the options of the API.

import { misuse } from "./errors.ts";
import type { RetryPolicy, StepOptions } from "./records.ts";
import { scheduler } from "./tasks.ts";

export type Options = Record<string, unknown>;

/** About 15 hours in all, so that a key is still valid at the last attempt. */
export const DEFAULT_RETRY: RetryPolicy = { attempts: 100, backoff: 1000, most: 600_000 };
export const NO_OPTIONS: StepOptions = Object.freeze({});

const STEP_OPTIONS = ["key", "repeat", "undo", "retry", "timeout", "otherwise", "idempotent", "keyLifetime", "retention", "formerly"];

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
  if (given === false) return { ...DEFAULT_RETRY, attempts: 1 };
  const { attempts = DEFAULT_RETRY.attempts, backoff, most } = readOptions("retry", given, ["attempts", "backoff", "most"]);
  requireOption(attempts === Infinity || (Number.isInteger(attempts) && (attempts as number) > 0), "attempts", "a positive integer");
  const first = backoff === undefined ? DEFAULT_RETRY.backoff : scheduler("duration", "backoff", backoff);
  const longest = most === undefined ? Math.max(first, DEFAULT_RETRY.most) : scheduler("duration", "most", most);
  return { attempts: attempts as number, backoff: first, most: longest };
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
      const type = name === "undo" || name === "otherwise" ? "function" : "boolean";
      requireOption(typeof value === type, name, `a ${type}`);
      options[name] = value;
    }
  }
  requireOption(!options.repeat || options.key === undefined, "repeat", "left out of a step that has a `key`");
  return options as StepOptions;
}
