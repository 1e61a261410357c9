// Finds the task of the running code, and counts the executions of its steps and requests.

import type { Names, Step, Task } from "./records.ts";

export const scheduler = native("scheduler");
const innermostTask = native("currentTask");

/** The number of different requests outside steps that are counted, which keeps the size of a loop constant. */
const REQUEST_COUNTS_MAX = 256;

/** The task of a constructor, and of its timers. */
let outermost: Task | undefined;

/** Returns the current task, or `undefined` if the handler or run has not needed one yet. */
export function existingTask(): Task | undefined {
  let task = innermostTask() as Task | undefined;
  // Work that outlives its step belongs to the code around that step.
  while (task?.step && !task.step.scope && !task.attempt!.isAbandoned) task = task.outer;
  return task;
}

/** Records a change that the VM does not watch, because the runtime makes it. */
export function noteChange(description: string): void {
  const attempt = existingTask()?.attempt;
  if (attempt?.changedAt === null) attempt.changedAt = description;
}

/** Returns the try that has started the running code, if its step has ended. */
export function outlivedTry(): Task["attempt"] {
  const task = innermostTask() as Task | undefined;
  return task?.step?.state === "running" ? undefined : task?.attempt;
}

export function currentTask(): Task {
  const existing = existingTask();
  // An SDK that retries from a timer survives a cancellation, and would repeat the writes of the next try.
  if (existing?.attempt?.isAbandoned) throw Object.assign(new Error("the try of this step has ended"), { code: "E-cancelled" });
  if (existing) return existing;
  const task: Task = { frame: { generation: 0, hasRequests: false }, names: { id: "" } };
  const cause = scheduler("beginFrame", task);
  task.names.id = cause.slice(0, 32);
  task.frame.generation = Number(cause.slice(32));
  return innermostTask() ? task : (outermost ??= task);
}

/** Returns how often a name has been used before, and counts this use. */
export function countUse(names: Pick<Names, "counts">, name: string): number {
  const counts = (names.counts ??= new Map());
  const count = counts.get(name) ?? 0;
  counts.set(name, count + 1);
  return count;
}

/** Returns the id of a request outside steps. It does not depend on the order of requests with other labels. */
export function nextRequestId(names: Names, label: string): string {
  const counts = (names.requests ??= new Map());
  if (counts.size >= REQUEST_COUNTS_MAX && !counts.has(label)) {
    counts.clear();
    names.epoch = (names.epoch ?? 0) + 1;
  }
  const count = counts.get(label) ?? 0;
  counts.set(label, count + 1);
  return `${names.id}\0${names.epoch ?? 0}\0${label}\0${count}`;
}

/** Returns the text that identifies the instance in all its runs. A child has a new key after a restore, but not a new cause. */
export function instanceId(): string {
  const address = String(scheduler("address", "self"));
  return isChild(address) ? `${address.split("/", 1)[0]}\0${runCause()}` : address;
}

/** Only the shard can give an instance a key that begins with `~`. */
export function isChild(address = String(scheduler("address", "self"))): boolean {
  return address.includes("/~");
}

function runCause(): string {
  return runtime.runIn(undefined as never, () => scheduler("beginFrame", {})).slice(0, 32);
}

/** A write outlives its try, so that the next one can await it. One that an undo may need outlives a cancellation too. */
export function scopeOfWrites(step: Step): Scope {
  if (!step.options.undo && !step.caller.step) return step.scope!;
  return (step.shield ??= runtime.runIn(step.scope!, () => scheduler("beginTask", undefined, "shield")));
}

/** Unlike a duration, a date is not postponed while a step resends a request. */
export function sleepUntil(time: number): Promise<void> {
  return runtime.api.sleep(new Date(time));
}

/** Resolves when all other code waits. */
export function quiescence(): Promise<unknown> {
  return runtime.api.until(() => true);
}

/** Returns whether a reading of the clock was taken in this turn. The clock advances between the parts of a divided one. */
export function isInThisTurn(time: number | undefined): boolean {
  return time !== undefined && (time === Date.now() || time >= scheduler("turnBegan"));
}
