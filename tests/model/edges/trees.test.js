// The retries and the reports of a command tree.

import { Charge, Trip } from "./trees.js";

test.each([["an error", refuse(503)], ["a timeout", undefined]])("a mock gets the retry after %s of a call with `unless`", async (_, first) => {
  const replies = [first, "paid"];
  const charge = new Charge();
  await charge.answer("Bank", () => replies.shift());
  await charge.advance("10m");
  expect(charge.result).toBe("paid");
});

test("a saga reports the child that its failure interrupts", async () => {
  const trip = new Trip();
  await trip.advance("1m");
  expect(trip.unresolved).toEqual([expect.stringContaining("the child Reserve was running")]);
});
