// Tests the agent on a real node, against the mock model. `troupe test` would pick up a file named *.test.ts.

import assert from "node:assert/strict";
import { after, beforeEach, test } from "node:test";
import { startTroupe } from "@troupe/sdk/testing";
import type * as workers from "./agent.ts";
import { Draft } from "./draft.ts";
import { MockModel } from "./mock-model.ts";
import { Model } from "./model.ts";
import { refunds, Tools } from "./tools.ts";

const model = new MockModel(5);
Object.assign(process.env, { MODEL_URL: await model.listen(0), MODEL_NAME: "mock", MODEL_API_KEY: "" });
after(() => model.close());
const options = { scripts: ["agent.ts"], services: [Model, Tools] };
const env = await startTroupe<typeof workers>(options);
after(() => env.close());

beforeEach(() => {
  refunds.clear();
  model.requests = 0;
});

async function* updates(run: { output(): AsyncIterable<{ value: unknown }> }) {
  for await (const { value } of run.output()) yield value as workers.Update;
}

async function untilApproval(key: string) {
  const agent = env.client.worker("Agent", key);
  const run = await agent.start({ task: "Please refund order 1001." });
  for await (const value of updates(run)) if (value.type === "approval") return { agent, run, id: value.id };
  assert.fail(`no approval was requested: ${await run.result()}`);
}

test("an approved tool runs, and a crash repeats no model call", async () => {
  const { agent, run, id } = await untilApproval("approved");
  await env.crash();
  assert.equal(refunds.size, 0);
  await agent.handlers.decide({ id, approved: true });
  assert.equal(await run.result(), "I have refunded 2500 cents.");
  assert.deepEqual([...refunds.values()], [{ order: "1001", cents: 2500 }]);
  assert.equal(model.requests, 3);
});

test("a rejected tool does not run, and a decision for another request has no effect", async () => {
  const { agent, run, id } = await untilApproval("rejected");
  await assert.rejects(agent.handlers.decide({ id: "another", approved: true }), /no longer open/);
  await agent.handlers.decide({ id, approved: false });
  assert.match(await run.result(), /a person rejected it/);
  assert.equal(refunds.size, 0);
});

test("an approval expires after a day", async () => {
  const { agent, run, id } = await untilApproval("expired");
  await env.advance("23h");
  assert.equal(model.requests, 2);
  await env.advance("2h");
  assert.match(await run.result(), /nobody approved it/);
  await assert.rejects(agent.with({ existing: true }).handlers.decide({ id, approved: true }), { code: "E-ended" });
  assert.equal(refunds.size, 0);
});

for (const fault of ["break", "truncate"] as const) {
  test(`a reader discards the tokens of an abandoned attempt (${fault})`, async () => {
    model.faults.push(fault);
    const run = await env.client.worker("Agent", fault).start({ task: "Hello" });
    const draft = new Draft();
    const shown: string[] = [];
    for await (const value of updates(run)) {
      draft.apply(value);
      if (value.type === "tokens") shown.push(draft.text);
    }
    assert.ok(shown[0]?.startsWith("One"), shown.join("\n"));
    assert.equal(shown.at(-1), "Please ask again with the number of the order.");
    assert.equal(await run.result(), shown.at(-1));
  });
}

test("the model sees the error of a tool", async () => {
  const run = await env.client.worker("Agent", "unknown").start({ task: "Please refund order 7." });
  assert.match(await run.result(), /there is no order 7/);
});

test("a rate limit is retried, and a wrong API key is not", async () => {
  model.faults.push(429, 401);
  const run = await env.client.worker("Agent", "status").start({ task: "Hello" });
  await assert.rejects(run.result(), /status 401/);
  assert.equal(model.requests, 2);
});

test("a repeated request refunds once", async () => {
  await using twice = await startTroupe<typeof workers>({ ...options, duplicate: true });
  const agent = twice.client.worker("Agent", "twice");
  const run = await agent.start({ task: "Please refund order 1001." });
  for await (const value of updates(run)) {
    if (value.type === "approval") await agent.handlers.decide({ id: value.id, approved: true });
  }
  assert.equal(await run.result(), "I have refunded 2500 cents.");
  assert.equal(refunds.size, 1);
});
