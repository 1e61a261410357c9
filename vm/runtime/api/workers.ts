// `workflow` and `actor`, and the functions through which the scheduler enters their code.

import { isDisputed, isGuess, needsFix, stop } from "./answers.ts";
import { beginRun, failRun, finishRun, noteFailedMethod } from "./ends.ts";
import { isBug, isCalledBug, isCancellation, misuse } from "./errors.ts";
import { takeFormerMethods } from "./formerly.ts";
import { readOptions, requireFunction, requireOption } from "./options.ts";
import type { Options } from "./options.ts";
import { noteFieldsAtFailure } from "./progress/changes.ts";
import { noteChangesAtFailure } from "./progress/doubles.ts";
import "./progress/draws.ts";
import { noteFailure, progressOf } from "./progress/record.ts";
import { beginRetry, endRetry } from "./progress/retries.ts";
import type { Task } from "./records.ts";
import { hasOpenEffects } from "./retries/index.ts";
import { readRevert } from "./reverts.ts";
import type { Revert } from "./reverts.ts";
import { never } from "./sagas.ts";
import { accept, isTick, open, watchCall } from "./schedules.ts";
import type { Tick } from "./schedules.ts";
import { currentTask, existingTask, isChild, scheduler } from "./tasks.ts";
import { isSchema, validate } from "./validation.ts";
import type { Schema } from "./validation.ts";

const COMMON = ["labels", "query", "retention", "budget", "formerNames", "version"];
const OF_CLASSES = ["methods", "migrate", "revert", "transient", "formerly"];
const OF_WORKFLOWS = ["input", "limit", "schedule", "missed", "overlap"];
const OF_ACTORS = ["concurrent", "key", "subscribe"];

/** The property of a worker's function or class that holds its definition. */
const DEFINITION = Symbol("definition");

interface Definition {
  isWorkflow: boolean;
  revert?: Revert;
  /** The schemas of each method's arguments. The input of a workflow is under `run`. */
  schemas: Record<string, (Schema | undefined)[] | undefined>;
}

type Body = ((...all: unknown[]) => unknown) & { [DEFINITION]: Definition };
type Instance = Record<string, (...all: unknown[]) => unknown> & { constructor: Body };

function isClass(body: unknown): boolean {
  return Object.getOwnPropertyDescriptor(body, "prototype")?.writable === false;
}

function readSchemas(body: Body, { input, methods = {} }: Options): Definition["schemas"] {
  const schemas: Definition["schemas"] = Object.create(null);
  requireOption(input === undefined || isSchema(input), "input", "a Standard Schema, such as one of Zod or Valibot");
  if (input) schemas.run = [input as Schema];
  for (const [name, given] of Object.entries(methods as Options)) {
    const all = Array.isArray(given) ? given : [given];
    requireOption(typeof body.prototype[name] === "function", "methods", `an object of methods, but the class has no \`${name}\``);
    requireOption(all.every(one => one === undefined || isSchema(one)), `methods.${name}`, "a Standard Schema, or an array with one for each argument");
    schemas[name] = all;
  }
  return schemas;
}

function readFields({ transient = [], formerly = {} }: Options): string | undefined {
  const isNames = (all: unknown): boolean => Array.isArray(all) && all.every(name => typeof name === "string");
  requireOption(isNames(transient), "transient", "an array of field names");
  requireOption(typeof formerly === "object" && isNames(Object.values(formerly ?? [0])), "formerly", 'an object such as `{ "#paid": "paid" }`');
  const renamed = Object.entries(formerly as Options).map(([name, old]) => [old, name]);
  return renamed.length + (transient as string[]).length > 0 ? JSON.stringify({ transient, renamed }) : undefined;
}

function define(body: Body, options: Options, isWorkflow: boolean): unknown {
  if (Object.hasOwn(body, DEFINITION)) misuse("E0206", "a function or class can be only one worker; wrap or extend it for another");
  Object.defineProperty(body, DEFINITION, { value: { isWorkflow, schemas: readSchemas(body, options) } });
  if (options.revert !== undefined) body[DEFINITION].revert = readRevert(options);
  const own = ["input", "revert", "methods", "transient", "formerly"];
  const rest = Object.fromEntries(Object.entries(options).filter(([name]) => !own.includes(name)));
  return scheduler("defineWorker", body, { ...rest, fields: readFields(takeFormerMethods(body, options)), daemon: isWorkflow ? false : undefined });
}

export function workflow(body: Body, options?: object): unknown {
  requireFunction(body, "workflow", "workflow(async input => …)");
  if (isClass(body) && typeof body.prototype.run !== "function") misuse("E0206", "the class of a workflow needs a method `run(input)`");
  return define(body, readOptions("workflow", options, [...OF_WORKFLOWS, ...COMMON, ...(isClass(body) ? OF_CLASSES : [])]), true);
}

export function actor(body: Body, options?: object): unknown {
  if (typeof body !== "function" || !isClass(body)) misuse("E0206", "`actor` expects a class, as in `actor(class { … })`");
  return define(body, readOptions("actor", options, [...OF_ACTORS, ...COMMON, ...OF_CLASSES]), false);
}

function invoke(method: Body, receiver: unknown, args: unknown[], schemas: (Schema | undefined)[] | undefined, isRun: boolean): unknown {
  const checked = schemas ? validate(schemas, args, at => (isRun ? "input" : `args[${at}]`)) : args;
  return checked instanceof Promise ? checked.then(all => method.apply(receiver, all)) : method.apply(receiver, checked);
}

/** Returns whether an error must not reach a caller, or the end of the run, because it rests on a guess about an answer. */
function isUndecided(error: unknown, task: Task | undefined, hasCaller: boolean): boolean {
  return (isGuess(error, task) && (scheduler("callerHasUndos") || (task !== undefined && hasOpenEffects(task.frame)))) || (!hasCaller && isDisputed(error, task));
}

async function runWorkflow(method: Body, receiver: unknown, input: unknown, { schemas }: Definition): Promise<unknown> {
  beginRun();
  try {
    // Stored runs wait here, and have no register for a function that is loaded before the wait.
    const result = await invoke(method, receiver, [input], schemas.run, true);
    return finishRun(result);
  } catch (error) {
    const task = existingTask();
    if ((needsFix(error, task) || isUndecided(error, task, isChild())) && stop(error, task)) return never();
    if (!isCancellation(error)) return failRun(error);
    throw error;
  }
}

/** A bug after a request suspends a handler, because its caller could not tell what has been done. */
function suspendAfterRequest(error: unknown): Promise<never> {
  const task = existingTask();
  if (!task) return failMethod(error);
  const { frame } = task;
  // A method that has only passed a call on has nothing half done, and must not let one bad argument stop its actor.
  const hasPassedOn = frame.writes === 1 && isCalledBug(error);
  // A resume would not send a refused write again.
  const isAllRefused = frame.refusedWrites !== undefined && frame.refusedWrites === frame.writes && !frame.isRejected;
  const isHalfDone = frame.hasRequests && !hasPassedOn && !isAllRefused;
  if (((isHalfDone && needsFix(error, task)) || isUndecided(error, task, !frame.progress)) && stop(error, task)) return never();
  return failMethod(error);
}

function failMethod(error: unknown): never {
  const { frame } = currentTask();
  const progress = progressOf(frame);
  scheduler("failMethod", error, isBug(error, frame));
  if (progress) {
    noteFailedMethod(error);
    noteFailure(progress, error);
    noteChangesAtFailure(progress);
    noteFieldsAtFailure(progress);
  }
  throw error;
}

/** The results of the methods of a workflow that have not finished. */
const unfinished = new Set<Promise<unknown>>();

function track(result: Promise<unknown>): Promise<unknown> {
  unfinished.add(result);
  return result.finally(() => unfinished.delete(result));
}

export function allMethodsFinished(): boolean {
  return unfinished.size === 0;
}

runtime.run = function run(body: Body, input: unknown): unknown {
  return runtime.runIn(runtime.newScope(), () => runWorkflow(body, undefined, input, body[DEFINITION]));
};

runtime.handle = function handle(instance: Instance, name: string, tick: Tick | undefined, ...args: unknown[]): unknown {
  const definition = instance.constructor[DEFINITION];
  if (definition.isWorkflow && name === "run") return runWorkflow(instance.run as Body, instance, args[0], definition);
  const isDue = isTick(tick);
  if (isDue && !accept(tick)) return undefined;
  let result: unknown;
  try {
    result = invoke(instance[name] as Body, instance, args, isDue ? undefined : definition.schemas[name], false);
  } catch (error) {
    failMethod(error);
  }
  if (isDue) watchCall(tick, result);
  // An async wrapper would be younger than the handler, so a cancellation would end it before the handler's undos.
  if (!(result instanceof Promise)) return result;
  const task = existingTask();
  if (task) task.frame.work = result;
  const guarded = result.catch(suspendAfterRequest);
  return definition.isWorkflow ? track(guarded) : guarded;
};

/** Like `handle`, for a message that has the record of an earlier execution. */
runtime.handleAgain = function handleAgain(instance: Instance, name: string, ...rest: unknown[]): unknown {
  const progress = progressOf(currentTask().frame)!;
  beginRetry(progress, name);
  const result = (runtime.handle as Body)(instance, name, ...rest);
  return Promise.resolve(result).then(() => endRetry(progress));
};

runtime.restarted = open;
