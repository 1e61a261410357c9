// The kinds of error. An error keeps its kind when it is thrown again, or is the cause of another.

import { resendsRequests } from "troupe:retries";
import type { ErrorKind, Frame } from "./records.ts";
import { scheduler } from "./tasks.ts";

const isDeploying = native("isDeploying");
const KIND = Symbol("kind");
const ADVICE = Symbol("advice");
const FRAME = "\n    at ";
const CAUSES_MAX = 16;
const THROWN_MAX = 16;

type Marked = { [KIND]?: ErrorKind; [ADVICE]?: string; cause?: unknown; code?: unknown };

/** A refusal: it is not retried, and it fails the run instead of suspending it. */
export class FinalError extends Error {}
Object.defineProperty(FinalError.prototype, "name", { value: "FinalError", writable: true, configurable: true });

export function coded<Thrown extends Error>(error: Thrown, code: string): Thrown {
  // A deploy has no scheduler.
  if (isDeploying()) return Object.assign(error, { code });
  scheduler("setCode", error, code);
  return error;
}

export function mark<Thrown>(error: Thrown, kind: ErrorKind, frame?: Frame): Thrown {
  if (Object.isExtensible(error)) {
    Object.defineProperty(error, KIND, { value: kind, configurable: true });
  } else if (frame) {
    frame.thrown = [[error, kind] as [unknown, ErrorKind], ...(frame.thrown ?? [])].slice(0, THROWN_MAX);
  }
  return error;
}

/** Restores the class of a `FinalError` that another worker has thrown. */
export function restoreClass(error: unknown): void {
  if (resendsRequests && error instanceof Error && error.name === "FinalError") Reflect.setPrototypeOf(error, FinalError.prototype);
}

/** Gives an error without a stack, such as that of a reply, the calls that await the current one. */
export function locate(error: unknown): void {
  if (!(error instanceof Error) || isCancellation(error) || String(error.stack).includes(FRAME)) return;
  const here = String(new Error().stack);
  const at = here.indexOf(FRAME);
  if (at >= 0) Reflect.defineProperty(error, "stack", { value: `${error}${here.slice(at)}`, writable: true, configurable: true });
}

/** Marks an error as handled. The VM would otherwise suspend the run for one of its own that only the runtime has caught. */
export function dismiss(error: unknown): void {
  try {
    throw error;
  } catch {
    // In a synchronous function, this counts as the script's `catch`.
  }
}

/** Throws the error for a wrong use of the API. */
export function misuse(code: string, message: string): never {
  throw mark(coded(new TypeError(message), code), "bug");
}

/** Returns `undefined` for an error whose kind has not been decided. */
export function kindOf(error: unknown, frame?: Frame): ErrorKind | undefined {
  let current = error as Marked | undefined;
  for (let depth = 0; depth < CAUSES_MAX; depth++) {
    const kind = current?.[KIND] ?? frame?.thrown?.find(([value]) => value === current)?.[1];
    if (kind) return kind;
    // This is the timeout of `fetch`, which leaves its request in doubt.
    if (current instanceof TypeError && (current as Marked).code === "E0317") break;
    if (current instanceof FinalError || current?.code === "E0317") return "refusal";
    current = (current instanceof AggregateError ? current.errors[0] : current?.cause) as Marked | undefined;
    if (current === undefined) break;
  }
  return undefined;
}

export function cancellation(message: string): Error {
  return Object.assign(new Error(message), { code: "E-cancelled" });
}

/** Tells a cancellation of this code from the failure of a cancelled worker that it has called. */
export function isCancellation(error: unknown): boolean {
  return (error as Marked | undefined)?.code === "E-cancelled" && !(error as Marked)[KIND];
}

export function isBug(error: unknown, frame?: Frame): boolean {
  return !isCancellation(error) && (kindOf(error, frame) ?? "bug") === "bug";
}

/** Attaches a remedy to an error. Only a suspension shows it, because a script may compare the message. */
export function advise(error: unknown, advice: string): void {
  if (error instanceof Error) Reflect.defineProperty(error, ADVICE, { value: advice, configurable: true });
}

/** Undoes this turn and suspends the run. Returns false, and does nothing, while the run is being cancelled. */
export function suspendTurn(error: unknown): boolean {
  const advice = (error as Marked | undefined)?.[ADVICE];
  if (advice) Reflect.set(error as Error, "message", `${messageOf(error)}; ${advice}`);
  return scheduler("suspendTurn", error);
}

export function messageOf(error: unknown): string {
  const { message } = (error ?? {}) as { message?: unknown };
  return typeof message === "string" ? message : String(error);
}
