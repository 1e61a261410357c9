// The interface of tape and tap, with the assertions of `node:assert`.

const assert = require("node:assert");
const { addTest, fail, runTest, skip } = require("./runner.mjs");

/** These frameworks compare errors by their messages, and accept a description in place of the expected error. */
function throws(body, expected) {
  if (expected instanceof Error) assert.throws(body, { message: expected.message });
  else assert.throws(body, typeof expected === "string" ? undefined : expected);
}

const ASSERTIONS = {
  ok: value => assert.ok(value),
  notOk: value => assert.ok(!value),
  equal: (actual, expected) => assert.strictEqual(actual, expected),
  not: (actual, expected) => assert.notStrictEqual(actual, expected),
  notEqual: (actual, expected) => assert.notStrictEqual(actual, expected),
  same: (actual, expected) => assert.deepEqual(actual, expected),
  deepEqual: (actual, expected) => assert.deepStrictEqual(actual, expected),
  strictSame: (actual, expected) => assert.deepStrictEqual(actual, expected),
  doesNotThrow: body => body(),
  throws,
};

/** Runs the body until it calls `end`, fulfils its plan or its promise settles, and then its subtests. */
async function run(options, body = options) {
  if (options.skip) return skip();
  const subtests = [];
  const teardowns = [];
  let remaining = Infinity;
  let end;
  const ended = new Promise(resolve => (end = resolve));
  const count = () => --remaining === 0 && end();
  const t = { end, plan: planned => (remaining = planned), teardown: hook => teardowns.push(hook), comment() {} };
  t.test = (title, ...rest) => {
    subtests.push(() => runTest(title, () => run(...rest)));
    count();
  };
  for (const [name, check] of Object.entries(ASSERTIONS)) {
    t[name] = (...values) => {
      try {
        check(...values);
      } catch (error) {
        fail(error);
      }
      count();
    };
  }
  try {
    const result = body(t);
    if (result?.then) await result;
    else if (subtests.length === 0) await ended;
    for (const subtest of subtests) await subtest();
  } finally {
    for (const hook of teardowns) hook();
  }
}

const test = (title, ...rest) => addTest(title, () => run(...rest));
module.exports = Object.assign(test, { test });
