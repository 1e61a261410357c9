// A retry of a command tree never performs a write under a second key.

import { serve } from "../mocks.js";
import { endOf } from "../runs.js";
import { Batch, Before, Counted, EachRetried, InBranch, InState, Keyed, Messages, OneWay, Quoted, Random, Stamped, Undone } from "./trees.js";

/** Runs a tree whose first shipment gets no answer. Returns it, and the keys that the bank has seen. */
async function run(Tree, bank = () => "paid") {
  const worker = new Tree();
  const keys = new Set();
  let [charges, shipments] = [0, 0];
  await worker.answer("Bank", (_, { key }) => (keys.add(key), bank(++charges)));
  await worker.answer("Shipping", () => (++shipments > 1 ? "sent" : undefined));
  await worker.answer("Refunds", () => "refunded");
  await serve(worker, (_, count) => ({ body: count }));
  await worker.advance("1m");
  return { worker, keys };
}

const silentOnce = count => (count > 1 ? "paid" : undefined);

describe("a retry stops, without `otherwise`, before it changes", () => {
  test.each([["the time", Stamped], ["a counter", Counted]])("%s in a write that is in doubt", async (_, Tree) => {
    const { worker, keys } = await run(Tree, silentOnce);
    expect(endOf(worker)).toMatch(/^failed: E0364 .* may have taken effect/);
    expect(keys.size).toBe(1);
  });

  test.each([
    ["a random id", Random], ["a one-way request", OneWay], ["a time from a state", InState], ["a request in a branch", InBranch],
    ["the answer to a read", Quoted],
  ])("%s in a completed write", async (_, Tree) => {
    const { worker, keys } = await run(Tree);
    expect(endOf(worker)).toMatch(/^failed: E0364 .* has taken effect/);
    expect(keys.size).toBe(1);
  });
});

describe("a retry continues", () => {
  test.each([
    ["with an explicit key", Keyed, 1], ["with a time from before the attempt", Before, 1], ["after an undo", Undone, 2],
    ["through a long loop", Batch, 40],
  ])("%s", async (_, Tree, effects) => {
    const { worker, keys } = await run(Tree);
    expect([endOf(worker), worker.result, keys.size]).toEqual(["completed", undefined, effects]);
  });

  test("for each item separately", async () => {
    const { worker, keys } = await run(EachRetried, count => (count % 2 ? undefined : "paid"));
    expect([endOf(worker), keys.size]).toEqual(["completed", 2]);
  });

  test("with a new message", async () => {
    const { worker, keys } = await run(Messages);
    for (const order of [1, 2]) {
      await worker.send({ order });
      await worker.advance("1m");
    }
    expect([endOf(worker), keys.size]).toEqual(["completed", 2]);
  });
});
