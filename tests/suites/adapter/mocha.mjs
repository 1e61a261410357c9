// The globals of Mocha, which Jest, Jasmine and Vitest share.

import { format } from "node:util";
import { addGroup, addHook, addTest, skip } from "./runner.mjs";

const context = { timeout() {}, slow() {}, skip };
const ignore = () => {};

/** A function with a parameter reports its end through that callback. */
function adapt(body) {
  if (body.length === 0) return () => body.call(context);
  return () => new Promise((resolve, reject) => body.call(context, error => (error ? reject(error) : resolve())));
}

function withVariants(add) {
  const each = rows => (title, body) => {
    for (const row of rows) {
      const values = Array.isArray(row) ? row : [row];
      add(format(title, ...values.slice(0, title.split("%").length - 1)), () => body(...values));
    }
  };
  return Object.assign(add, { each, only: add, skip: ignore, todo: ignore });
}

export const describe = withVariants((title, body) => addGroup(title, () => body.call(context)));
export const test = withVariants((title, body) => body && addTest(title, adapt(body)));
export const it = test;
export const beforeAll = hook => addHook("beforeAll", adapt(hook));
export const afterAll = hook => addHook("afterAll", adapt(hook));
export const beforeEach = hook => addHook("beforeEach", adapt(hook));
export const afterEach = hook => addHook("afterEach", adapt(hook));

Object.assign(globalThis, { describe, test, it, beforeAll, afterAll, beforeEach, afterEach });
Object.assign(globalThis, { before: beforeAll, after: afterAll, xit: ignore, xdescribe: ignore });
