// `step` and `forEach`: gives each execution of a step its identity, and returns the results of those that have run.

import { copyOf } from "./contents.ts";
import { unfinished } from "./ends.ts";
import { dismiss, kindOf, mark, misuse } from "./errors.ts";
import { identify } from "./names.ts";
import { readOptions, readStepOptions, requireFunction, requireOption } from "./options.ts";
import { noteCopy } from "./progress/changes.ts";
import { askAboutDoubles, watchChanges } from "./progress/doubles.ts";
import { noteError, progressOf } from "./progress/record.ts";
import { reach } from "./progress/retries.ts";
import { beginStep, restoreStep } from "./progress/steps.ts";
import type { Names, Step, Task } from "./records.ts";
import { claim, exclusively, load } from "./results.ts";
import { execute, innerStep } from "./retries/index.ts";
import { addUndo, executeWhole } from "./sagas.ts";
import { countUse, currentTask, scheduler } from "./tasks.ts";

const NAME_LENGTH_MAX = 200;

/** Returns the record that an earlier try of the enclosing step has left, or a new one. */
function recordOf(caller: Task, fresh: Step): Step {
  if (!caller.step?.journal) return fresh;
  const known = innerStep(caller, fresh);
  return Object.assign(known, { body: fresh.body, options: fresh.options, caller });
}

async function withFallback(step: Step, promise: Promise<unknown>): Promise<unknown> {
  try {
    return await promise;
  } catch (error) {
    if (kindOf(error, step.caller.frame) !== "transient") throw error;
    dismiss(error);
    if (step.caller.frame.progress) noteError(error, step.id);
    // A step that gives up and throws has decided to fail.
    if (!step.options.otherwise) throw mark(error, "refusal", step.caller.frame);
    step.fallback = [await step.options.otherwise!(mark(error, "refusal", step.caller.frame))];
    return step.fallback[0];
  }
}

function perform(step: Step): Promise<unknown> {
  const { caller, options } = step;
  if (options.undo) addUndo(step, caller.saga!);
  if (step.state !== "new") {
    if (step.fallback) return Promise.resolve(step.fallback[0]);
    if (step.state === "completed") return Promise.resolve(copyResult(step, step.value));
    if (step.state === "refused") return Promise.reject(step.value);
  }
  if (caller.frame.progress) beginStep(caller.frame.progress, step);
  const work = options.undo && !caller.step ? executeWhole(step) : execute(step);
  const promise = options.otherwise || options.retry?.isLimited ? withFallback(step, work) : work;
  // The script may change a result that an enclosing step or an undo needs later.
  return caller.step || options.undo ? handOut(promise, step) : promise;
}

/** An object that is older than the step has other owners, such as a field, which must see the script's changes. */
function copyResult(step: Step, value: unknown): unknown {
  return scheduler("isOlder", value, step) ? value : copyOf(value);
}

/** The script gets the original, because the function may also have stored it. */
async function handOut(promise: Promise<unknown>, step: Step): Promise<unknown> {
  const value = await promise;
  if (step.value === value) step.value = copyResult(step, value);
  if (step.fallback) step.fallback = [copyResult(step, value)];
  return value;
}

async function performKeyed(caller: Task, fresh: Step): Promise<unknown> {
  const step = recordOf(caller, fresh);
  if (step.state === "new") {
    const result = await load(step);
    if (result) return result[0];
  }
  step.promise = fresh.promise;
  return await perform(step);
}

async function performOnce(caller: Task, fresh: Step): Promise<unknown> {
  // It has begun although it must first load its record.
  unfinished?.add(fresh);
  try {
    // An inner step may have an undo even if this one has none.
    if (caller.saga?.hasEnded === false) await claim(fresh.id, caller.saga.outermost ?? caller.saga);
    return await exclusively(fresh.id, () => performKeyed(caller, fresh));
  } finally {
    unfinished?.delete(fresh);
  }
}

/** Performs a step in the retry of a dead letter. */
async function performAgain(step: Step): Promise<unknown> {
  const progress = step.caller.frame.progress!;
  await restoreStep(progress, step);
  const hasChangedFields = step.state === "completed" && progress.record.entries.get(step.id)?.hasChangedFields;
  const value = await perform(step);
  if (step.wasCompleted) watchChanges(progress.retry!);
  if (hasChangedFields) noteCopy(progress, value);
  return step.hasFirstResult ? copyOf(step.value) : value;
}

export function step(name: string, body: () => unknown, given?: object): Promise<unknown> {
  if (typeof name !== "string" || name === "" || name.length > NAME_LENGTH_MAX) {
    misuse("E0206", `\`step\` expects a name of 1 to ${NAME_LENGTH_MAX} characters, as in \`step("charge", () => …)\``);
  }
  requireFunction(body, "step", 'step("charge", () => bank.charge(id))');
  const caller = currentTask();
  const options = readStepOptions(given);
  if (options.undo && caller.saga?.hasEnded !== false) {
    misuse("E0204", `step "${name}" has an \`undo\`, but no saga would run it; wrap the steps in \`saga(async () => …)\``);
  }
  // A message that is delivered again after its undos must perform those steps again.
  const generation = options.undo ? caller.frame.generation : 0;
  const fresh: Step = { name, id: "", generation, body, options, caller, state: "new" };
  identify(fresh);
  const progress = progressOf(caller.frame);
  if (progress?.retry && options.key !== undefined) {
    reach(progress, fresh.id);
    if (progress.retry.doubles) return (fresh.promise = askAboutDoubles(progress.retry, fresh).then(() => performOnce(caller, fresh)));
  }
  if (options.key !== undefined) return (fresh.promise = performOnce(caller, fresh));
  const own = caller.step ? recordOf(caller, fresh) : fresh;
  return (own.promise = progress?.retry && own === fresh ? performAgain(own) : perform(own));
}

/** Gives each item its own step names, and so keys that do not depend on timing. */
export function forEach(items: Iterable<unknown>, body: (item: unknown, index: number) => unknown, given?: object): Promise<unknown[]> {
  requireFunction(body, "forEach", "forEach(items, async item => …)");
  const { concurrency = 1 } = readOptions("forEach", given, ["concurrency"]);
  requireOption(Number.isInteger(concurrency), "concurrency", "an integer");
  const caller = currentTask();
  const id = `${caller.names.id}\0\0${countUse(caller.names, "")}`;
  const batch = true;
  const runItem = (item: unknown, index: number): unknown => {
    const names: Names = { id: `${id}\0${index}`, batch };
    return runtime.runIn(scheduler("beginTask", { ...caller, names }, "plain"), () => (names.work = body(item, index)));
  };
  // The first items all start in one job, which must fit into a turn. Once it is long, the others get jobs of their own.
  let hasThrown = false;
  let postponed = 0;
  const runLater = (item: unknown, index: number): unknown => {
    postponed--;
    // `forEach` starts no item after one that has thrown.
    if (hasThrown) return undefined;
    try {
      return runItem(item, index);
    } catch (error) {
      hasThrown = true;
      throw error;
    }
  };
  const startItem = (item: unknown, index: number): unknown => {
    const isJobLong = scheduler("isJobLong");
    // Items start in their order, so none overtakes a postponed one.
    if (!isJobLong && postponed === 0 && !hasThrown) return runItem(item, index);
    postponed++;
    return Promise.resolve().then(() => runLater(item, index));
  };
  return (runtime.forEach as (...all: unknown[]) => Promise<unknown[]>)(items, startItem, { concurrency });
}
