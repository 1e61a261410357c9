// Behaviour on which programs without `"retries": "requests"` rely.

import { serve } from "../mocks.js";
import { endOf, run } from "../runs.js";
import { Changing, Ledger, Login, Remove, Skipping, Stars } from "./workers.js";

test("an expired token is replaced although its issuer honours keys", async () => {
  const worker = new Login();
  let expired;
  await serve(worker, ({ path, key, headers }, count) => {
    if (path === "tokens") return { body: { token: `token-${key}` } };
    expired ??= headers.authorization;
    return count === 2 ? 429 : headers.authorization === expired ? 401 : 200;
  });
  await worker.advance("1h");
  expect(endOf(worker)).toBe("completed");
});

test("a `catch` around a step sees throttling with 403", async () => {
  const { worker } = await run(Stars, undefined, Array(100).fill({ status: 403, headers: { "x-ratelimit-remaining": "0" } }), "1m");
  expect([endOf(worker), worker.result]).toEqual(["completed", 403]);
});

test("a `catch` around a step sees the 404 of a resent DELETE", async () => {
  const { worker } = await run(Remove, undefined, [504, 404]);
  expect([endOf(worker), worker.result]).toEqual(["completed", 404]);
});

test("a bug after a read suspends a method that has no caller", async () => {
  const ledger = new Ledger();
  await serve(ledger, () => 200);
  await ledger.processMessage({ type: "book", args: [] });
  expect([ledger.status, ledger.deadLetters.length]).toEqual(["suspended", 0]);
});

test.each([
  ["time", ["other contents"]],
  ["middle", ["other contents"]],
  ["account", ["other headers"]],
  ["token", ["other credentials"]],
  ["attempt", []],
  ["nothing", []],
])("a retry is reported only if it is a guess (changed: %s)", async (part, reports) => {
  const { worker } = await run(Changing, part, [504]);
  expect([endOf(worker), worker.unresolved]).toEqual(["completed", reports.map(text => expect.stringContaining(text))]);
});

test("a step that a caught error has skipped is reported", async () => {
  const { worker } = await run(Skipping, undefined, []);
  expect([endOf(worker), worker.unresolved]).toEqual(["completed", [expect.stringContaining("it was skipped")]]);
});
