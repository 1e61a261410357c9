// Stops a step until an operator has resumed the run.

import { FinalError, coded } from "./errors.ts";
import type { Hosts, Message, Outcome, Outgoing, Step } from "./records.ts";
import { scheduler, sleepUntil } from "./tasks.ts";

/** A decision for a group of requests has `keepKey`, unless the operator has allowed new keys. */
export type Decision = { action: "resend"; keepKey?: boolean } | FinalDecision;
/** The cluster makes this one when a deploy has declared the host of a write in doubt. */
export type Declaration = { action: "declare"; hosts: Hosts };
export type FinalDecision = { action: "answer"; value: unknown } | { action: "fail"; message: string };

export const DECISION_ADVICE = "check with the receiver, and then use `troupe resume` with `--resend`, `--answer JSON` or `--fail REASON`";

/** The number of times that the run has been resumed. */
export let resumes = 0;

/** Gets the call if the run had stopped at its answer, which the next turn delivers again. */
runtime.resumed = function resumed(call?: { request?: { resume?: object } }, decision?: Decision | null): void {
  resumes++;
  if (call?.request) call.request.resume = { decision: decision ?? undefined };
};

export let isRevived = false;

runtime.revived = function revived(): void {
  resumes++;
  isRevived = true;
};

/** Returns whether the reply that has just arrived is the one on which the run has failed before an operator resumed it. */
export function takeRevival(): boolean {
  const result = isRevived;
  isRevived = false;
  return result;
}

export function labelOf(step: Step): string {
  if (step.name === "") return step.method ?? "a request outside steps";
  return `${step.isUndo ? "the undo of " : ""}step "${step.name}"`;
}

/** Returns `undefined` if the operator has resumed the run without a decision. */
export async function suspend(step: Step, code: string, problem: string, facts?: object): Promise<Decision | undefined> {
  const error = Object.assign(coded(new Error(`${labelOf(step)} ${problem}`), code), facts);
  return ((await scheduler("awaitOperator", error, step.promise, step.source ?? step.body)) ?? undefined) as Decision | undefined;
}

/** Ends the turn. Otherwise a bug in later code would roll the decision back, and the next try would send the request after all. */
export function commitDecision(): Promise<unknown> {
  return sleepUntil(Date.now());
}

/** Suspends the run again until there is a decision, so that resuming many runs at once repeats no write. */
export async function requireDecision(step: Step, code: string, problem: string): Promise<Decision> {
  for (;;) {
    const decision = await suspend(step, code, `${problem}; ${DECISION_ADVICE}`);
    if (decision) return decision;
  }
}

/** Returns the answer that an operator gives in place of the receiver of a message. */
export function outcomeOfDecision(type: Outgoing["type"], decision: FinalDecision, message: unknown): Outcome {
  const isRefused = decision.action === "fail";
  let value = isRefused ? new FinalError(decision.message) : decision.value;
  if (type === "http") {
    const { url, raw } = message as Message;
    const json = isRefused ? { error: { message: decision.message } } : decision.value;
    const headers = { "content-type": "application/json" };
    value = { type: "response", status: isRefused ? 400 : 200, url, headers, body: raw ? JSON.stringify(json) : json };
  }
  return { value, isThrown: isRefused && type !== "http", failure: isRefused ? "refusal" : undefined, isDecided: true };
}
