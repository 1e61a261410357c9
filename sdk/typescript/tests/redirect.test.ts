// An unsecured node redirects a process that other machines can reach, as they can most applications.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { startTroupe } from "@troupe/sdk/testing";
import { Payment } from "./services.js";
import { SHOP } from "./support.js";
import type * as shop from "./workers/shop.js";

test("the client and the host follow the redirect to the direct address", async context => {
  const listener = createServer(socket => socket.destroy()).listen(0);
  context.after(() => listener.close());
  await once(listener, "listening");
  const env = await startTroupe<typeof shop>({ scripts: [SHOP], services: [Payment] });
  context.after(() => env.close());

  assert.equal((await fetch(`${env.url}/v1/whoami`, { redirect: "manual" })).status, 307);
  const run = await env.client.worker("Order", "..").start({ cents: 5 });
  for await (const { value } of run.output()) if (value.step === "paid") break;
  assert.equal(env.requests(Payment).length, 1);
});
