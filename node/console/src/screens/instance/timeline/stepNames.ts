// Finds the `step()` to which each turn belongs. History records the name of a step only with its calls.
import { type CallRecord, callRole } from "../calls";
import type { Step } from "../model";

/** Returns the step of one of these calls, if it is not known which. */
function stepOfAny(calls: CallRecord[]): string {
  const names = [...new Set(calls.map(callRole))];
  return names.includes("") || names.length > 3 ? "" : names.join(" or ");
}

/** Adds the step that each turn's input belongs to. `turns` is newest first. */
export function withStepNames(turns: Step[], calls: CallRecord[]): Step[] {
  // `calls` covers only the end of one run, so older names come from the turns that made the calls.
  const names = new Map(
    [...calls, ...turns.flatMap((turn) => turn.calls ?? [])].map((call) => [call.id, callRole(call)]),
  );
  const lastTurns = new Map<string | null | undefined, number>();
  for (const { step, call, abandoned = [] } of turns.toReversed()) {
    for (const id of call ? [call.id, ...abandoned] : abandoned) lastTurns.set(id, step);
  }
  // Times alone do not order turns, because a test clock can stand still.
  const wasOpen = ({ id, step, ended_ms }: CallRecord, turn: Step): boolean =>
    step < turn.step && (ended_ms == null || (ended_ms >= turn.at_ms && (lastTurns.get(id) ?? Infinity) > turn.step));
  const nameOf = (turn: Step): string | undefined => {
    if (turn.input !== "attempt") return turn.call ? names.get(turn.call.id) : undefined;
    // A failed attempt names only its service.
    return stepOfAny(calls.filter((call) => call.target === turn.from && wasOpen(call, turn)));
  };
  return turns.map((turn) => ({ ...turn, stepName: nameOf(turn) || undefined }));
}

/** Returns the other steps that made calls in a turn. */
function nextSteps({ calls = [], stepName }: Step): string[] {
  return [...new Set(calls.map(callRole))].filter((name) => name && name !== stepName);
}

/** Returns all steps of a turn, as in `charge → ship`. */
export function describeSteps(turn: Step): string {
  return [turn.stepName, nextSteps(turn).join(", ")].filter(Boolean).join(" → ");
}
