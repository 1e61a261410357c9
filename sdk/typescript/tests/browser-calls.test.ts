// The browser client's calls: their order, their repetition, and what is known about a failed one.

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { FakePage, outcome, record } from "./fake-page.js";

const HOUR_MS = 3_600_000;

test("calls wait while offline, and the unanswered ones are repeated in order with their keys", async t => {
  const page = new FakePage(t);
  const { remote } = page.live.actor("Board", 7);
  const card = { text: "a", note: undefined };
  const results = [remote.add(card, undefined), remote.add("b"), remote.add("c")];
  card.text = "changed";
  const [a, b, c] = await page.accept();
  const { id: _, idempotency_key: key, ...rest } = a;
  assert.deepEqual(rest, { type: "call", worker: "Board", key: "7", method: "add", args: [{ text: "a" }] });
  assert.match(key, /^[0-9a-f]{32}$/);
  assert.notEqual(key, b.idempotency_key);
  page.socket.emit({ type: "result", id: b.id, value: 2 });
  page.socket.drop();
  results.push(remote.add("d"));
  assert.equal(page.live.status.get().pendingCalls, 3);
  const frames = await page.accept();
  assert.deepEqual([frames.slice(0, 2), frames[2].args], [[a, c], ["d"]]);
  page.socket.emit(...frames.map(({ id }) => ({ type: "result", id })));
  assert.deepEqual([await Promise.all(results), page.live.status.get().pendingCalls], [[null, 2, null, null], 0]);
});

test("the browser asks before it closes a page whose calls have yet to be sent", async t => {
  const page = new FakePage(t);
  const asks = (): boolean => !page.events.dispatchEvent(new Event("beforeunload", { cancelable: true }));
  assert.equal(asks(), false);
  const result = page.live.actor("Board", 1).remote.add("a");
  assert.equal(asks(), true);
  await page.accept();
  assert.equal(asks(), false);
  page.socket.drop();
  assert.equal(asks(), true);
  const [{ id }] = await page.accept();
  page.socket.emit({ type: "result", id });
  await result;
  assert.deepEqual(getEventListeners(page.events, "beforeunload"), []);
});

test("at most 200 calls are unanswered, including aborted ones", async t => {
  const page = new FakePage(t);
  const stop = new AbortController();
  const board = page.live.actor("Board", 1);
  void outcome(board.remoteWith({ signal: stop.signal }).add(0));
  for (let n = 1; n < 203; n++) void outcome(board.remote.add(n));
  const frames = await page.accept();
  stop.abort();
  assert.deepEqual([frames.length, await page.socket.take()], [200, []]);
  page.socket.emit({ type: "result", id: frames[0].id }, { type: "result", id: frames[9].id });
  assert.deepEqual((await page.socket.take()).map(({ args }) => args), [[200], [201]]);
});

test("a refusal leaves a call in doubt only if an earlier connection has carried it", async t => {
  const page = new FakePage(t);
  const { remote } = page.live.actor("Board", 1);
  const codes = ["E-not-allowed", "E-handler-failed", "E-invalid-input", "E-no-reply", "E-not-allowed"];
  const call = () => remote.add().catch((error: unknown) => error);
  const errors = codes.slice(1).map(call);
  await page.accept();
  errors.push(call());
  const frames = await page.reconnect();
  const data = { name: "FinalError" };
  page.socket.emit(...frames.map(({ id }, index) => ({ type: "error", id, code: codes[index], message: "no", data })));
  const [unknown, ...settled] = await Promise.all(errors);
  assert.deepEqual(
    [unknown.code, unknown.cause.code, unknown.idempotencyKey],
    ["E-outcome-unknown", "E-not-allowed", frames[0].idempotency_key],
  );
  assert.deepEqual(settled.map(error => [error.code, error.data]), codes.slice(1).map(code => [code, data]));
});

test("an aborted call is withdrawn if it has not been sent, and is never repeated", async t => {
  const page = new FakePage(t);
  const stop = new AbortController();
  const remote = page.live.actor("Board", 1).remoteWith({ signal: stop.signal, idempotencyKey: "mine" });
  const sent = remote.add(1).catch((error: unknown) => error);
  assert.equal((await page.accept())[0].idempotency_key, "mine");
  const unsent = outcome(remote.add(2));
  stop.abort("reason");
  const { code, idempotencyKey } = await sent;
  assert.deepEqual([code, idempotencyKey], ["E-outcome-unknown", "mine"]);
  assert.deepEqual([await unsent, await outcome(remote.add(3))], ["reason", "reason"]);
  assert.deepEqual([await page.socket.take(), await page.reconnect()], [[], []]);
});

test("a call is not repeated 23 hours after its first send", async t => {
  const page = new FakePage(t);
  const { remote } = page.live.actor("Board", 1);
  const old = outcome(remote.add("old"));
  await page.accept();
  await page.advance(22 * HOUR_MS);
  assert.equal((await page.accept()).length, 1);
  page.socket.drop();
  void outcome(remote.add("never sent"));
  await page.advance(HOUR_MS);
  assert.deepEqual((await page.accept()).map(({ args }) => args), [["never sent"]]);
  assert.equal(await old, "E-outcome-unknown");
});

test("a frame beyond the node's limit in bytes fails alone", async t => {
  const page = new FakePage(t);
  const board = page.live.actor("Board", 1);
  const large = outcome(board.remote.add("é".repeat(500)));
  void outcome(board.remote.add("e".repeat(500)));
  const search = record(board.watch("search", "e".repeat(1000)));
  assert.deepEqual((await page.accept()).map(({ args }) => args[0][0]), ["e"]);
  assert.deepEqual([await large, search.at(-1)?.error?.code], ["E-too-large", "E-too-large"]);
});

test("close leaves a sent call in doubt", async t => {
  const page = new FakePage(t);
  const sent = outcome(page.live.actor("Board", 1).remote.add());
  await page.accept();
  page.live.close();
  assert.deepEqual([await sent, page.socket.isClosed], ["E-outcome-unknown", true]);
});

test("arguments that JSON would change are refused with their path", async t => {
  const page = new FakePage(t);
  const board = page.live.actor("Board", 1);
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const cases: [unknown[], string][] = [
    [[{ at: new Date() }], "`args[0].at` is an instance of Date"],
    [[1, { "a b": [new Uint8Array(1)] }], '`args[1]["a b"][0]` is an instance of Uint8Array'],
    [[new Map()], "`args[0]` is an instance of Map"],
    [[new (class Card {})()], "`args[0]` is an instance of Card"],
    [[1n], "`args[0]` is a bigint"],
    [[NaN], "`args[0]` is NaN"],
    [[{ toJSON: () => 1 }], "`args[0].toJSON` is a function"],
    [[[1, undefined]], "`args[0][1]` is undefined"],
    [[undefined, 1], "`args[0]` is undefined"],
    [[cycle], "`args[0][0]` is a circular reference"],
    [[JSON.parse("[".repeat(128) + "]".repeat(128))], "nested deeper than 128 levels"],
  ];
  for (const [args, problem] of cases) {
    const matches = (error: any) => error.code === "E-bad-body" && error.message.endsWith(problem);
    await assert.rejects(board.remote.add(...args), matches);
    assert.throws(() => board.watch("page", ...args), matches);
    assert.throws(() => page.live.reactive("Count", ...args), matches);
  }
  assert.throws(() => board.presence<any>({ since: new Date() }), /`state.since` is an instance of Date/);
  for (const key of ["", "\ud83d", NaN, undefined as any]) {
    assert.throws(() => page.live.actor("Board", key), { code: "E-bad-address" });
  }
  for (const options of [{ last: -1 }, { last: 1.5 }, { keep: 0 }, { last: 1, after: "0-1" }]) {
    assert.throws(() => board.output(options), { code: "E-bad-request" });
  }
  await assert.rejects(board.remoteWith({ idempotencyKey: "é" }).add(), { code: "E-bad-request" });
  await page.advance(1000);
  assert.equal(page.sockets.length, 0);
});
