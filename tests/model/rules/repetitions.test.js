// What a failure, a timeout or a cancellation must not repeat or lose.

import { serve } from "../mocks.js";
import { SILENT, effects, paths, run } from "../runs.js";
import { Batches, Fallback, Loop, Mailing, Throttled } from "./repetitions.js";

test.each(["bareRead", "racedRead", "racedWrite", "innerStep"])("a loop stops before it charges again after a timeout: %s", async form => {
  const { worker, requests } = await run(Loop, form, [200, SILENT], "1m");
  expect([worker.error.code, effects(requests, "charges")]).toEqual(["E0364", 1]);
});

test("a function stops before it replaces a write that has lost a race", async () => {
  const { worker, requests } = await run(Fallback, undefined, [SILENT], "1m");
  expect([worker.error.code, paths(requests)]).toEqual(["E0364", ["slow"]]);
});

test.each([
  { middle: 10, end: 700, refused: [701], problem: "has succeeded before" },
  { middle: 10, end: 20, refused: [1, 21], problem: "has succeeded before" },
  { middle: 4100, end: 4700, refused: [4701], problem: "more writes than" },
])("a batch that ends at $end is not paid again", async ({ middle, end, refused, problem }) => {
  const worker = new Batches({ input: [middle, end] });
  let count = 0;
  await worker.answer("Bank", () => (refused.includes(++count) ? refuse(new Error("closed")) : null));
  expect([worker.error.message, count]).toEqual([expect.stringContaining(problem), end + 1]);
});

test("a cancellation ends a step with an undo that has not acted", async () => {
  const worker = new Throttled();
  const requests = await serve(worker, () => 429);
  await worker.advance("10s");
  const before = requests.length;
  await worker.cancel();
  await worker.advance("1h");
  expect([worker.status, requests.length]).toEqual(["cancelled", before]);
});

test("the end of a run waits for a sleep that a step has begun", async () => {
  const { worker, requests } = await run(Mailing, undefined, []);
  expect([worker.status, paths(requests)]).toEqual(["completed", ["mails"]]);
});
