// A client whose machine sleeps between two attempts.

import assert from "node:assert/strict";
import { mock, test } from "node:test";

// The SDK keeps the clock that it finds when it loads.
let sleptMs = 0;
const realNow = Date.now;
mock.method(Date, "now", () => realNow() + sleptMs);
const { connect } = await import("@troupe/sdk");
const { hangUp, json, mockHttp, problem } = await import("./support.js");

const accepted = json(202, { message: "m", trace: "t", instance: "A/1", run: "r" });

function thenSleep(hours: number, respond: typeof hangUp): typeof hangUp {
  return (response, request) => {
    sleptMs += hours * 3_600_000;
    return respond(response, request);
  };
}

test("a write that may have been applied is not repeated once its key may be forgotten", async t => {
  const { url, requests } = await mockHttp(t, thenSleep(22, hangUp), thenSleep(2, hangUp), accepted);
  const expected = { name: "OutcomeUnknown", message: /too old/, idempotencyKey: undefined };
  await assert.rejects(connect({ url }).worker("A", 1).send({}), expected);
  assert.equal(requests.length, 2);
});

test("a write that was turned away is repeated after any time", async t => {
  const { url, requests } = await mockHttp(t, thenSleep(48, problem(429, "E-busy")), accepted);
  await connect({ url }).worker("A", 1).send({});
  assert.equal(requests.length, 2);
});
