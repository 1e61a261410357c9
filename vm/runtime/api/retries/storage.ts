// Converts the journal of a keyed step to the data that the shard stores, and back.

import type { Step } from "../records.ts";
import { convertLog } from "../stored.ts";
import { excerptOf, identityOf } from "./identity.ts";
import type { Journal, Request } from "./records.ts";
import { reopen, storedState } from "./states.ts";

/** The data with which a later execution continues an unfinished step. */
export type Progress = Pick<Step, "storedJournal" | "doubtSince">;

/** Its requests have no `step`, `outgoing` or `listener`. */
export interface StoredJournal extends Journal {
  /** Set if it may lack some writes. */
  doubtSince?: number;
}

declare module "../records.ts" {
  interface Step {
    /** The journal that an earlier execution has left, until this one begins. */
    storedJournal?: StoredJournal;
  }
}

function requestData(request: Request): Request {
  const { step, outgoing: _outgoing, listener: _listener, ...fields } = request;
  const data = { ...fields, text: excerptOf(request), identity: identityOf(request), state: storedState(request) } as Request;
  // A duplicate repeats what was refused.
  if (step.state === "refused" && data.state.is === "answered" && data.state.outcome.failure) {
    reopen(data);
    data.draws &&= { ...data.draws, fresh: "all" };
  }
  return data;
}

/** Returns the data of an inner step, as part of the record of a keyed step around it. */
function innerData(step: Step): Step {
  convertLog(step);
  const { name, id, generation, state, value, fallback, hasNoEffect, isUndoing, doubtSince, storedJournal } = step;
  const fresh = { name, id, generation, options: {}, state: "new", doubtSince } as Step;
  if (storedJournal) fresh.storedJournal = storedJournal;
  if (isUndoing) return { ...fresh, generation: generation + 1, doubtSince: Date.now() };
  if (state === "completed") return { ...fresh, state, value, hasNoEffect };
  return step.journal ? { ...fresh, state: "interrupted", fallback, ...progressOf(step, true) } : fresh;
}

/** `isComplete` is false if the step may send further writes without storing them. */
export function progressOf(step: Step, isComplete: boolean): Progress {
  const journal = step.journal!;
  const steps = new Map<string, Step>();
  for (const inner of journal.steps?.values() ?? []) {
    const { name, id, draws } = inner;
    // A keyed step has a record of its own.
    const data = inner.options.key === undefined ? innerData(inner) : ({ name, id, generation: 0, options: {}, state: "new" } as Step);
    steps.set(id, { ...data, draws });
  }
  const doubtSince = step.doubtSince ?? (isComplete ? undefined : journal.startedAt);
  const storedJournal = { ...journal, requests: journal.requests.map(requestData), steps, doubtSince, innerAnswer: undefined };
  return { storedJournal, doubtSince: doubtSince ?? journal.startedAt };
}

export function restore(step: Step, { doubtSince, ...journal }: StoredJournal): Journal {
  for (const request of journal.requests) request.step = step;
  step.doubtSince = doubtSince;
  step.storedJournal = undefined;
  return journal;
}
