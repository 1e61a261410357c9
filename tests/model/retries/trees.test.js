// A retry of a command tree never performs a write under a second key.

import { serve } from "../mocks.js";
import { endOf } from "../runs.js";
import { Batch, Before, Counted, EachRetried, InBranch, InState, Keyed, Messages, OneWay, Quoted, Random, Stamped, Undone } from "./trees.js";

const charges = worker => new Set(worker.emitted.filter(({ to }) => to === "Bank").map(({ key }) => key)).size;

/** Runs a tree whose first shipment gets no answer. */
async function run(Tree, bank = () => "paid") {
  const worker = new Tree();
  let [calls, shipments] = [0, 0];
  await worker.answer("Bank", () => bank(++calls));
  await worker.answer("Shipping", () => (++shipments > 1 ? "sent" : undefined));
  await worker.answer("Refunds", () => "refunded");
  await serve(worker, (_, count) => ({ body: count }));
  await worker.advance("1m");
  return worker;
}

const silentOnce = count => (count > 1 ? "paid" : undefined);

describe("a retry stops, without `otherwise`, before it changes", () => {
  test.each([["the time", Stamped], ["a counter", Counted]])("%s in a write that is in doubt", async (_, Tree) => {
    const worker = await run(Tree, silentOnce);
    expect(endOf(worker)).toMatch(/^failed: E0364 .* may have taken effect/);
    expect(charges(worker)).toBe(1);
  });

  test.each([
    ["a random id", Random], ["a one-way request", OneWay], ["a time from a state", InState], ["a request in a branch", InBranch],
    ["the answer to a read", Quoted],
  ])("%s in a completed write", async (_, Tree) => {
    const worker = await run(Tree);
    expect(endOf(worker)).toMatch(/^failed: E0364 .* has taken effect/);
    expect(charges(worker)).toBe(1);
  });
});

describe("a retry continues", () => {
  test.each([
    ["with an explicit key", Keyed, 1], ["with a time from before the attempt", Before, 1], ["after an undo", Undone, 2],
    ["through a long loop", Batch, 40],
  ])("%s", async (_, Tree, effects) => {
    const worker = await run(Tree);
    expect([endOf(worker), worker.result, charges(worker)]).toEqual(["completed", undefined, effects]);
  });

  test("for each item separately", async () => {
    const worker = await run(EachRetried, count => (count % 2 ? undefined : "paid"));
    expect([endOf(worker), charges(worker)]).toEqual(["completed", 2]);
  });

  test("with a new message", async () => {
    const worker = await run(Messages);
    for (const order of [1, 2]) {
      await worker.processMessage({ order });
      await worker.advance("1m");
    }
    expect([endOf(worker), charges(worker)]).toEqual(["completed", 2]);
  });
});
