// Stops a step until an operator has resumed the run.

import { coded } from "./errors.ts";
import type { Decision } from "./outcomes.ts";
import type { Step } from "./records.ts";
import { scheduler } from "./tasks.ts";

const ADVICE = "check with the receiver, and then use `troupe resume` with `--resend`, `--answer JSON` or `--fail REASON`";

/** The number of times that the run has been resumed. */
export let resumes = 0;

runtime.resumed = function resumed(): void {
  resumes++;
};

let isRevived = false;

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
  if (step.name === "") return "a request outside steps";
  return `${step.isUndo ? "the undo of " : ""}step "${step.name}"`;
}

/** Returns `undefined` if the operator has resumed the run without a decision. */
export async function suspend(step: Step, code: string, problem: string): Promise<Decision | undefined> {
  const error = coded(new Error(`${labelOf(step)} ${problem}`), code);
  return ((await scheduler("awaitOperator", error, step.promise, step.source ?? step.body)) ?? undefined) as Decision | undefined;
}

/** Ends the turn. Otherwise a bug in later code would roll the decision back, and the next try would send the request after all. */
export function commitDecision(): Promise<unknown> {
  return runtime.api.sleep(0);
}

/** Suspends the run again until there is a decision, so that resuming many runs at once repeats no write. */
export async function requireDecision(step: Step, code: string, problem: string): Promise<Decision> {
  for (;;) {
    const decision = await suspend(step, code, `${problem}; ${ADVICE}`);
    if (decision) return decision;
  }
}
