// Tests of workers: messages and configs are those of the worker under test.

import { Counter, Order, type Bank as BankService } from "./calls.ts";
import { Bank } from "./commands.ts";
import { Exposure, Watches } from "./reactive.ts";

describe("the bank", () => {
  test("takes deposits", async () => {
    const bank = new Bank({ config: { limit: 5, items: [] }, key: 1 });
    await bank.processMessage({ type: "DEPOSIT", amount: 1 });
    await bank.processMessages([{ type: "DEPOSIT", amount: 2 }, { type: "WITHDRAW", amount: 1 }]);
    expect(bank.getState("account")).toMatchObject({ balance: 3 });
    expect(bank.emittedMessages).toContainMessage({ type: "ADD" });
    expect(bank.status).toBe("waiting");
    // @ts-expect-error: no message has that type
    await bank.processMessage({ type: "DEPOSITT", amount: 1 });
    // @ts-expect-error: the config has the wrong type
    new Bank({ config: { limit: "5", items: [] } });
    // @ts-expect-error: no run has that status
    const ended: boolean = bank.status === "over";
  });
});

test("running banks take this script", () => {
  const story = {};
  expect(Bank).toSurvive(story);
  expect(Bank).toSurvive(story, { accept: ["order", "shape"], place: "14=22" });
  // @ts-expect-error: an invalid `accept` value
  expect(Bank).toSurvive(story, { accept: "all" });
});

declare const Rates: Troupe.Address<{ pair: string }, { rate: number }>;

test("the test says what sources say", async () => {
  const watches = new Watches();
  await watches.setSource(stateOf<number>(worker("Risk", "ann"), "score"), 2);
  await watches.setSource(effect(Rates, { pair: "EURUSD" }), { rate: 3 });
  await watches.setSource(Exposure("ann"), new RangeError("unknown"));
  const read: string[] = watches.sources;
  // @ts-expect-error: the function returns a number
  await watches.setSource(Exposure("ann"), "much");
});

test("stubs are answered by objects of methods", async () => {
  const order = new Order({ input: { id: "o-1", cents: 5 } });
  await order.answer("Bank", { charge: (id, cents) => ({ receipt: `${id} ${cents}` }) });
  await order.answer<BankService>("Bank", { charge: (id, cents) => (cents > 5 ? refuse(402) : { receipt: id.trim() }) });
  await order.answer(Counter, { add: amount => amount + 1 });
  await order.answer(Http, request => ({ status: 200, body: request.url }));
  // @ts-expect-error: the actor has no such method
  await order.answer(Counter, { ad: () => 1 });
  // @ts-expect-error: the service has no such method
  await order.answer<BankService>("Bank", { charg: () => null });
  // @ts-expect-error: the result has no such property
  expect(order.result?.reciept).toBe("r-1");

  const counter = new Counter({ key: "apples" });
  await counter.remote.add(3);
  // @ts-expect-error: the argument has the wrong type
  await counter.remote.add("3");
});
