// Vitest's own matchers and spies, which also serve the suites for Jest and Jasmine.

import * as matchers from "@vitest/expect";
import { format } from "@vitest/pretty-format";
import { fn, mocks, spyOn } from "@vitest/spy";
import * as chai from "chai";
import { observe } from "./runner.mjs";

export { assert } from "chai";
export { expectTypeOf } from "expect-type";
export * from "./mocha.mjs";

chai.use(matchers.JestExtend);
chai.use(matchers.JestChaiExpect);
chai.use(matchers.JestAsymmetricMatchers);

export const expect = (value, message) => chai.expect(value, message);
Object.assign(expect, chai.expect, globalThis[matchers.ASYMMETRIC_MATCHERS_OBJECT]);
globalThis[matchers.GLOBAL_EXPECT] = expect;
matchers.setState({ assertionCalls: 0 }, expect);
expect.extend = added => chai.expect.extend(expect, added);

// The value in Node.js takes the place of the stored snapshot.
function matchSnapshot() {
  observe(format(chai.util.flag(this, "object")));
}

function matchErrorSnapshot() {
  const subject = chai.util.flag(this, "object");
  if (chai.util.flag(this, "promise")) return observe(format(subject));
  try {
    subject();
  } catch (error) {
    return observe(format(error));
  }
  throw new Error("the function did not throw");
}

for (const kind of ["Snapshot", "InlineSnapshot"]) {
  chai.Assertion.addMethod(`toMatch${kind}`, matchSnapshot);
  chai.Assertion.addMethod(`toThrowErrorMatching${kind}`, matchErrorSnapshot);
}

export const vi = {
  fn,
  genMockFunction: fn,
  spyOn,
  setConfig() {},
  clearAllMocks: () => mocks.forEach(mock => mock.mockClear()),
  restoreAllMocks: () => mocks.forEach(mock => mock.mockRestore()),
};
export { vi as vitest };
export const assertType = () => {};

Object.assign(globalThis, { expect, vi, jest: vi });
