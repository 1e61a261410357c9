// The kinds of error. An error keeps its kind when it is thrown again, or is the cause of another.

import type { ErrorKind, Frame } from "./records.ts";
import { scheduler } from "./tasks.ts";

const isDeploying = native("isDeploying");
const KIND = Symbol("kind");
const ADVICE = Symbol("advice");
const CALLED_BUG = Symbol("called bug");
const FRAME = "\n    at ";
/** Separates the frames of a called method from those of its caller. */
const REMOTE_CALL = `${FRAME}a remote call`;
const CAUSES_MAX = 16;
const THROWN_MAX = 16;

type Marked = { [KIND]?: ErrorKind; [ADVICE]?: string; [CALLED_BUG]?: true; cause?: unknown; code?: unknown };

/** A failure that the script has decided on: no step retries it, and a saga undoes without asking. */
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
  if (error instanceof Error && error.name === "FinalError") Reflect.setPrototypeOf(error, FinalError.prototype);
}

/** Gives an error without frames of this worker, such as that of a reply, the calls that await the current one. */
export function locate(error: unknown): void {
  if (!(error instanceof Error) || isCancellation(error)) return;
  const stack = String(error.stack);
  const place = stack.endsWith(REMOTE_CALL) || !stack.includes(FRAME) ? stack.length : stack.indexOf(FRAME);
  if (place < stack.length && !stack.startsWith(REMOTE_CALL, place)) return;
  const here = String(new Error().stack);
  const at = here.indexOf(FRAME);
  const head = stack.endsWith(REMOTE_CALL) ? stack : String(error);
  if (at >= 0) Reflect.defineProperty(error, "stack", { value: head + here.slice(at) + stack.slice(place), writable: true, configurable: true });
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

/** Tests an error and its causes, up to the first whose kind is decided. */
export function isCausedBy(error: unknown, matches: (cause: Marked) => boolean): boolean {
  let current = error as Marked | undefined;
  for (let depth = 0; current && depth < CAUSES_MAX; depth++) {
    if (matches(current)) return true;
    if (current[KIND] || current instanceof FinalError) break;
    current = (current instanceof AggregateError ? current.errors[0] : current.cause) as Marked | undefined;
  }
  return false;
}

/** Returns whether an error is or wraps the bug of a called method, and counts as one of the caller. It does so only in the turn of its reply. */
export function isCalledBug(error: unknown): boolean {
  return isCausedBy(error, cause => scheduler("calledBug", cause) !== undefined);
}

/** Lets `suspendForEarlierBug` recognize the error of a reply in later turns. */
export function rememberCalledBug(error: unknown): void {
  if (isCalledBug(error)) Reflect.defineProperty(error as Error, CALLED_BUG, { value: true });
}

/** Suspends the run for the bug of a called method that a `catch` block throws again after a wait. */
export function suspendForEarlierBug(error: unknown): boolean {
  if (!isCausedBy(error, cause => cause[CALLED_BUG] === true)) return false;
  advise(error, "the run has continued past this call, so a resume cannot repeat it: deploy code that handles the error, or cancel the run to undo it");
  return suspendTurn(error);
}

/** Returns whether the script has thrown an error on purpose. One that only wraps a bug is a bug. */
export function isDeliberate(error: unknown): boolean {
  const isForeign = (cause: Marked): boolean => cause instanceof Error && !(cause instanceof AggregateError) && !scheduler("isOwnError", cause);
  return !isCalledBug(error) && !isCausedBy(error, isForeign);
}

export function isBug(error: unknown, frame?: Frame): boolean {
  if (isCalledBug(error)) return true;
  if (isCancellation(error)) return false;
  const kind = kindOf(error, frame);
  return kind ? kind === "bug" : !isDeliberate(error);
}

/** Attaches a remedy to an error. Only a suspension shows it, because a script may compare the message. */
export function advise(error: unknown, advice: string): void {
  if (error instanceof Error) Reflect.defineProperty(error, ADVICE, { value: advice, configurable: true });
}

export function adviceOf(error: unknown): string | undefined {
  return (error as Marked | undefined)?.[ADVICE];
}

/** Undoes this turn and suspends the run. Returns false, and does nothing, while the run is being cancelled. */
export function suspendTurn(error: unknown): boolean {
  const advice = adviceOf(error);
  if (advice) Reflect.set(error as Error, "message", `${messageOf(error)}; ${advice}`);
  return scheduler("suspendTurn", error);
}

export function messageOf(error: unknown): string {
  const { message } = (error ?? {}) as { message?: unknown };
  return typeof message === "string" ? message : String(error);
}
