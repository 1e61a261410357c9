// Selects the rules by which a step retries: those of `retries`, which resend a request, or those of `legacy`, which run the
// function again. A step finishes under the rules with which it began, also after a migration.

import { resendsRequests } from "troupe:retries";
import { misuse } from "./errors.ts";
import type { Outgoing, Step, Task } from "./records.ts";

/** The data with which a later execution continues an unfinished step. */
export type Progress = Pick<Step, "log" | "storedJournal" | "doubtSince">;

export interface Rules {
  /** Runs a new step, or continues an interrupted one. */
  execute(step: Step): Promise<unknown>;
  /** Makes a request inside or outside a step, and returns the promise of its answer. */
  request(caller: Task, outgoing: Outgoing): Promise<unknown>;
  /** Returns the record of an inner step that an earlier try has left. If there is none, `fresh` becomes it. */
  innerStep(caller: Task, fresh: Step): Step;
  /** Returns whether a package has generated this idempotency key for an earlier request. */
  isLibraryKey(caller: Task, key: string): boolean;
  /** Returns whether a transient failure or a refusal explains an error in the current try. */
  hasFailedRequest(caller: Task): boolean;
  /** Returns whether a step may have had an effect that no inner step undoes. */
  mayHaveActed(step: Step): boolean;
  /** Reports the writes in doubt of a step that nothing will continue. */
  abandon(step: Step): void;
  /** `isComplete` is false if the step may send further writes without storing them. */
  progressOf(step: Step, isComplete: boolean): Progress;
}

/** Each directory adds its own rules. The compiler leaves `retries` out of programs that cannot use it. */
export const available = {} as { legacy: Rules; retries?: Rules };

/** Without a step, returns the rules of requests outside steps. */
export function rulesOf(step: Step | undefined): Rules {
  if (step?.log) return available.legacy;
  if (step?.journal || step?.options.rerun) {
    return available.retries ?? misuse("E0207", "the option `rerun` needs semantics version 7; finish the upgrade, and deploy again");
  }
  const resends = step?.storedJournal || (resendsRequests && !step?.caller?.step?.log);
  return (resends && available.retries) || available.legacy;
}

export function execute(step: Step): Promise<unknown> {
  return rulesOf(step).execute(step);
}

export function mayHaveActed(step: Step): boolean {
  return rulesOf(step).mayHaveActed(step);
}
