// Tests the backend, the worker and the service together, on a real node with temporary data.

import "./setup.ts";
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startTroupe } from "@troupe/sdk/testing";
import { close, database } from "../services/database.ts";
import { Payment } from "../services/payment.ts";
import { createApp } from "../web/app.ts";
import type * as workers from "../workers/order.ts";

// `duplicate` delivers each request to the service twice.
const env = await startTroupe<typeof workers>({ scripts: ["workers/order.ts"], services: [Payment], duplicate: true });
after(() => env.close().then(close));

const app = createApp(env.client);
const put = async (path: string, body: unknown) => app.request(path, { method: "PUT", body: JSON.stringify(body) });
const chargesOf = async (order: string) => (await database.query("SELECT * FROM charges WHERE order_id = $1", [order])).rows;

test("an order is charged once, despite repeated requests and a crash", async () => {
  assert.equal((await put("/orders/a", { item: "lamp" })).status, 201);
  await env.crash();
  assert.equal((await put("/orders/a", { item: "lamp" })).status, 200);
  assert.equal((await put("/orders/a/shipment", { tracking: "T1" })).status, 200);
  assert.equal((await put("/orders/a/shipment", { tracking: "T1" })).status, 200);

  const receipt = await (await app.request("/orders/a/receipt")).json();
  const charges = await chargesOf("a");
  assert.deepEqual(receipt, { item: "lamp", cents: 2500, charge: charges[0]?.id, tracking: "T1" });
  assert.equal(charges.length, 1);
  assert.match(await (await app.request("/orders/a/events")).text(), /placed.*paid.*shipped.*event: end/s);
});

test("an order that is not shipped within two days is refunded", async () => {
  const run = await env.client.worker("Order", "b").start({ id: "b", item: "lamp", cents: 2500 });
  await env.advance("47h");
  assert.equal((await chargesOf("b"))[0]?.refunded, false);
  await env.advance("2h");
  assert.equal((await chargesOf("b"))[0]?.refunded, true);
  await assert.rejects(run.result(), /not shipped/);
  assert.equal((await put("/orders/b/shipment", { tracking: "T2" })).status, 409);
});

test("errors have a matching status", async () => {
  await put("/orders/c", { item: "piano" });
  const declined = await app.request("/orders/c/receipt");
  assert.equal(declined.status, 409);
  assert.match(await declined.text(), /declined/);
  assert.equal((await put("/orders/c", { item: "lamp" })).status, 409);
  assert.equal((await put("/orders/d", { item: "moon" })).status, 400);
  assert.equal((await put("/orders/d/shipment", { tracking: "T3" })).status, 404);
  assert.equal((await app.request("/orders/d/events")).status, 404);
});
