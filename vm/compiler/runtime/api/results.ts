// The stored results of keyed steps. The shard keeps them, so they take no room in the instance and outlive its runs.

import { misuse } from "./errors.ts";
import type { Saga, Step } from "./records.ts";
import { scheduler } from "./tasks.ts";

const RETENTION = 90 * 86_400_000;

const { call, send } = runtime.api;

interface Stored {
  generation: number;
  result?: [unknown];
  /** Whether the step has completed with a result that could not be stored. */
  isLost?: boolean;
  /** When an execution began that may have had an effect, but has no result. */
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

/** Returns the result of an earlier execution. Without one, the step takes over what is known of its keys. */
export async function load(step: Step): Promise<[unknown] | undefined> {
  const stored = ((await call(scheduler("address", "results"), { id: step.id })) as { value: Stored } | null)?.value;
  if (stored?.isLost) misuse("E0303", `step "${step.name}" has completed before, but its result could not be stored; return plain data`);
  step.generation = stored?.generation ?? 0;
  step.doubtSince = stored?.startedAt;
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

/** Stores the state of a step if it has a key. `isInDoubt` is true while it may act without having a result. */
export function save(step: Step, isInDoubt: boolean): void {
  if (step.options.key === undefined) return;
  const value: Stored = { generation: step.generation };
  if (step.state === "completed" && !step.hasNoEffect) {
    value.result = storable(step.value);
    value.isLost = !value.result;
  } else if (isInDoubt) {
    value.startedAt = step.doubtSince ?? step.log?.startedAt ?? Date.now();
  }
  const isEmpty = !value.result && !value.isLost && !isInDoubt && value.generation === 0;
  send(scheduler("address", "results"), { id: step.id, value, keep: isEmpty ? undefined : (step.options.retention ?? RETENTION) });
}
