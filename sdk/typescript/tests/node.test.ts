// The client, the host and the fixture together, on one real node.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { connect } from "@troupe/sdk";
import { startTroupe } from "@troupe/sdk/testing";
import { Payment, Probe, probe } from "./services.js";
import { SHOP, collect, deadUrl, eventually, gate } from "./support.js";
import type * as shop from "./workers/shop.js";

const env = await startTroupe<typeof shop>({ scripts: [SHOP], services: [Payment, Probe] });
const troupe = env.client;
after(() => env.close());

const startCall = (type: string, ...args: unknown[]) => troupe.worker("Caller").start({ type, args });
const call = async (type: string, ...args: unknown[]) => (await startCall(type, ...args)).result();
const upTo = (count: number) => Array.from({ length: count }, (_, n) => n);

test("an order runs from start to result, and a repeated start attaches", async () => {
  const order = connect<typeof shop>({ urls: [await deadUrl(), env.url] }).worker("Order", "a/1 é");
  const run = await order.start({ cents: 5 });
  const steps = [];
  for await (const { value } of run.output()) {
    steps.push(value.step);
    if (value.step !== "paid") continue;
    assert.equal(await order.query("isIn", "paid"), true);
    assert.deepEqual(await order.handlers.ship({ tracking: "T" }), { accepted: true });
  }
  assert.deepEqual(steps, ["paid", "shipped"]);
  const result = await run.result();
  assert.deepEqual([result.tracking, typeof result.at], ["T", "string"]);
  assert.deepEqual(env.requests(Payment).map(({ args, key }) => [args, key]), [[[{ cents: 5 }], result.receipt]]);

  const repeated = await order.start({ cents: 5 });
  assert.deepEqual([run.created, repeated.created, repeated.id, (await order.attach()).id], [true, false, run.id, run.id]);
  const next = await order.start({ cents: 6 }, { again: true });
  assert.notEqual(next.id, run.id);
  await assert.rejects(order.start({ cents: 6 }, { again: true }), { name: "TroupeError", code: "E-running" });
  assert.deepEqual([await run.status(), await next.status()], ["completed", "waiting"]);
  assert.deepEqual(await run.result(), result);
  await order.kill();
  await assert.rejects(next.result(), { name: "WorkerFailed", outcome: "killed" });
});

test("erase removes a running instance only by force", async () => {
  const order = troupe.worker("Order", "erased");
  await order.start({ cents: 6 });
  await assert.rejects(order.erase(), { name: "TroupeError", code: "E-running" });
  assert.equal((await order.erase({ force: true, dryRun: true })).killed, false);
  assert.equal((await order.erase({ force: true, copies: true })).killed, true);
  await assert.rejects(order.erase(), { name: "TroupeError", code: "E-unknown-instance" });
});

test("an actor has handlers, queries and idempotency keys", async () => {
  const counter = troupe.worker("Counter", 1);
  const once = counter.with({ idempotencyKey: "add-5" });
  assert.deepEqual([await once.handlers.add(5), await once.handlers.add(5), await counter.handlers.add(undefined)], [5, 5, 6]);
  await assert.rejects(once.handlers.add(7), { name: "TroupeError", code: "E-idempotency-reused" });
  assert.equal(await counter.query("doubled"), 12);
  assert.deepEqual((await counter.describe()).state, [{ total: 6 }]);
  await assert.rejects(counter.handlers.reject(), (error: any) => error.name === "WorkerFailed" && error.value.reason === "closed");
});

test("a call that was aborted gets its reply when it is repeated with the key", async () => {
  const counter = troupe.worker("Counter", "slow");
  const stop = new AbortController();
  const aborted = counter.with({ signal: stop.signal }).handlers.slowly().catch(error => error);
  await eventually(() => counter.describe().then(({ step }) => step > 1, () => false));
  stop.abort();
  const { name, idempotencyKey } = await aborted;
  assert.equal(name, "OutcomeUnknown");
  await env.advance("1h");
  assert.equal(await counter.with({ idempotencyKey }).handlers.slowly(), 0);
});

test("list pages through the matching instances", async () => {
  for (const key of upTo(5)) await troupe.worker("Counter", `list-${key}`).handlers.add(key ? 77 : 1);
  const listed = await collect(troupe.list({ worker: "Counter", labels: { tag: "a&b=77" }, pageSize: 2 }));
  assert.deepEqual(listed.map(({ key }) => key).sort(), ["list-1", "list-2", "list-3", "list-4"]);
});

test("search and aggregate evaluate getters, and fail for a name that the worker lacks", async () => {
  for (const key of upTo(3)) await troupe.worker("Counter", `search-${key}`).handlers.add(key + 1);
  const scan = { worker: "Counter", where: "(s, w) => w.key.startsWith('search-') && s.doubled > 2" } as const;
  const found = await collect(troupe.search<number>({ ...scan, select: "s => s.total" }));
  assert.deepEqual(found.map(it => it.value).sort(), [2, 3]);
  assert.deepEqual(await troupe.aggregate({ ...scan, sum: "s => s.doubled" }), [{ value: null, count: 2, sum: 10 }]);
  await assert.rejects(troupe.aggregate({ ...scan, by: "s => s.tripled" }), { code: "E-query-failed", message: /tripled/ });
});

test("mistakes of a caller name their cause", async () => {
  const untyped = connect({ url: env.url });
  await assert.rejects(untyped.worker("Ordre").start(), { code: "E-unknown-worker", status: 404, hint: /Order/ });
  await assert.rejects(untyped.worker("Counter", 1).handlers.ad(), { code: "E0351", message: /no method `ad`/ });
  await assert.rejects(untyped.worker("Order", "none").attach(), { code: "E-unknown-instance" });
  await assert.rejects(untyped.worker("Counter", "none").send({}, { existing: true }), { name: "NotDelivered", code: "E-ended" });
  await assert.rejects(connect({ url: `${env.url}/v1` }).worker("Order").start(), /no such route: \/v1\/v1\//);
  for (const mebibytes of [9, 40]) {
    await assert.rejects(untyped.worker("Counter", 1).send("x".repeat(mebibytes << 20)), { name: "TroupeError", code: "E-too-large" });
  }
});

test("a dropped message and a dead letter are NotDelivered, and cancel undoes the saga", async () => {
  const order = connect({ url: env.url }).worker("Order", "dropping");
  const run = await order.start({ cents: 1 });
  await env.advance(0);
  await assert.rejects(order.call({ type: "other" }), { name: "NotDelivered", outcome: "dropped" });
  await assert.rejects(order.send({ type: "other" }, { wait: "turn" }), { name: "NotDelivered", outcome: "dropped" });
  await order.cancel();
  await assert.rejects(run.result(), { name: "WorkerFailed", outcome: "cancelled" });
  assert.equal(env.requests(Payment).at(-1)?.type, "refund");
  await assert.rejects(order.call({}), { name: "NotDelivered", outcome: "dead-letter", code: "E-ended" });
});

test("a final error of a service fails the run, and advance expires a wait", async () => {
  const declined = await troupe.worker("Order", "declined").start({ cents: 2000 });
  await assert.rejects(declined.result(), (error: any) => error.value.status === 402 && error.value.body.limit === 1000);
  const before = await env.now();
  const forgotten = await troupe.worker("Order", "forgotten").start({ cents: 1 });
  assert.ok(Number(await env.advance("2d")) - Number(before) >= 2 * 86_400_000);
  await assert.rejects(forgotten.result(), { name: "WorkerFailed", code: "E0317" });
  assert.deepEqual(env.requests("Payment").slice(-3).map(({ type }) => type), ["charge", "charge", "refund"]);
});

test("exceptions are retried with one key, and bad values and input are final", async t => {
  t.mock.method(console, "error", () => {});
  assert.equal((await call("flaky")).reply, 3);
  assert.equal(new Set(env.requests(Probe).filter(({ type }) => type === "flaky").map(({ key }) => key)).size, 1);
  for (const [kind, cause] of Object.entries({ bigint: /BigInt/, nan: /NaN/, map: /Map/, cycle: /circular/, large: /too large/ })) {
    assert.match((await call("bad", kind)).error?.message, cause);
  }
  assert.equal((await call("conflict")).error?.status, 409);
  assert.match((await call("missing")).error?.message, /`Probe` has no handler `missing`/);
  assert.equal((await call("checked", { n: "1" })).reply, 2);
  assert.equal((await call("checked", { n: 1 })).error?.body.issues[0].path, "n");
});

test("the last progress report arrives, and a withdrawn call aborts its handler", async () => {
  assert.deepEqual((await call("report")).reports.at(-1), { percent: 100 });
  const run = await startCall("hang");
  await eventually(() => probe.started === 1);
  await troupe.worker("Caller", run.key).kill();
  await eventually(() => probe.aborted === 1);
});

test("a deferred request is answered or failed by its address", async () => {
  const [answered, failed] = [await startCall("later"), await env.advance(0).then(() => startCall("later"))];
  await env.advance("1h");
  const [first = "", second = "", ...repeats] = probe.addresses;
  assert.deepEqual(repeats, []);
  await troupe.answer(first, { approved: true });
  await troupe.fail(second, "rejected", { status: 403 });
  assert.deepEqual((await answered.result()).reply, { approved: true });
  assert.equal((await failed.result()).error?.status, 403);
  await assert.rejects(troupe.answer(first, { approved: false }), { name: "TroupeError", code: "E-late-answer" });
});

test("toResponse relays output from an id to the end", async () => {
  const run = await troupe.worker("Numbers", "relay").start({ count: 2 }, { message: {} });
  const [first, second, third] = await collect(run.output());
  const response = await run.output({ after: first?.id }).toResponse();
  assert.equal(response.headers.get("content-type"), "text/event-stream");
  const expected = `id: ${second?.id}\ndata: 1\n\nid: ${third?.id}\ndata: 2\n\nevent: end\ndata: {"status":"completed"}\n\n`;
  assert.equal((await response.text()).replace(/^:\n\n/gm, ""), expected);
  assert.equal((await run.output({ after: "nonsense" }).toResponse()).status, 400);
});

test("chunks, output and a waiting result survive a crash of the node", async () => {
  const { promise, open } = gate();
  probe.gate = promise;
  const result = call("stream", 1000);
  const numbers = troupe.worker("Numbers", "crash");
  const output = collect((await numbers.start({ count: 50 })).output());
  await eventually(() => env.requests(Probe).some(({ type }) => type === "stream"));
  const crashed = env.crash();
  open();
  await crashed;
  await numbers.send({});
  assert.deepEqual((await output).map(({ value }) => value), upTo(51));
  const { reply, reports } = await result;
  const last = reports.filter(({ attempt }) => attempt === reports.at(-1).attempt);
  assert.deepEqual([reply, last.flatMap(({ chunks }) => chunks)], [1000, upTo(1000)]);
});

test("a submitted message has a reply that any client can await", async () => {
  const counter = troupe.worker("Counter", "submit");
  const slow = await counter.handlers.slowly.submit();
  await env.advance("1h");
  assert.deepEqual([await connect({ url: env.url }).message(slow.id).reply(), await slow.status(), await slow.cancel()], [0, "applied", false]);
  const rejected = await counter.handlers.reject.submit();
  const [direct, later] = await Promise.all([counter.handlers.reject(), rejected.reply()].map(reply => reply.catch(error => error)));
  assert.deepEqual([later.name, later.code, later.value], [direct.name, direct.code, direct.value]);
  await assert.rejects(troupe.worker("Counter", "absent").with({ existing: true }).handlers.add.submit(), { name: "NotDelivered" });
});

test("a delayed message arrives on time, unless it is cancelled", async () => {
  const counter = troupe.worker("Counter", "delay");
  const kept = await counter.with({ delayMs: 3_600_000 }).handlers.add.submit(1);
  const receipt = await counter.send({ type: "add", args: [10] }, { at: new Date(Number(await env.now()) + 3_600_000) });
  const cancelled = troupe.message(receipt.message);
  assert.deepEqual([await kept.status(), await cancelled.cancel(), await cancelled.cancel()], ["delayed", true, true]);
  const reply = kept.reply();
  await env.advance("2h");
  assert.deepEqual([await reply, await kept.cancel(), await counter.query("doubled")], [1, false, 2]);
  await assert.rejects(cancelled.reply(), { name: "NotDelivered", outcome: "withdrawn" });
  assert.equal(await counter.with({ delayMs: 1 }).handlers.add(1), 2);
  for (const options of [{ delayMs: NaN }, { delayMs: -1 }, { at: new Date(NaN) }, { delayMs: 1, at: new Date() }]) {
    await assert.rejects(counter.with(options).handlers.add(1), { code: "E-bad-request" });
  }
  await assert.rejects(counter.with({ delayMs: 1 }).kill(), /cannot be delayed/);
});

test("start with deliver hands its message to a new or running instance", async () => {
  const counter = connect({ url: env.url }).worker("Counter", "deliver");
  const options = { message: { type: "add", args: [2] }, deliver: true } as const;
  const [first, second] = [await counter.start(undefined, options), await counter.start(undefined, options)];
  assert.deepEqual([first.created, second.created, second.id], [true, false, first.id]);
  assert.deepEqual([await first.message.reply(), await second.message.reply()], [2, 4]);
  await counter.kill();
  await assert.rejects(counter.start(undefined, options), { name: "NotDelivered", code: "E-ended" });
  assert.equal(await (await counter.start(undefined, { ...options, again: true })).message.reply(), 2);
});

test("a lone surrogate and the deepest nesting reach a worker", async () => {
  assert.equal((await call("text")).reply, "a\ud83d");
  assert.match((await call("deep", 129)).error?.message, /nested deeper/);
  assert.equal(await troupe.worker("Depth").start(128).then(run => run.result()), 128);
});
