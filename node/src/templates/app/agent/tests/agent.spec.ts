// Tests the agent on a real node with temporary data, against the mock model.

import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { after, test } from "node:test";
import { serve } from "@hono/node-server";
import { startTroupe } from "@troupe/sdk/testing";
import { mockArguments, mockModel } from "../server/mock-model.ts";
import { refunds, Shop } from "../server/shop.ts";
import type * as workers from "../workers/agent.ts";
import type { Update } from "../workers/protocol.ts";

const model = serve({ fetch: mockModel.fetch, hostname: "127.0.0.1", port: 0 }).unref();
await once(model, "listening");
const args = mockArguments(`http://127.0.0.1:${(model.address() as AddressInfo).port}`);
// `duplicate` delivers each request to the service twice.
const options = { scripts: ["workers/agent.ts"], services: [Shop], args, duplicate: true };
const env = await startTroupe<typeof workers>(options);
after(() => env.close());

/** Starts a conversation. `next` skips to the next update of a type. */
async function ask(text: string) {
  const agent = env.client.worker("Agent", crypto.randomUUID());
  const run = await agent.start(undefined, { message: { type: "say", text } });
  const updates = run.output()[Symbol.asyncIterator]();
  async function next<Type extends Update["type"]>(type: Type) {
    for (;;) {
      const { done, value: event } = await updates.next();
      assert.ok(!done, "the conversation has ended");
      const update = event.value as Update;
      if (update.type === type) return update as Extract<Update, { type: Type }>;
      assert.notEqual(update.type, "done", `expected "${type}" before ${JSON.stringify(update)}`);
    }
  }
  return { agent, next };
}

test("a refund waits for days, and happens once despite a crash", async () => {
  const { agent, next } = await ask("Please refund order 1001.");
  const { id } = await next("approval");
  await env.advance("3d");
  assert.equal(refunds.has("1001"), false);

  await agent.send({ type: "decide", id, approved: true });
  await next("text");
  await env.crash();
  await next("discard");
  assert.deepEqual(await next("done"), { type: "done" });
  const requests = env.requests(Shop).filter(request => request.type === "refund");
  assert.deepEqual(new Set(requests.map(request => request.key)), new Set([refunds.get("1001")]));
});

test("a refund that nobody approves within a week is refused", async () => {
  const { next } = await ask("Please refund order 1002.");
  await next("approval");
  // Advancing further would also time out the request to the model that follows.
  await env.advance("7d");
  assert.equal((await next("decision")).approved, false);
  assert.deepEqual(await next("done"), { type: "done" });
  assert.equal(refunds.has("1002"), false);
});
