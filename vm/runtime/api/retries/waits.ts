// Reports how the script's waits for its requests have ended.

import { convertWait, convertWaits } from "../stored.ts";
import type { Request, Try, Wait } from "./records.ts";

export const AWAITED: Wait = Object.freeze({ is: "awaited" });
export const DELIVERED: Wait = Object.freeze({ is: "delivered" });

export function waitOf(request: Request): Wait {
  return request.wait ?? convertWait(request) ?? (request.listener ? AWAITED : DELIVERED);
}

export function isMissed(request: Request, reason?: "aborted" | "unseen"): boolean {
  const wait = waitOf(request);
  return wait.is === "missed" && (reason === undefined || wait.reason === reason);
}

export function isWithdrawn(request: Request): boolean {
  const wait = waitOf(request);
  return wait.is === "withdrawn" || (wait.is === "missed" && wait.reason === "withdrawn");
}

export function isCutOff(request: Request): boolean {
  const { is } = waitOf(request);
  return is === "cancelled" || is === "withdrawn";
}

/** Returns `undefined` for nearly all tries. One that a stored program has begun lacks the field. */
export function givenUpIn(current: Try | undefined): Request[] | undefined {
  return !current || current.givenUp === null ? undefined : (current.givenUp ?? convertWaits(current));
}

export function missedIn(current: Try | undefined): Request[] {
  return givenUpIn(current)?.filter(it => isMissed(it)) ?? [];
}

/** Moves a request to the end of the list, which is in the order of the ends of the waits. */
export function giveUp(current: Try, request: Request): void {
  current.givenUp = givenUpIn(current) ?? [];
  const at = current.givenUp.lastIndexOf(request);
  if (at >= 0) current.givenUp.splice(at, 1);
  current.givenUp.push(request);
}
