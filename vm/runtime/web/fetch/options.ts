// The options that `fetch` passes to its call. Libraries hand their own options to `fetch`, some under the same names,
// so a value that does not have the form of Troupe's is ignored. One that has is validated by the call.

import type { Batch } from "./protocol.ts";
import type { RequestOptions } from "./request.ts";

export interface FetchOptions extends RequestOptions {
  timeout?: unknown;
  retry?: unknown;
  key?: unknown;
  otherwise?: unknown;
}

export interface CallOptions {
  timeout?: unknown;
  retry?: object;
  key?: unknown;
  otherwise?: unknown;
  progress?: (batch: Batch) => void;
}

type Shape = Record<string, (value: unknown) => boolean>;

const BACKOFF: Shape = { first: isDuration, factor: Number.isFinite, max: isDuration };
const RETRY: Shape = {
  attempts: Number.isFinite,
  backoff: value => value === "exponential" || isDuration(value) || hasShape(value, BACKOFF),
  most: isDuration,
  unless: value => typeof value === "function",
};

function isDuration(value: unknown): boolean {
  return typeof value === "string" ? /\d ?[a-z]+$/i.test(value) : Number.isFinite(value);
}

function hasShape(value: unknown, shape: Shape): boolean {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  const fields = Object.entries(value);
  return fields.every(([name, field]) => Object.hasOwn(shape, name) && (field === undefined || shape[name](field)));
}

export function callOptions({ timeout, retry, key, otherwise }: FetchOptions): CallOptions {
  const options: CallOptions = {};
  if (timeout !== undefined && isDuration(timeout)) options.timeout = timeout;
  if (retry !== undefined && hasShape(retry, RETRY)) options.retry = retry as object;
  if (typeof key === "string" || typeof key === "number") options.key = key;
  if (otherwise !== undefined) options.otherwise = otherwise;
  return options;
}
