// A value arrives as it was, or its sender stops.

import { Account, Order, Words } from "./values.ts";

test("a call without a required argument is refused", async () => {
  const account = deployProject().get(Account, "a");
  await expect(account.remote.deposit()).rejects.toThrow("has no argument for `cents`");
  await account.remote.deposit(5);
  expect([account.getState().cents, await account.remote.tag()]).toEqual([5, "undefined"]);
});

test("such a call is a bug of its caller, and undoes nothing", async () => {
  const shop = deployProject();
  const order = await shop.start(Order, "1", {});
  await shop.advance("1m");
  expect([order.status, order.error.code, shop.get(Account, "shop").getState().cents]).toEqual(["suspended", "E0351", 1]);
});

test("a getter does not show NaN as null", async () => {
  const account = deployProject().get(Account, "a");
  expect(() => account.query("average")).toThrow("NaN");
  await account.remote.deposit(6);
  expect(account.query("average")).toBe(6);
});

test("words that need a dictionary are refused", async () => {
  const [english, chinese] = ["It is sunny", "今天天气很好"].map(input => new Words({ input }));
  await Promise.all([english.advance(0), chinese.advance(0)]);
  expect(english.result).toEqual(["It", " ", "is", " ", "sunny"]);
  expect(chinese.error.message).toContain("a text without spaces is not supported");
});
