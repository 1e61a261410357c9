// Reports a loop that calls a worker again after a timer has won the race against its first call. Outside steps, each call is a
// new one, so the worker performs both.

import { textOf } from "./contents.ts";
import type { Frame } from "./records.ts";
import { scheduler } from "./tasks.ts";

/** The latest call of a worker outside steps. */
export interface WorkerCall {
  kind: string;
  message: unknown;
  result: Promise<unknown>;
  /** Whether its reply has arrived after it had lost a race. */
  isUnseen?: boolean;
}

declare module "./records.ts" {
  interface Frame {
    /** Set for as long as a retry loop might repeat that call. */
    workerCall?: WorkerCall;
  }
}

function hasLostRace({ isUnseen, result }: WorkerCall): boolean {
  return isUnseen ?? scheduler("fateOf", result, undefined) === "timed out";
}

/** Returns the latest call if a timer has won the race against it. */
export function lostCall({ workerCall }: Frame): WorkerCall | undefined {
  return workerCall && hasLostRace(workerCall) ? workerCall : undefined;
}

/** Returns `result`. */
export function watchRaces(frame: Frame, kind: string, message: unknown, result: Promise<unknown>): Promise<unknown> {
  const earlier = frame.workerCall;
  if (earlier?.kind === kind && hasLostRace(earlier) && textOf(earlier.message) === textOf(message)) {
    scheduler("report", "ambiguous", "a call outside steps", `${kind} was called again after a timeout, and runs twice; await the first call instead`);
  }
  frame.workerCall = { kind, message, result };
  return result;
}

/** Forgets the latest call at a reply, unless the script has stopped waiting for it. */
export function noteReply(frame: Frame): void {
  const latest = frame.workerCall;
  if (latest && hasLostRace(latest)) latest.isUnseen = true;
  else frame.workerCall = undefined;
}
