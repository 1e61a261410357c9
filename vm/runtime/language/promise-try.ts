// `Promise.try`.
// @triggers Promise.try

import { defineMethods } from "./define.ts";

const { withResolvers } = Promise;

defineMethods(Promise, {
  try(this: PromiseConstructor, callback: (...args: unknown[]) => unknown, ...args: unknown[]): Promise<unknown> {
    const { promise, resolve, reject } = withResolvers.call(this);
    try {
      resolve(callback(...args));
    } catch (error) {
      reject(error);
    }
    return promise;
  },
});
