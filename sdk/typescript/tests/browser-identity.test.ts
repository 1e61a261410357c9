// Calls, values, output and presence belong to one user, whatever the moment at which the next one signs in.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { FakePage, outcome, record, settle } from "./fake-page.js";

/** Returns a page whose backend issues tokens only while `network.isUp`. */
function pageWithNetwork(t: TestContext, isUp: boolean): { page: FakePage; network: { isUp: boolean } } {
  const network = { isUp };
  const page = new FakePage(t, { token: () => (network.isUp ? "token" : Promise.reject(new Error("no network"))) });
  return { page, network };
}

const event = (id: string) => ({ id, value: id, at_ms: 1 });

test("a call after renew waits for the new token, and is made as its user", async t => {
  const page = new FakePage(t);
  const board = page.live.actor("Board", 1);
  record(page.live.status);
  await page.accept();
  const annsSocket = page.socket;
  void page.live.renew();
  const added = board.remote.add("by Bob");
  assert.deepEqual([annsSocket.isClosed, await annsSocket.take()], [true, []]);
  const [call] = await page.accept({ user: "bob" });
  page.socket.emit({ type: "result", id: call.id, value: 1 });
  assert.deepEqual([call.args, page.token, await added], [["by Bob"], "token-2", 1]);
});

for (const next of [{ user: "bob" }, { namespace: "other" }]) {
  test(`calls before renew are not repeated as ${JSON.stringify(next)}`, async t => {
    const page = new FakePage(t);
    const board = page.live.actor("Board", 1);
    const sent = outcome(board.remote.add(1));
    await page.accept();
    const unsent = outcome(board.remote.add(2));
    void page.live.renew();
    void outcome(board.remote.add(3));
    assert.deepEqual((await page.accept(next)).map(({ args }) => args), [[3]]);
    assert.deepEqual([await sent, await unsent], ["E-outcome-unknown", "E-signed-out"]);
  });
}

test("calls before renew continue in order and with their keys if the user stays", async t => {
  const page = new FakePage(t);
  const board = page.live.actor("Board", 1);
  void outcome(board.remote.add(1));
  const [first] = await page.accept();
  void outcome(board.remote.add(2));
  void page.live.renew();
  void page.live.renew();
  void outcome(board.remote.add(3));
  const frames = await page.accept();
  assert.deepEqual([frames[0], frames.map(({ args }) => args)], [first, [[1], [2], [3]]]);
});

test("the call of a user who never got a connection is not made as the next one", async t => {
  const { page, network } = pageWithNetwork(t, false);
  const board = page.live.actor("Board", 1);
  const anns = outcome(board.remote.add("by Ann"));
  await page.advance(1000);
  void page.live.renew();
  assert.equal(await anns, "E-signed-out");
  void outcome(board.remote.add("by Bob"));
  network.isUp = true;
  assert.deepEqual((await page.accept({ user: "bob" })).map(({ args }) => args), [["by Bob"]]);
});

test("renew hides all data at once, also offline, and the old token is not used again", async t => {
  const { page, network } = pageWithNetwork(t, true);
  const board = page.live.actor("Board", 1);
  const [cards, output, presence] = [board.watch("cards"), board.output(), board.presence()];
  for (const store of [cards, output, presence]) store.subscribe(() => {});
  const [watch, read, join] = await page.accept();
  page.socket.emit(
    { type: "value", id: watch.id, value: "private" },
    { type: "events", id: read.id, events: [event("1")], cursor: "1" },
    { type: "value", id: join.id, value: { members: [{ connection: "c1", user: "ann", state: null }], count: 1 } },
  );
  network.isUp = false;
  page.socket.drop();
  void page.live.renew();
  assert.deepEqual([cards.get().value, output.get().events, presence.get().members], [undefined, [], []]);
  page.events.dispatchEvent(new Event("online"));
  await page.advance(60_000);
  assert.deepEqual([page.state, page.sockets.length], [["offline", "E-unavailable"], 1]);

  network.isUp = true;
  const [, readAgain] = await page.accept({ user: "bob" });
  page.socket.emit({ type: "events", id: readAgain.id, events: [event("2")], cursor: "2" });
  assert.deepEqual([readAgain.after, output.get().events.map(({ id }) => id)], [undefined, ["2"]]);
});

test("output continues without a duplicate or a gap if the user stays", async t => {
  const page = new FakePage(t);
  const output = page.live.actor("Board", 1).output();
  const early: string[] = [];
  const late: string[] = [];
  output.subscribe((_, added) => early.push(...added.map(({ id }) => id)));
  const [read] = await page.accept();
  page.socket.emit({ type: "events", id: read.id, events: [event("1")], cursor: "1" });
  void page.live.renew();
  output.subscribe((_, added) => late.push(...added.map(({ id }) => id)));
  const [again] = await page.accept();
  page.socket.emit({ type: "events", id: again.id, events: [], cursor: "1" });
  assert.deepEqual([again.after, output.get().events.map(({ id }) => id)], ["1", ["1"]]);
  page.socket.emit({ type: "events", id: again.id, events: [event("2")], cursor: "2" });
  assert.deepEqual([early, late], [["1", "2"], ["1", "2"]]);
});

test("the state of a presence stays with its user", async t => {
  const page = new FakePage(t);
  const anns = page.live.actor("Board", 1).presence("Ann's draft");
  record(anns);
  const states = async (user: string) => (await page.accept({ user })).map(({ state }) => state);
  assert.deepEqual(await states("ann"), ["Ann's draft"]);
  void page.live.renew();
  assert.deepEqual(await states("ann"), ["Ann's draft"]);
  void page.live.renew();
  assert.deepEqual(await states("bob"), [null]);
  record(page.live.actor("Board", 1).presence("Bob's draft"));
  record(anns);
  await page.advance(100);
  assert.deepEqual((await page.socket.take()).map(({ state }) => state), ["Bob's draft"]);
});

test("a token that was requested before renew is not used", async t => {
  const requests: ((token: string) => void)[] = [];
  const page = new FakePage(t, { token: () => new Promise(resolve => requests.push(resolve)) });
  record(page.live.status);
  await settle();
  void page.live.renew();
  await settle();
  requests[0]?.("anns");
  await settle();
  assert.equal(page.sockets.length, 0);
  requests[1]?.("bobs");
  await page.accept({ user: "bob" });
  assert.equal(page.token, "bobs");
});

for (const [user, sent] of [["zoë", [[1]]], ["bob", []]] as const) {
  test(`a call under a token that no node has accepted is sent as ${user} only if that is its user`, async t => {
    const claims = Buffer.from(JSON.stringify({ sub: "zoë", namespace: "default" })).toString("base64url");
    const tokens = [`header.${claims}.signature`, "next"];
    const page = new FakePage(t, { token: () => tokens.shift() ?? null });
    void outcome(page.live.actor("Board", 1).remote.add(1));
    await page.nextSocket();
    page.socket.onclose?.({ code: 4401, reason: "expired" });
    assert.deepEqual((await page.accept({ user })).map(({ args }) => args), sent);
  });
}
