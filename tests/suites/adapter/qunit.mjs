// The global `QUnit`, with the assertions of Chai.

import { assert } from "chai";
import { addTest, fail, skip } from "./runner.mjs";

const ASSERTIONS = {
  // This is how lodash's suite reports an assertion that it cannot make on a platform.
  ok: (value, message) => (message === "test skipped" ? skip() : assert.ok(value)),
  notOk: assert.notOk,
  equal: assert.equal,
  notEqual: assert.notEqual,
  strictEqual: assert.strictEqual,
  notStrictEqual: assert.notStrictEqual,
  deepEqual: assert.deepEqual,
  raises: (body, expected) => assert.throws(body, expected?.prototype instanceof Error ? expected : undefined),
};

async function run(body) {
  const pending = [];
  let planned;
  let made = 0;
  const context = {
    expect: count => (planned = count),
    async() {
      let done;
      pending.push(new Promise(resolve => (done = resolve)));
      return done;
    },
  };
  for (const [name, check] of Object.entries(ASSERTIONS)) {
    context[name] = (...values) => {
      made++;
      try {
        check(...values);
      } catch (error) {
        fail(error);
      }
    };
  }
  body(context);
  await Promise.all(pending);
  assert.equal(made, planned ?? made, "the number of assertions");
}

let moduleTitle;
globalThis.QUnit = {
  config: {},
  module: title => (moduleTitle = title),
  test: (title, body) => addTest(`${moduleTitle} > ${title}`, () => run(body)),
  load() {},
  start() {},
};
globalThis.QUnit.test.skip = () => {};
