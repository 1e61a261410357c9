// Gives each try the inner steps and the UUIDs of the earlier ones.

import type { Step, Task } from "../records.ts";
import { existingTask } from "../tasks.ts";

const UUIDS_MAX = 10_000;

export function innerStep(caller: Task, fresh: Step): Step {
  const log = caller.step!.log!;
  log.kept = log.requests.length;
  if (log.uuids) log.uuids.kept = Math.max(log.uuids.kept, log.uuids.count);
  const step = (log.steps ??= new Map()).get(fresh.id) ?? fresh;
  log.steps.set(step.id, step);
  return step;
}

const randomUuid = runtime.randomUuid;

// A retry repeats the UUIDs that a receiver may already have, because later requests and the result may name them.
runtime.randomUuid = function repeatableUuid(): string {
  const log = existingTask()?.step?.log;
  const uuids = log && (log.uuids ??= { all: [], count: 0, kept: 0 });
  if (!uuids || uuids.count >= UUIDS_MAX) return randomUuid();
  const at = uuids.count++;
  const earlier = uuids.all[at];
  const isKnown = earlier !== undefined && (at < uuids.kept || log.requests.some(it => !it.isRead && it.text.includes(earlier)));
  return isKnown ? earlier : (uuids.all[at] = randomUuid());
};
