// Sagas, and the undos of steps. The scheduler holds the undos, so that it can report those that never run.

import { isBug, isCancellation, kindOf, messageOf, suspendForEarlierBug, suspendTurn } from "./errors.ts";
import { suspend } from "./operator.ts";
import { requireFunction } from "./options.ts";
import type { Saga, Step, Task } from "./records.ts";
import { releaseClaims, saveWithOuter } from "./results.ts";
import { execute, hasFailedRequest, mayHaveActed } from "./retries/index.ts";
import { currentTask, scheduler } from "./tasks.ts";

/** Lets the code after a bug never run, because the turn is undone. */
export function never(): Promise<never> {
  return new Promise(() => {});
}

/** Runs a step to its end although it has a bug, which the operator must then fix. Only a refusal is thrown. */
async function persist(step: Step): Promise<unknown> {
  for (;;) {
    try {
      return await (step.promise = execute(step));
    } catch (error) {
      const kind = kindOf(error, step.caller.frame);
      if (kind === "refusal" || isCancellation(error)) throw error;
      if (kind === "bug" && scheduler("suspendTurn", error)) return never();
      const decision = await suspend(step, "E0361", `has failed: ${messageOf(error)}`);
      if (decision?.action === "fail") throw error;
    }
  }
}

/** Returns a completed step, and the completed ones around it, whose results rest on that one. */
function withDependents(step: Step | undefined): Step[] {
  return step?.state === "completed" ? [step, ...withDependents(step.caller.step)] : [];
}

/** Forgets a result and renews the keys. */
function forget(step: Step): void {
  step.state = "new";
  step.value = step.fallback = step.saga = undefined;
  step.generation++;
}

async function undo(step: Step): Promise<void> {
  if (step.state === "interrupted" && mayHaveActed(step)) {
    try {
      await persist(step);
    } catch (error) {
      if ((step.state as Step["state"]) !== "refused") throw error;
    }
  }
  if (step.state !== "completed" || step.hasNoEffect) return;
  const { name, value, caller } = step;
  const { undo, retry, timeout, idempotent, keyLifetime } = step.options;
  const undone = withDependents(step);
  undone.forEach(it => (it.isUndoing = true));
  saveWithOuter(step);
  try {
    await persist({
      name,
      id: `${step.id}\0${step.generation}\0undo`,
      generation: 0,
      body: () => undo!(value),
      source: undo,
      options: { retry, timeout, idempotent, keyLifetime },
      caller: { frame: caller.frame, names: caller.names },
      state: "new",
      isUndo: true,
    });
    undone.forEach(forget);
  } finally {
    undone.forEach(it => (it.isUndoing = false));
    saveWithOuter(step);
  }
}

export function addUndo(step: Step, saga: Saga): void {
  if (step.saga === saga) return;
  step.saga = saga;
  saga.hasUndos = true;
  runtime.addUndo(saga.scope, () => undo(step));
}

async function runUndos(scope: Scope): Promise<void> {
  // Steps that are still running, such as the rest of a `Promise.all`, must not overtake their undos.
  await runtime.cancelScope(scope);
  for (let next = runtime.nextUndo(scope); next !== undefined; next = runtime.nextUndo(scope)) {
    try {
      await next();
    } catch (error) {
      runtime.failUndo(scope, error);
    }
  }
}

export async function saga<Result>(body: () => Result | Promise<Result>): Promise<Result> {
  requireFunction(body, "saga", "saga(async () => …)");
  const caller = currentTask();
  const own: Saga = { scope: runtime.beginSaga(), hasUndos: false, hasEnded: false };
  if (caller.saga?.hasEnded === false) own.outermost = caller.saga.outermost ?? caller.saga;
  scheduler("setTask", own.scope, { ...caller, saga: own } satisfies Task);
  try {
    const result = await runtime.runIn(own.scope, body);
    if (caller.saga && !caller.saga.hasEnded) {
      scheduler("mergeSaga", own.scope, caller.saga.scope);
      caller.saga.hasUndos ||= own.hasUndos;
    }
    return result;
  } catch (error) {
    const isFailedRequest = kindOf(error) === undefined && hasFailedRequest(caller);
    if (own.hasUndos && !isFailedRequest && isBug(error, caller.frame) && suspendTurn(error)) return never();
    if (own.hasUndos && scheduler("suspendIfUncaught", error)) return never();
    if (own.hasUndos && suspendForEarlierBug(error)) return never();
    await runtime.runIn(runtime.beginUndos(own.scope), () => runUndos(own.scope));
    throw error;
  } finally {
    own.hasEnded = true;
    releaseClaims(own);
    runtime.endSaga(own.scope);
  }
}
