// Gives each execution of a step its id, and stops a second use of a name that may repeat a write.

import { resendsRequests } from "troupe:retries";
import { coded, mark, suspendTurn } from "./errors.ts";
import { labelOf } from "./operator.ts";
import type { NameUse, Step } from "./records.ts";
import { countUse, instanceId, isUsedOutside, scheduler } from "./tasks.ts";

/** The number of names whose uses are remembered, which bounds the size of a loop with computed names. */
const USES_MAX = 256;

/** Steps that begin together are no retry loop, and reading again harms nobody. */
function allowsAnother(use: NameUse | undefined): boolean {
  return use !== undefined && (use.running === 0 || use.startedAt === Date.now());
}

function rejectSecondUse(step: Step): never {
  const problem = "has run before; if it should run again, give it a `key` or `repeat: true`";
  const error = mark(coded(new TypeError(`${labelOf(step)} ${problem}`), "E0363"), "bug");
  // A `catch` or `Promise.allSettled` would otherwise skip the step silently. If nothing catches the error, the report is rolled back.
  if (!resendsRequests || !suspendTurn(error)) scheduler("report", "ambiguous", labelOf(step), `it was skipped, because it ${problem}`);
  throw error;
}

/** Sets the id of a step that the script has just called. */
export function identify(step: Step): void {
  const { name, options, caller } = step;
  if (options.key !== undefined) {
    step.id = `${instanceId()}\0${options.formerly ?? name}\0${options.key}`;
    return;
  }
  const { names, step: outer } = caller;
  const count = countUse(names, name);
  const id = `${names.id}\0${name}`;
  step.id = `${id}\0${count}`;
  if (!options.repeat && isUsedOutside(names, name)) rejectSecondUse(step);
  // An earlier try of the enclosing step has already counted it.
  if ((outer?.log ?? outer?.journal)?.steps?.has(step.id)) return;
  const uses = ((outer ?? names).uses ??= new Map());
  if (count === 0 && !options.repeat) {
    if (uses.size >= USES_MAX) uses.clear();
    step.use = { id, startedAt: Date.now(), running: 1 };
    uses.set(id, step.use);
    return;
  }
  step.use = uses.get(id);
  if (!options.repeat && !allowsAnother(step.use)) rejectSecondUse(step);
  if (step.use && step.use.running++ === 0) step.use.startedAt = Date.now();
}

export function endUse(step: Step, mayHaveWritten: boolean): void {
  const { use, caller } = step;
  if (!use) return;
  step.use = use.startedAt = undefined;
  use.running--;
  if (mayHaveWritten) (caller.step ?? caller.names).uses!.delete(use.id);
}
