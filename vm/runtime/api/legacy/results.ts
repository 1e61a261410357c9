// Converts the log of a keyed step to the data that the shard stores.

import type { Step } from "../records.ts";
import { innerData } from "../results.ts";
import type { Log, Request } from "./records.ts";

/** The replay of a recording compares this data with what an earlier release has stored, so it gains no fields. */
const UNSTORED = ["headers", "digest", "isGuessed", "unprovenSince", "receipt"] as const;

/** An open request is in doubt, because no reply reaches a later execution. After a refusal, that one needs new keys. */
function requestData(request: Request, isRefused: boolean): Request {
  const state = request.state === "open" ? "unknown" : request.state;
  const data: Request = { ...request, state, call: undefined, listener: undefined };
  for (const field of UNSTORED) delete data[field];
  if (data.outcome?.isDecided) {
    data.outcome = { ...data.outcome };
    delete data.outcome.isDecided;
  }
  return isRefused && request.outcome?.failure === "refusal" ? { ...data, state: "unsent", key: `${data.key}\0`, outcome: undefined } : data;
}

export function dataOf(step: Step): Log {
  const { id, startedAt, tries, resumes, requests, kept, counts, reads, steps, uuids } = step.log!;
  const all = requests.map(it => requestData(it, step.state === "refused"));
  // A keyed step has a record of its own.
  const inner = [...(steps?.values() ?? [])].filter(it => it.options.key === undefined).map((it): [string, Step] => [it.id, innerData(it)]);
  return { id, startedAt, tries, resumes, requests: all, kept, cursor: 0, counts, reads, readBytes: 0, steps: new Map(inner), uuids };
}
