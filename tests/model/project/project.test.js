import { Bank } from "./bank.js";
import { PRICE, Purchase } from "./workers/purchase.js";
import { Stock } from "./workers/stock.js";

const cart = { item: "apples", count: 3 };
let shop, apples, charges;

beforeEach(async () => {
  [shop, charges] = [deployProject(), []];
  await shop.answer(Bank, { charge: cents => charges.push(cents) });
  apples = shop.get(Stock, "apples");
  await apples.remote.add(10);
});

test("workers reach each other, and share one clock", async () => {
  const [shipped, forgotten] = [shop.start(Purchase, 1, cart), shop.start(Purchase, 2, cart)];
  expect(apples.getState()).toEqual({ count: 4 });
  await shipped.remote.ship();
  await shop.advance("3d");
  expect([shipped.result, forgotten.status, apples.getState().count]).toEqual([7, "failed", 7]);
  expect(charges).toEqual([3 * PRICE, 3 * PRICE, -3 * PRICE]);
  expect([shipped.failures, shop.deadLetters]).toEqual([[], []]);
});

test("a start attaches or conflicts, and gets an early message", async () => {
  await shop.get(Purchase, 1).remote.ship();
  expect(shop.start(Purchase, 1, cart).result).toBe(7);
  expect(shop.start(Purchase, 1, cart).result).toBe(7);
  expect(() => shop.start(Purchase, 1, { ...cart, count: 4 })).toThrow("another input");
  await expect(shop.get(Purchase, 1).remote.ship()).rejects.toThrow("completed");
  expect(charges).toEqual([300]);
});

test("an input that is refused throws, and leaves the key free", () => {
  expect(() => shop.start(Purchase, 1, { ...cart, count: 0 })).toThrow("the cart is empty");
  shop.start(Purchase, 1, cart);
  expect(charges).toEqual([300]);
});

test("a cancelled run undoes its call of another worker", async () => {
  await shop.start(Purchase, 1, cart).cancel();
  expect(apples.getState()).toEqual({ count: 10 });
});

test("a webhook reaches an entry that the test does not import", async () => {
  const event = { id: "evt_1", type: "checkout.completed", customer: "ann", cart };
  expect(await shop.webhook("stripe", event)).toBe("delivered");
  expect(await shop.webhook("stripe", event)).toBe("duplicate");
  expect(await shop.webhook("stripe", { id: "evt_2", type: "ping" })).toBe("ignored");
  await expect(shop.webhook("stripe", { type: "checkout.expired" })).rejects.toThrow("customer");
  expect(shop.get("Customer", "ann").getState()).toEqual({ purchases: 1 });
  expect(shop.get(Purchase, "evt_1").emittedMessages).toContain("paid");
});

test("a failure belongs to its instance and to the project", () => {
  shop.start(Purchase, 1, {});
  expect(apples.failures).toEqual([]);
  expect(shop.failures.map(it => it.worker)).toEqual(["Purchase/1"]);
});

test("refusals have the lines of their steps", async () => {
  await shop.answer(Bank, { charge: () => refuse(402, "declined") });
  expect(shop.start(Purchase, 1, { ...cart, count: 11 }).error.stack[0]).toContain("purchase.js:15");
  expect(shop.start(Purchase, 2, cart).error.stack[0]).toContain("purchase.js:16");
});

test("a caller's text cannot stand for a secret", async () => {
  await shop.answer("Http", () => ({ status: 200 }));
  const { remote } = shop.get("Customer", "ann");
  for (const key of ["troupe_secret_0_3_sms", `Basic ${btoa("me:troupe_secret_0_3_sms")}`]) {
    await expect(remote.notify(key)).rejects.toThrow("placeholder");
  }
  for (const key of ["a tenant's key", `Bearer ${process.env.SIGNING_SECRET}`]) expect(await remote.notify(key)).toBe(200);
});

test("only a literal of the script selects a secret", async () => {
  await shop.answer("Http", () => ({ status: 200 }));
  const { remote } = shop.get("Customer", "ann");
  expect(await remote.copy()).toBe(200);
  await expect(remote.notify("Bearer troupe_secret_0_3_sms")).rejects.toThrow("placeholder");
  for (const client of ["fetch", "call"]) {
    expect(await remote.forward(client)).toBe(200);
    await expect(remote.forward(client, { key: { secret: "sms" } })).rejects.toThrow("unchanged literal");
    await expect(remote.merge(client, { secret: "admin" })).rejects.toThrow("unchanged literal");
  }
});

test("only a worker that is left out can be mocked", async () => {
  expect(() => shop.answer(Stock, {})).toThrow("without");
  const other = deployProject({ without: [Stock] });
  await other.answer(Stock, { add: () => refuse(new Error("closed")) });
  expect(other.start(Purchase, 1, cart).error.message).toContain("closed");
  expect(() => other.get(Stock, "apples")).toThrow("not deployed");
});
