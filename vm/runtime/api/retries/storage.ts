// Converts the journal of a keyed step to the data that the shard stores, and back.

import type { Step } from "../records.ts";
import { innerData } from "../results.ts";
import type { Progress } from "../rules.ts";
import { excerptOf, identityOf } from "./identity.ts";
import type { Journal, Request } from "./records.ts";
import { reopen, storedState } from "./states.ts";

/** Its requests have no `step`, `outgoing` or `listener`. */
export interface StoredJournal extends Journal {
  /** Set if it may lack some writes. */
  doubtSince?: number;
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
  const storedJournal = { ...journal, requests: journal.requests.map(requestData), steps, doubtSince };
  return { storedJournal, doubtSince: doubtSince ?? journal.startedAt };
}

export function restore(step: Step, { doubtSince, ...journal }: StoredJournal): Journal {
  for (const request of journal.requests) request.step = step;
  step.doubtSince = doubtSince;
  step.storedJournal = undefined;
  return journal;
}
