// The retries of a command tree, as a mock sees them.

import { Charge } from "./trees.js";

test.each([["an error", refuse(503)], ["a timeout", undefined]])("a mock gets the retry after %s of a call with `unless`", async (_, first) => {
  const replies = [first, "paid"];
  const charge = new Charge();
  await charge.answer("Bank", () => replies.shift());
  await charge.advance("10m");
  expect(charge.result).toBe("paid");
});
