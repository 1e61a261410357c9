// The stored results of keyed steps. The shard keeps them, so they take no room in the instance and outlive its runs.

import { textOf } from "./contents.ts";
import { misuse } from "./errors.ts";
import type { Log } from "./legacy/records.ts";
import { recordStep } from "./progress/steps.ts";
import type { Saga, Step } from "./records.ts";
import type { StoredJournal } from "./retries/storage.ts";
import { mayHaveActed, rulesOf } from "./rules.ts";
import { scheduler } from "./tasks.ts";

const RETENTION = 90 * 86_400_000;
/** The number of requests and inner steps up to which a log is stored at each write, in case the instance is killed. */
const SHORT_LOG = 8;
const LOG_LENGTH_MAX = 128 << 10;

const { call, send } = runtime.api;

interface Stored {
  generation: number;
  result?: [unknown];
  /** Whether the step has completed with a result that could not be stored. */
  isLost?: boolean;
  /** The log of an execution that may have had an effect, but has no result. The next one is another try of it. */
  log?: Log;
  journal?: StoredJournal;
  /** When that execution began, if `log` lacks some of its writes. A program that cannot read `journal` therefore asks an operator. */
  startedAt?: number;
}

/** The keyed steps that are running, by id. A duplicate waits for the promise. */
const running = new Map<string, Promise<void>>();

/** Runs a function once no other holds the same id. */
export async function exclusively<Result>(id: string, run: () => Promise<Result>): Promise<Result> {
  while (running.has(id)) await running.get(id);
  const { promise, resolve } = Promise.withResolvers<void>();
  running.set(id, promise);
  try {
    return await run();
  } finally {
    running.delete(id);
    resolve();
  }
}

/** The outermost sagas that may still undo a keyed step, by its id. */
const claims = new Map<string, Saga>();

function waitsFor(saga: Saga | undefined, other: Saga): boolean {
  return saga !== undefined && (saga === other || waitsFor(saga.awaited, other));
}

/** Waits until no other saga can undo the step, because a duplicate must not continue with a result that is then undone. */
export async function claim(id: string, saga: Saga): Promise<void> {
  // Sagas that need each other's keys would wait for ever, so the second one takes the stored result.
  for (let holder = claims.get(id); holder && !waitsFor(holder, saga); holder = claims.get(id)) {
    saga.awaited = holder;
    await (holder.end ??= Promise.withResolvers()).promise;
    saga.awaited = undefined;
  }
  if (claims.has(id) || saga.hasEnded) return;
  claims.set(id, saga);
  (saga.claims ??= []).push(id);
}

export function releaseClaims(saga: Saga): void {
  saga.claims?.forEach(id => claims.delete(id));
  saga.end?.resolve();
}

/** Returns the result of an earlier execution. Without one, the step takes over its keys and its log. */
export async function load(step: Step): Promise<[unknown] | undefined> {
  const stored = ((await call(scheduler("address", "results"), { id: step.id })) as { value: Stored } | null)?.value;
  if (stored?.isLost) misuse("E0303", `step "${step.name}" has completed before, but its result could not be stored; return plain data`);
  step.generation = stored?.generation ?? 0;
  step.doubtSince = stored?.startedAt;
  step.log = stored?.log;
  step.storedJournal = stored?.journal;
  return stored?.result;
}

/** An instance of a class is stored as its JSON, unless that is empty, as for a `Response`. */
function storable(value: unknown): [unknown] | undefined {
  const copy = scheduler("copy", value);
  if (copy) return copy;
  try {
    const json = JSON.stringify(value);
    return json === undefined || json === "{}" ? undefined : [JSON.parse(json)];
  } catch {
    return undefined;
  }
}

/** Returns the data of an inner step, as part of the record of a keyed step around it. */
export function innerData(step: Step): Step {
  const { name, id, generation, state, value, fallback, hasNoEffect, isUndoing, doubtSince, storedJournal } = step;
  const fresh = { name, id, generation, options: {}, state: "new", doubtSince } as Step;
  if (storedJournal) fresh.storedJournal = storedJournal;
  if (isUndoing) return { ...fresh, generation: generation + 1, doubtSince: Date.now() };
  if (state === "completed") return { ...fresh, state, value, hasNoEffect };
  return step.log || step.journal ? { ...fresh, state: "interrupted", fallback, ...rulesOf(step).progressOf(step, true) } : fresh;
}

function addProgress(value: Stored, step: Step, startedAt: number): void {
  const isComplete = !(step.hasLongLog && step.state === "running");
  const progress = scheduler("copy", rulesOf(step).progressOf(step, isComplete))?.[0];
  const kept = textOf(progress?.log ?? progress?.storedJournal).length > LOG_LENGTH_MAX ? undefined : progress;
  value.log = kept?.log;
  if (kept?.storedJournal) value.journal = kept.storedJournal;
  value.startedAt = kept ? kept.doubtSince : (step.doubtSince ?? startedAt);
}

/** Stores the state of a step if it has a key, or may become part of a dead letter. */
export function save(step: Step): void {
  const { progress } = step.caller.frame;
  if (progress) recordStep(progress, step);
  if (step.options.key === undefined) return;
  const value: Stored = { generation: step.generation };
  const record = step.log ?? step.journal;
  if (step.isUndoing) {
    // If the instance is killed now, only an operator can tell whether the result still holds.
    Object.assign(value, { generation: step.generation + 1, startedAt: Date.now() });
  } else if (step.state === "completed" && !step.hasNoEffect) {
    value.result = storable(step.value);
    value.isLost = !value.result;
  } else if (record && step.state !== "completed" && (mayHaveActed(step) || record.steps)) {
    addProgress(value, step, record.startedAt);
  }
  const isEmpty = !value.result && !value.isLost && !value.log && value.startedAt === undefined && value.generation === 0;
  send(scheduler("address", "results"), { id: step.id, value, keep: isEmpty ? undefined : (step.options.retention ?? RETENTION) });
}

function entriesOf({ log, journal }: Step): number {
  const record = log ?? journal;
  let count = record?.requests.length ?? 0;
  record?.steps?.forEach(inner => (count += 1 + entriesOf(inner)));
  return count;
}

/** Stores the logs of the keyed steps around a write that has just been sent. */
export function saveWrite(inner: Step): void {
  for (let step: Step | undefined = inner; step; step = step.caller.step) {
    if (step.options.key === undefined || step.hasLongLog || step.state !== "running") continue;
    step.hasLongLog = entriesOf(step) > SHORT_LOG;
    save(step);
  }
}

/** Stores a step and those around it, whose records include its own. */
export function saveWithOuter(inner: Step): void {
  for (let step: Step | undefined = inner; step; step = step.caller.step) save(step);
}
