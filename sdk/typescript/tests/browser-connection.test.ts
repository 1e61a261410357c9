// The browser client's connection: tokens, renewals and reconnects, on fake sockets and timers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, type ConnectOptions } from "@troupe/sdk/browser";
import { FakePage, outcome, record, settle } from "./fake-page.js";

const never = () => new Promise<string>(() => {});

/** Returns a token source that behaves like each of the functions in turn. The last one repeats. */
function scripted(...steps: ConnectOptions["token"][]): ConnectOptions["token"] {
  return () => (steps.length > 1 ? steps.shift() : steps[0])?.() ?? null;
}

test("nothing connects before the first listener or call", async t => {
  const token = t.mock.fn(() => "a");
  const page = new FakePage(t, { token });
  const board = page.live.actor("Board", 1);
  for (const store of [board.watch("cards"), board.output(), board.presence(1), page.live.status]) store.get();
  await page.advance(60_000);
  assert.deepEqual([page.sockets.length, token.mock.callCount()], [0, 0]);
  const statuses = record(page.live.status);
  await page.accept();
  assert.deepEqual(statuses.map(({ state }) => state), ["connecting", "connected"]);
  assert.equal(page.socket.url, "wss://app.test/v1/live");
});

test("failures rotate through the URLs with a growing delay, and keep the token", async t => {
  const page = new FakePage(t, { urls: ["/troupe/", "http://a.test:7070", "wss://b.test/x?y=1"] });
  record(page.live.status);
  const delays = [];
  for (let count = 0; count < 24; count++) {
    delays.push(await page.nextSocket());
    page.socket.onerror?.({});
  }
  const urls = ["wss://app.test/troupe/v1/live", "ws://a.test:7070/v1/live", "wss://b.test/x/v1/live?y=1"];
  assert.deepEqual(page.sockets.slice(0, 6).map(({ url }) => url), [...urls, ...urls]);
  assert.ok(delays.slice(1, 4).every(ms => ms > 0 && ms <= 250), String(delays));
  assert.ok(delays.slice(-4).every(ms => ms >= 5000 && ms <= 10_000), String(delays));
  assert.deepEqual(page.state, ["offline", "E-unavailable"]);

  page.events.dispatchEvent(new Event("online"));
  assert.equal(await page.nextSocket(), 0);
  await page.accept();
  assert.deepEqual([page.state, page.token], [["connected", undefined], "token-1"]);
});

test("only a connection that has lasted resets the backoff", async t => {
  const page = new FakePage(t);
  record(page.live.status);
  for (let count = 0; count < 5; count++) {
    await page.accept();
    page.socket.drop(1013);
  }
  assert.ok((await page.nextSocket()) >= 2000);
  await page.accept();
  await page.advance(6000);
  page.socket.drop(4429, "too many connections");
  assert.match(String(page.live.status.get().error), /too many connections/);
  assert.ok((await page.nextSocket()) <= 250);
});

test("a hanging handshake, a silent node and a foreign server are left", async t => {
  const page = new FakePage(t);
  record(page.live.status);
  await page.advance(10_000);
  assert.ok(page.socket.isClosed);
  await page.accept();
  await page.advance(24_000);
  page.socket.emit({ type: "ping" }, { type: "added-later" });
  assert.deepEqual(await page.socket.take(), [{ type: "pong" }]);
  await page.advance(24_000);
  assert.ok(!page.socket.isClosed);
  await page.advance(1000);
  assert.deepEqual([page.socket.isClosed, page.state], [true, ["offline", "E-unavailable"]]);
  await page.accept();
  page.socket.onmessage?.({ data: "<html>" });
  assert.deepEqual(page.state, ["offline", "E-bad-response"]);
});

test("a token source that fails or hangs is retried", async t => {
  const token = scripted(
    never,
    () => Promise.reject(new Error("no network")),
    () => new Response("", { status: 502 }),
    () => Response.json({ token: "a" }),
    () => new Response("good\n"),
  );
  const page = new FakePage(t, { token });
  const statuses = record(page.live.status);
  await page.accept();
  assert.equal(page.token, "good");
  assert.match(statuses.map(({ error }) => error?.message).join(), /timed out.*no network.*502.*whole text/);
});

test("the token is renewed on the same socket before it expires, and after it is refused", async t => {
  const page = new FakePage(t);
  record(page.live.status);
  await page.accept({ expires_in_ms: 20_000 });
  await page.advance(14_000);
  assert.deepEqual(await page.socket.take(), []);
  await page.advance(1000);
  assert.deepEqual(await page.socket.take(), [{ type: "auth", token: "token-2" }]);
  page.socket.ready({ expires_in_ms: 2 ** 40 });
  await page.advance(20_000);
  assert.deepEqual([await page.socket.take(), page.sockets.length], [[], 1]);
  page.socket.drop(4401);
  await page.accept();
  assert.equal(page.token, "token-3");
});

test("a failed renewal is retried while the socket stays in use", async t => {
  const page = new FakePage(t, { token: scripted(() => "a", () => Promise.reject(new Error("down")), () => "b") });
  record(page.live.status);
  await page.accept({ expires_in_ms: 20_000 });
  await page.advance(15_000);
  assert.deepEqual(page.state, ["connected", "E-unavailable"]);
  await page.advance(250);
  assert.deepEqual(await page.socket.take(), [{ type: "auth", token: "b" }]);
  page.socket.ready();
  assert.deepEqual(page.state, ["connected", undefined]);
});

test("renew resolves only for a token from after the call, and tries ended subscriptions again", async t => {
  const page = new FakePage(t);
  const cards = page.live.actor("Board", 1).watch("cards");
  record(cards);
  const [watch] = await page.accept();
  page.socket.emit({ type: "error", id: watch.id, code: "E-not-allowed", message: "no", ended: true });
  void page.live.renew();
  await settle();
  const superseded = page.socket;
  superseded.onopen?.({});
  const resolved = t.mock.fn();
  void page.live.renew().then(resolved);
  superseded.ready();
  assert.deepEqual([await superseded.take(), resolved.mock.callCount()], [[{ type: "auth", token: "token-2" }], 0]);
  const [again] = await page.accept();
  assert.equal(page.token, "token-3");
  assert.deepEqual([again.name, again.id === watch.id, resolved.mock.callCount()], ["cards", false, 1]);
  page.socket.emit({ type: "value", id: again.id, value: 1 });
  assert.deepEqual(cards.get(), { value: 1, error: undefined, isLoading: false });
});

for (const status of [null, 401, 403]) {
  test(`a token source that returns ${status} stops the client until renew`, async t => {
    const signedOut = () => (status === null ? null : new Response("", { status }));
    const page = new FakePage(t, { token: scripted(() => "a", signedOut, () => "b") });
    const board = page.live.actor("Board", 1);
    const cards = board.watch("cards");
    record(cards);
    const sent = outcome(board.remote.add(1));
    const [watch] = await page.accept();
    page.socket.emit({ type: "value", id: watch.id, value: "private" });
    page.socket.drop();
    const unsent = outcome(board.remote.add(2));
    assert.equal(await outcome(page.live.renew()), "E-signed-out");
    const outcomes = [await sent, await unsent, await outcome(board.remote.add(3))];
    assert.deepEqual(outcomes, ["E-outcome-unknown", "E-signed-out", "E-signed-out"]);
    assert.deepEqual([cards.get().value, cards.get().error?.code], [undefined, "E-signed-out"]);
    page.events.dispatchEvent(new Event("online"));
    await page.advance(60_000);
    assert.deepEqual([page.state, page.sockets.length], [["closed", "E-signed-out"], 1]);

    const renewed = page.live.renew();
    void outcome(board.remote.add(4));
    assert.deepEqual(page.state, ["connecting", undefined]);
    assert.deepEqual((await page.accept({ user: "bob" })).map(({ args }) => args), [[], [4]]);
    await renewed;
  });
}

for (const when of ["a reconnect", "a renewal"]) {
  test(`another user after ${when} gets neither the calls nor the values of the last`, async t => {
    const page = new FakePage(t);
    const board = page.live.actor("Board", 1);
    const [cards, output] = [board.watch("cards"), board.output({ last: 5 })];
    record(cards);
    record(output);
    const sent = outcome(board.remote.add(1));
    const [watch, read] = await page.accept({ expires_in_ms: 20_000 });
    page.socket.emit({ type: "value", id: watch.id, value: "private" });
    page.socket.emit({ type: "events", id: read.id, events: [{ id: "0-1", value: 1, at_ms: 1 }], cursor: "0-1" });
    if (when === "a renewal") await page.advance(15_000);
    else page.socket.drop(4401);
    await settle();
    const unsent = outcome(board.remote.add(2));
    if (when === "a renewal") page.socket.ready({ user: "bob" });
    const frames = await page.accept({ user: "bob" });
    assert.deepEqual(frames.map(({ type, last }) => [type, last]), [["watch", undefined], ["output", 5]]);
    assert.deepEqual([await sent, await unsent], ["E-outcome-unknown", "E-signed-out"]);
    assert.deepEqual([cards.get().isLoading, cards.get().value, output.get().events], [true, undefined, []]);
  });
}

for (const [close, code] of [[4400, "E-bad-frame"], [4403, "E-foreign-page"]] as const) {
  test(`the close code ${close} is reported, and not retried`, async t => {
    const page = new FakePage(t);
    const cards = page.live.actor("Board", 1).watch("cards");
    record(cards);
    await page.nextSocket();
    page.socket.drop(close, "the reason");
    await page.advance(60_000);
    assert.deepEqual([page.state, page.sockets.length], [["closed", code], 1]);
    assert.match(String(cards.get().error), /the reason/);
  });
}

test("close is final, also while a token is on its way", async t => {
  const page = new FakePage(t, { token: () => new Promise(resolve => setTimeout(resolve, 100, "a")) });
  const call = outcome(page.live.actor("Board", 1).remote.add());
  await settle();
  page.live.close();
  const late = record(page.live.reactive("Count"));
  await page.advance(60_000);
  const codes = [await call, await outcome(page.live.renew()), late[0]?.error?.code];
  assert.deepEqual(codes, ["E-cancelled", "E-cancelled", "E-cancelled"]);
  assert.deepEqual([page.state, page.sockets.length], [["closed", undefined], 0]);
});

test("invalid settings are named", async t => {
  assert.throws(() => connect({ urls: [], token: never }), /`urls` is empty/);
  assert.throws(() => connect({ token: "text" as any }), /must be a function/);
  const page = new FakePage(t, { url: "localhost:7070" });
  await assert.rejects(page.live.renew(), { code: "E-setting", message: /invalid URL "localhost:7070"/ });
});
