// Sagas, and the undos of steps. The scheduler holds the undos, so that it can report those that never run.

import { isGuess, needsFix, stop, stopAtAnswer } from "./answers.ts";
import { advise, dismiss, isCancellation, kindOf, messageOf, suspendForEarlierBug, suspendTurn } from "./errors.ts";
import { suspend } from "./operator.ts";
import { requireFunction } from "./options.ts";
import type { Saga, Step, Task } from "./records.ts";
import { releaseClaims, saveWithOuter } from "./results.ts";
import { endsOtherSagas, execute, forgetWrites, hasEffects, hasFailedRequest, mayHaveActed } from "./retries/index.ts";
import { currentTask, isInThisTurn, scheduler } from "./tasks.ts";

/** Lets the code after a bug never run, because the turn is undone. */
export function never(): Promise<never> {
  return new Promise(() => {});
}

/** Runs a step to its end although it has a bug, which the operator must then fix. Only a refusal is thrown. */
async function persist(step: Step): Promise<unknown> {
  step.mustFinish = true;
  for (;;) {
    try {
      return await (step.promise = execute(step));
    } catch (error) {
      const kind = kindOf(error, step.caller.frame);
      if (kind === "refusal" || isCancellation(error)) throw error;
      if (kind === "bug" && stop(error, step.caller)) return never();
      const decision = await suspend(step, "E0361", `has failed: ${messageOf(error)}`);
      if (decision?.action === "fail") throw error;
    }
  }
}

async function awaitWork(step: Step, work: Promise<unknown>): Promise<unknown> {
  try {
    return await work;
  } catch (error) {
    if (step.state !== "running") throw error;
    // A write that this turn has begun can still be withdrawn.
    const isNew = step.journal!.tries === 1 && isInThisTurn(step.journal!.startedAt) && !step.journal!.requests.some(it => it.answeredAt);
    if (isNew || !mayHaveActed(step)) runtime.cancelScope(step.scope!).catch(dismiss);
    else step.mustFinish = true;
    step.work = work;
    throw error;
  }
}

/** Once a step with an undo has written, a cancellation lets its function finish, because the undo needs the result. */
export function executeWhole(step: Step): Promise<unknown> {
  const work = runtime.runIn((step.whole = scheduler("beginTask", undefined, "plain")), () => execute(step));
  return awaitWork(step, work);
}

/** Returns a completed step, and the completed ones around it, whose results rest on that one. */
function withDependents(step: Step | undefined): Step[] {
  return step?.state === "completed" ? [step, ...withDependents(step.caller.step)] : [];
}

/** Forgets a result and renews the keys. */
function forget(step: Step): void {
  step.state = "new";
  step.value = step.fallback = step.saga = step.mustFinish = undefined;
  forgetWrites(step);
  step.generation++;
}

async function undo(step: Step): Promise<void> {
  if (step.work) await step.work.catch(dismiss);
  step.work = undefined;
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
  saga.steps?.push(step);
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

/** Stored runs wait in `saga`, and a migration compares its variables and their initial values. So the newer ones are here. */
function startBody<Result>(own: Saga, { saga: outer, frame }: Task, body: () => Result): () => Result {
  own.steps = [];
  own.outer = outer;
  (frame.sagas ??= new Set()).add(own);
  return () => (own.work = body());
}

function merge(own: Saga, outer: Saga): void {
  scheduler("mergeSaga", own.scope, outer.scope);
  outer.hasUndos ||= own.hasUndos;
  if (own.steps) own.steps.forEach(step => outer.steps?.push(step));
  else outer.steps = undefined;
}

/** Suspends the run instead of undoing a saga for an answer that may only mean an expired key. */
function stopForGuess(error: unknown, caller: Task): boolean {
  if (stopAtAnswer(error, caller)) return true;
  advise(error, "the run has continued past this request, so a resume cannot repeat it: deploy code that throws a `FinalError`, or cancel the run to undo it");
  return suspendTurn(error);
}

export async function saga<Result>(body: () => Result | Promise<Result>): Promise<Result> {
  requireFunction(body, "saga", "saga(async () => …)");
  const caller = currentTask();
  const own: Saga = { scope: runtime.beginSaga(), hasUndos: false, hasEnded: false };
  body = startBody(own, caller, body);
  if (caller.saga?.hasEnded === false) own.outermost = caller.saga.outermost ?? caller.saga;
  scheduler("setTask", own.scope, { ...caller, saga: own } satisfies Task);
  try {
    const result = await runtime.runIn(own.scope, body);
    if (caller.saga && !caller.saga.hasEnded) merge(own, caller.saga);
    return result;
  } catch (error) {
    const isFailedRequest = kindOf(error) === undefined && hasFailedRequest(caller);
    if (own.hasUndos && !isFailedRequest && needsFix(error, caller) && stop(error, caller)) return never();
    if (isGuess(error, caller) && (hasEffects(own) || endsOtherSagas(caller)) && stopForGuess(error, caller)) return never();
    if (own.hasUndos && scheduler("suspendIfUncaught", error)) return never();
    if (own.hasUndos && suspendForEarlierBug(error)) return never();
    await runtime.runIn(runtime.beginUndos(own.scope), () => runUndos(own.scope));
    throw error;
  } finally {
    own.hasEnded = true;
    caller.frame.sagas?.delete(own);
    releaseClaims(own);
    runtime.endSaga(own.scope);
  }
}
