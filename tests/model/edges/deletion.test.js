// Actors that delete themselves.

import { Cart, Checkout, Misuse } from "./deletion.js";

async function open(failures = 0) {
  const shop = deployProject();
  const paid = [];
  await shop.answer("Bank", { pay: name => (failures-- > 0 ? refuse(503) : paid.push(name)) });
  const cart = shop.get(Cart, "a");
  await cart.remote.add("old");
  const send = (type, ...args) => cart.processMessage({ type, args });
  return { shop, cart, paid, send };
}

test("the method replies, the fields are gone, and the next message gets a new object", async () => {
  const cart = new Cart({ key: "a" });
  await cart.remote.add("old");
  expect(await cart.remote.close()).toEqual(["old"]);
  expect([cart.status, cart.getState()]).toEqual(["completed", {}]);
  expect(cart.query("size")).toBe(0);
  expect(await cart.remote.add("new")).toBe(1);
  expect(cart.status).toBe("waiting");
});

test("a worker gets the reply", async () => {
  const { shop } = await open();
  expect(shop.start(Checkout, "1").result).toEqual(["old"]);
});

test("queued messages pass through several deletions in order", async () => {
  const { shop, cart, send } = await open();
  for (const [type, item] of [["closeSlowly"], ["add", 1], ["close"], ["close"], ["add", 2], ["add", 3]]) send(type, item ?? 0);
  await shop.advance("1m");
  expect([cart.getState().items, shop.deadLetters]).toEqual([[2, 3], []]);
});

test.each(["failAtOnce", "failLater"])("%s deletes nothing", async method => {
  const { cart } = await open();
  await expect(cart.remote[method]()).rejects.toThrow("no");
  expect(await cart.remote.add("new")).toBe(2);
});

test("a cancelled method deletes nothing", async () => {
  const { cart, send } = await open();
  send("closeSlowly");
  await cart.cancel();
  expect(await cart.remote.add("new")).toBe(2);
});

test("messages and requests that the method did not await are delivered", async () => {
  const { shop, cart, paid } = await open(4);
  await cart.remote.notify();
  await shop.advance("5m");
  expect([paid, cart.getState().items, shop.deadLetters]).toEqual([["not awaited"], ["own"], []]);
  expect(cart.emittedMessages).toContainEqual({ type: "pay", args: ["one-way"] });
});

test("a running method finishes, and a later concurrent one waits for the new object", async () => {
  const { shop, cart, paid, send } = await open();
  send("paySlowly");
  send("closeNow");
  send("addNow", "new");
  await shop.advance("1m");
  expect([paid, cart.getState().items]).toEqual([["slow"], ["new"]]);
});

test("a method that waits for a condition is cancelled and reported", async () => {
  const { cart, send } = await open();
  send("watch");
  send("close");
  expect(cart.status).toBe("completed");
  expect(cart.unresolved.join()).toContain("watch");
});

test("neither a queued due time nor a timer brings the actor back", async () => {
  const { shop, cart, paid, send } = await open();
  send("subscribe");
  send("closeSlowly");
  await shop.advance("5m");
  expect([cart.status, paid, shop.deadLetters]).toEqual(["completed", [], []]);
});

test("a timer can delete the actor, and a child that nothing awaits is undone", async () => {
  const { shop, cart, paid, send } = await open();
  send("hold");
  send("closeLater");
  await shop.advance("2m");
  expect([cart.status, paid]).toEqual(["completed", ["hold", "release"]]);
  expect(cart.unresolved.join()).toContain("use `start`");
});

test("a keyed result outlives the actor until it expires", async () => {
  const { shop, cart } = await open();
  const results = [];
  for (const pause of ["1s", "30d", "61d", "1s"]) {
    results.push(await cart.remote.payOnce());
    await cart.remote.close();
    await shop.advance(pause);
  }
  expect(results).toEqual([1, 1, 1, 2]);
});

test("a workflow cannot delete itself", () => {
  const run = new Misuse();
  expect(run.status).toBe("suspended");
  expect(run.error.message).toContain("only for actors");
});
