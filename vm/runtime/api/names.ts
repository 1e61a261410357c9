// Gives each execution of a step its id, and stops a second use of a name that may repeat a write.

import { coded, mark, suspendTurn } from "./errors.ts";
import { labelOf } from "./operator.ts";
import type { Names, Step } from "./records.ts";
import { countUse, instanceId, isInThisTurn, isUsedOutside, scheduler } from "./tasks.ts";

/** The limits on what is remembered, which bound the size of a loop with computed names. */
const TOGETHER_LENGTH_MAX = 16_384;
const READ_NAMES_MAX = 256;

/** The counts of an inner step must outlive a try, which does not execute a completed step again. */
function holderOf({ caller }: Step): Pick<Names, "readOnly"> {
  return caller.step ?? caller.names;
}

function placeOf({ caller, name }: Step): string {
  return `${caller.names.id}\0${name}`;
}

/** Reading again harms nobody, and an earlier try of the enclosing step has already checked a step that it knows. */
function mayBegin(step: Step, count: number): boolean {
  const outer = step.caller.step;
  return holderOf(step).readOnly?.get(placeOf(step)) === count || outer?.journal?.steps?.has(step.id) === true;
}

function rejectSecondUse(step: Step): never {
  const problem = "has run before; if it should run again, give it a `key` or `repeat: true`";
  const error = mark(coded(new TypeError(`${labelOf(step)} ${problem}`), "E0363"), "bug");
  // A `catch` or `Promise.allSettled` would otherwise skip the step silently. If nothing catches the error, the report is rolled back.
  if (!suspendTurn(error)) scheduler("report", "ambiguous", labelOf(step), `it was skipped, because it ${problem}`);
  throw error;
}

/** Sets the id of a step that the script has just called. */
export function identify(step: Step): void {
  const { name, options, caller } = step;
  if (options.key !== undefined) {
    step.id = `${instanceId()}\0${options.formerly ?? name}\0${options.key}`;
    return;
  }
  const { names } = caller;
  const count = countUse(names, name);
  step.id = `${names.id}\0${name}\0${count}`;
  if (options.repeat) return;
  // Steps that begin together are no retry loop.
  const together = isInThisTurn(names.togetherAt) ? names.together! : "\0";
  if (count > 0 && together.includes(`\0${name}\0`)) return;
  if ((count > 0 && !mayBegin(step, count)) || isUsedOutside(names, name)) rejectSecondUse(step);
  if (together.length < TOGETHER_LENGTH_MAX) names.together = `${together}${name}\0`;
  names.togetherAt = Date.now();
}

export function endUse(step: Step, mayHaveWritten: boolean): void {
  step.caller.names.togetherAt = undefined;
  if (mayHaveWritten || step.name === "" || step.isUndo || step.options.key !== undefined || step.options.repeat) return;
  const counts = (holderOf(step).readOnly ??= new Map());
  const count = counts.get(placeOf(step)) ?? 0;
  // The name that was used least recently is forgotten first.
  counts.delete(counts.size < READ_NAMES_MAX || count > 0 ? placeOf(step) : counts.keys().next().value);
  counts.set(placeOf(step), count + 1);
}
