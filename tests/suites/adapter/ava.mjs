// The interface of AVA, with the assertions of `node:assert`.

import assert from "node:assert/strict";
import { addTest } from "./runner.mjs";

const t = {
  is: assert.equal,
  deepEqual: assert.deepEqual,
  true: value => assert.equal(value, true),
  false: value => assert.equal(value, false),
  throws: assert.throws,
  throwsAsync: assert.rejects,
  notThrowsAsync: assert.doesNotReject,
};

export default (title, body) => addTest(title, () => body(t));
