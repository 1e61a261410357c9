// The test API for workflows and actors.

import { Account, Nightly, Order, typed } from "./workflows.ts";

test("valid uses", async () => {
  const order = new Order({ input: { cents: 500 }, key: 7 });
  await order.answer(Account, { deposit: cents => cents + 1 });
  await order.advance("8d");
  await order.advance(1000);
  typed<Promise<boolean>>()(order.remote.ship("DHL-1"));
  typed<{ id: string; at: Date } | undefined>()(order.result);
  await order.resume();
  await order.resume(Order);
  await order.resume({ resend: true });
  await order.resume({ answer: { id: "ch_1" } });
  await order.resume({ fail: "no longer needed" });
  typed<number>()(await new Account({ key: "ann" }).remote.deposit(1));
  typed<number | undefined>()(new Nightly().result);
});

test("mistakes", async () => {
  // @ts-expect-error The input has another type.
  const order = new Order({ input: { cents: "500" } });
  // @ts-expect-error The input is missing.
  void new Order();
  // @ts-expect-error An actor has no input.
  void new Account({ input: 1 });
  // @ts-expect-error This is not a duration.
  await order.advance("8 months");
  // @ts-expect-error The argument has another type.
  await order.remote.ship(1);
  // @ts-expect-error The reason is a string.
  await order.resume({ fail: true });
  // @ts-expect-error There is one decision.
  await order.resume({ resend: true, fail: "no" });
  // @ts-expect-error The actor has no such method.
  await order.answer(Account, { deposti: () => 1 });
});

test("only the names of command trees are global", async () => {
  // @ts-expect-error A workflow imports `step`.
  await step("charge", () => "id");
  // @ts-expect-error The global `send` builds a command, which takes an address.
  send("Bank", {});
});
