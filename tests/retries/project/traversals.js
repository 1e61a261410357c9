// The orders in which a program works through its payments, and the queues that they may share.

import { sleep } from "troupe";

/**
 * Each returns a function that visits all items. The variables outside that function survive a rerun of its step.
 * @type {Record<string, <T>(items: number[], visit: (item: number) => Promise<T>) => () => Promise<T[]>>}
 */
export const ORDERS = {
  sequential: (items, visit) => () => drain([...items], visit, []),
  parallel: (items, visit) => () => Promise.all(items.map(visit)),
  staggered: (items, visit) => () => Promise.all(items.map(item => sleep(item * 700).then(() => visit(item)))),
  limited: (items, visit) => async () => {
    const pending = [...items];
    const results = [];
    await Promise.all([drain(pending, visit, results), drain(pending, visit, results)]);
    return results;
  },
  skipping(items, visit) {
    const results = [];
    return async () => {
      for (const [at, item] of items.entries()) results[at] ??= await visit(item);
      return results;
    };
  },
  draining(items, visit) {
    const pending = [...items];
    const results = [];
    return () => drain(pending, visit, results);
  },
};

/** @type {<T>(pending: number[], visit: (item: number) => Promise<T>, results: T[]) => Promise<T[]>} */
async function drain(pending, visit, results) {
  while (pending.length > 0) results.push(await visit(pending.shift()));
  return results;
}

/** @type {Record<string, () => <T>(task: () => Promise<T>) => Promise<T>>} Each returns a function that enqueues a task. */
export const QUEUES = {
  none: () => task => task(),
  chain() {
    let last = Promise.resolve();
    return task => {
      const result = last.then(task);
      last = result.catch(() => {});
      return result;
    };
  },
  // The end of one task starts the next, which therefore runs in the async context of another caller.
  callbacks() {
    const waiting = [];
    const startNext = () => {
      waiting.shift();
      waiting[0]?.();
    };
    return task => new Promise((resolve, reject) => {
      waiting.push(() => task().then(resolve, reject).finally(startNext));
      if (waiting.length === 1) waiting[0]();
    });
  },
  // The same with two tasks at a time, whose results pass through the variables of an async function.
  async() {
    const waiting = [];
    let free = 2;
    const work = async () => {
      const { task, resolve, reject } = waiting.shift();
      free--;
      try {
        resolve(await task());
      } catch (error) {
        reject(error);
      } finally {
        free++;
        if (waiting.length > 0) void work();
      }
    };
    return task => new Promise((resolve, reject) => {
      waiting.push({ task, resolve, reject });
      if (free > 0) void work();
    });
  },
  // It frees its slot after a `catch` block instead of in `finally`.
  limiter() {
    const waiting = [];
    const work = async () => {
      const { task, resolve, reject } = waiting[0];
      try {
        resolve(await task());
      } catch (error) {
        reject(error);
      }
      waiting.shift();
      if (waiting.length > 0) void work();
    };
    return task => new Promise((resolve, reject) => {
      if (waiting.push({ task, resolve, reject }) === 1) void work();
    });
  },
};
