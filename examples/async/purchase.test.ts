import type { PaymentService } from "./payments.ts";
import { Inventory, Purchase } from "./purchase.ts";

const WEEK = 7 * 24 * 3_600_000;

async function start(charge: () => unknown = () => ({ receipt: "r-1" })): Promise<InstanceType<typeof Purchase>> {
  const purchase = new Purchase({ key: "p-1", config: { id: "p-1", item: "lamp", cents: 1250 } });
  await purchase.answer("Inventory", { reserve: () => null, restock: () => 1 });
  await purchase.answer<PaymentService>("Payments", { charge, refund: () => null });
  return purchase;
}

const steps = (purchase: InstanceType<typeof Purchase>): string[] => purchase.emittedMessages.map(message => message.type);

test("a shipped purchase completes", async () => {
  const purchase = await start();
  expect(purchase.labels).toEqual({ phase: "shipping" });
  await purchase.processMessage({ type: "shipped", carrier: "post" });
  expect(purchase.result).toEqual({ receipt: "r-1", carrier: "post" });
  expect(steps(purchase)).toEqual(["reserve", "charge"]);
});

test("a purchase that is not shipped within a week is undone in reverse order", async () => {
  const purchase = await start();
  await purchase.advance(WEEK);
  expect(purchase.status).toBe("failed");
  expect(steps(purchase)).toEqual(["reserve", "charge", "refund", "restock"]);
});

test("a cancelled purchase is undone", async () => {
  const purchase = await start();
  await purchase.cancel();
  expect(purchase.status).toBe("cancelled");
  expect(steps(purchase)).toEqual(["reserve", "charge", "refund", "restock"]);
});

test("a charge is retried with the same idempotency key", async () => {
  const replies = [refuse(503), { receipt: "r-2" }];
  const purchase = await start(() => replies.shift());
  await purchase.advance(10_000);
  const keys = purchase.emitted.filter(sent => sent.message.type === "charge").map(sent => sent.key);
  expect(keys).toEqual([expect.any(String), keys[0]]);
  expect(purchase.getState()).toEqual({ phase: "shipping" });
});

test("a reservation reduces the stock", async () => {
  const lamps = new Inventory({ key: "lamp" });
  await lamps.processMessages([{ type: "restock", args: [2] }, { type: "reserve" }]);
  expect(lamps.getState()).toEqual({ count: 1 });
});
