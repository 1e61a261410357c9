// The options that `fetch` passes to its call. Libraries hand their own options to `fetch`, some under the same names,
// so a value that does not have the form of Troupe's is ignored. One that has is validated by the call.

import type { Batch } from "./protocol.ts";
import type { RequestOptions } from "./request.ts";

export interface FetchOptions extends RequestOptions {
  timeout?: unknown;
  retry?: unknown;
  key?: unknown;
  as?: unknown;
  otherwise?: unknown;
}

export interface CallOptions {
  timeout?: unknown;
  retry?: { unless?: unknown };
  key?: unknown;
  as?: string;
  progress?: (batch: Batch) => void;
}

type Shape = Record<string, (value: unknown) => boolean>;

const isNumber = (value: unknown): boolean => Number.isFinite(value);
const isDuration = (value: unknown): boolean => (typeof value === "string" ? /\d ?[a-z]+$/i.test(value) : isNumber(value));

const BACKOFF: Shape = { first: isDuration, factor: isNumber, max: isDuration };
const RETRY: Shape = {
  attempts: isNumber,
  backoff: value => value === "exponential" || isDuration(value) || hasShape(value, BACKOFF),
  most: isDuration,
  unless: value => typeof value === "function",
};

function hasShape(value: unknown, shape: Shape): boolean {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return Object.entries(value).every(([name, it]) => Object.hasOwn(shape, name) && (it === undefined || shape[name](it)));
}

export function callOptions({ timeout, retry, key, as }: FetchOptions): CallOptions {
  const options: CallOptions = {};
  if (timeout !== undefined && isDuration(timeout)) options.timeout = timeout;
  if (retry !== undefined && hasShape(retry, RETRY)) options.retry = retry as object;
  if (typeof key === "string" || typeof key === "number") options.key = key;
  if (typeof as === "string") options.as = as;
  return options;
}
