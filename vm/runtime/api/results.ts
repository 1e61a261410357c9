// The stored results of keyed steps. The shard keeps them, so they take no room in the instance and outlive its runs.

import { textOf } from "./contents.ts";
import { misuse } from "./errors.ts";
import { guardOmissions, withoutClasses } from "./instances.ts";
import type { Omission } from "./instances.ts";
import { recordStep } from "./progress/steps.ts";
import type { Saga, Step } from "./records.ts";
import { mayHaveActed } from "./retries/effects.ts";
import { progressOf } from "./retries/storage.ts";
import type { StoredJournal } from "./retries/storage.ts";
import { convertLog } from "./stored.ts";
import type { WithLog } from "./stored.ts";
import { scheduler } from "./tasks.ts";

const RETENTION = 90 * 86_400_000;
/** The number of requests and inner steps up to which a journal is stored at each write, in case the instance is killed. */
const SHORT_LOG = 8;
const LOG_LENGTH_MAX = 128 << 10;

const { call, send } = runtime.api;

interface Stored extends WithLog {
  generation: number;
  result?: [unknown];
  omissions?: Omission[];
  /** Whether the step has completed with a result that could not be stored. */
  isLost?: boolean;
  /** When the step completed, once its result has expired. */
  completedAt?: number;
  /** The journal of an execution that may have had an effect, but has no result. The next one is another try of it. */
  journal?: StoredJournal;
  /** When that execution began, or its undo. Without a `journal` that it can read, a program asks an operator about each write. */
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

/** Returns the result of an earlier execution. Without one, the step takes over its keys and its journal. */
export async function load(step: Step): Promise<[unknown] | undefined> {
  const stored = ((await call(scheduler("address", "results"), { id: step.id })) as { value: Stored } | null)?.value;
  if (stored?.isLost) misuse("E0303", `step "${step.name}" has completed before, but its result could not be stored; return plain data`);
  if (stored?.completedAt !== undefined && Date.now() - stored.completedAt < (step.options.retention ?? Infinity)) {
    misuse("E0303", `step "${step.name}" has completed before with this key, but its result has expired; if it may run again, give it a \`retention\` of "90d"`);
  }
  step.generation = stored?.generation ?? 0;
  step.doubtSince = stored?.startedAt;
  step.journal = undefined;
  step.storedJournal = stored?.journal;
  convertLog(step, stored);
  if (stored?.omissions) guardOmissions(stored.result![0], stored.omissions);
  return stored?.result;
}

function addResult(value: Stored, result: unknown): void {
  value.result = scheduler("copy", result);
  const converted = value.result ? undefined : withoutClasses(result);
  if (converted) value.result = [converted.data];
  if (converted?.omissions.length) value.omissions = converted.omissions;
  value.isLost = !value.result;
}

function addProgress(value: Stored, step: Step, startedAt: number): void {
  const isComplete = !(step.hasLongLog && step.state === "running");
  const progress = scheduler("copy", progressOf(step, isComplete))?.[0];
  const kept = textOf(progress?.storedJournal).length > LOG_LENGTH_MAX ? undefined : progress;
  if (kept?.storedJournal) value.journal = kept.storedJournal;
  value.startedAt = kept ? kept.doubtSince : (step.doubtSince ?? startedAt);
}

/** Stores the state of a step if it has a key, or may become part of a dead letter. */
export function save(step: Step): void {
  convertLog(step);
  const { progress } = step.caller.frame;
  if (progress) recordStep(progress, step);
  if (step.options.key === undefined) return;
  const value: Stored = { generation: step.generation };
  const { journal } = step;
  if (step.isUndoing) {
    // If the instance is killed now, only an operator can tell whether the result still holds.
    Object.assign(value, { generation: step.generation + 1, startedAt: Date.now() });
  } else if (step.state === "completed" && !step.hasNoEffect) {
    addResult(value, step.value);
  } else if (journal && step.state !== "completed" && (mayHaveActed(step) || journal.steps)) {
    addProgress(value, step, journal.startedAt);
  }
  const isEmpty = !value.result && !value.isLost && value.startedAt === undefined && value.generation === 0;
  const { retention } = step.options;
  send(scheduler("address", "results"), { id: step.id, value, keep: isEmpty ? undefined : (retention ?? RETENTION), remembers: retention === undefined });
}

function entriesOf({ journal }: Step): number {
  let count = journal?.requests.length ?? 0;
  journal?.steps?.forEach(inner => (count += 1 + entriesOf(inner)));
  return count;
}

/** Stores the journals of the keyed steps around a write that has just been sent. */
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
