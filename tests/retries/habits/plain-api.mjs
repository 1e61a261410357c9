// What the functions of "troupe" mean in Node.js, on a machine that never crashes and a network that never fails.

import { AsyncLocalStorage } from "node:async_hooks";

/** @type {AsyncLocalStorage<{ steps: Promise<unknown>[], emitted: unknown[], undos?: (() => unknown)[] }>} */
const context = new AsyncLocalStorage();

/** @type {<T>(body: T) => T} */
export const workflow = body => body;

/** @type {(Child: new () => { run(): unknown }) => unknown} */
export const spawn = Child => new Child().run();

/** @type {() => Promise<never>} Without faults, a generated program sleeps only in a race that an immediate answer wins. */
export const sleep = () => new Promise(() => {});

/** @param {unknown} value */
export function emit(value) {
  context.getStore().emitted.push(value);
}

/** @type {<T>(name: string, body: () => Promise<T>, options?: { undo?: (result: T) => unknown }) => Promise<T>} */
export async function step(_name, body, { undo } = {}) {
  const { steps, undos } = context.getStore();
  const work = body();
  steps.push(work);
  const result = await work;
  if (undo) undos.push(() => undo(result));
  return result;
}

/** @type {<T>(body: () => Promise<T>) => Promise<T>} */
export async function saga(body) {
  const undos = [];
  try {
    return await context.run({ ...context.getStore(), undos }, body);
  } catch (error) {
    for (const undo of undos.reverse()) await undo();
    throw error;
  }
}

/** @type {(Main: new () => { run(): Promise<unknown> }) => Promise<Omit<import("./verdicts.mjs").Outcome, "ledger">>} */
export async function runToEnd(Main) {
  const instance = new Main();
  const work = { steps: [], emitted: [] };
  const ending = await context.run(work, () => instance.run()).then(
    result => ({ status: "completed", result }),
    error => ({ status: "failed", error: error.message }),
  );
  // A process exits only after the requests that nothing awaits.
  await Promise.all(work.steps);
  return { ...ending, fields: { ...instance }, emitted: work.emitted };
}
