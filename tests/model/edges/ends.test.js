// The end of a run reports the work that it cuts off, and nothing else.

import { serve } from "../mocks.js";
import { SILENT, paths, run } from "../runs.js";
import { Idle, Login, Notified, Order, Race, Siblings } from "./ends.js";

const FORMS = ["step", "keyed", "request", "read", "outliving", "outlivingRead", "inner", "sleeping", "later"];

/** Starts a workflow whose requests to `slow` get this answer. */
async function withSlow(Workflow, input, answer) {
  const worker = new Workflow({ input });
  await serve(worker, ({ path }) => (path === "slow" ? answer : 200));
  await worker.advance(500);
  return [worker.status, worker.unresolved];
}

describe("work that nothing awaits", () => {
  test.each(FORMS)("is reported if it is unfinished: %s", async form => {
    const { worker } = await run(Login, { form }, [SILENT], 0);
    expect(worker.result).toBe("welcome");
    expect(worker.unresolved).toEqual([expect.stringMatching(/^cut off at .*audit.*`run` returned before it had finished/)]);
  });

  test.each(FORMS)("is not reported once it has finished: %s", async form => {
    const { worker, requests } = await run(Login, { form, delay: "1m" }, [503]);
    expect([worker.result, paths(requests), worker.unresolved]).toEqual(["welcome", ["audit", "audit"], []]);
  });

  test("a child is reported, also that of a method", async () => {
    const [order, notified] = [new Order({ input: "1m" }), new Notified()];
    await notified.remote.finish();
    for (const { status, unresolved } of [order, notified]) {
      expect([status, unresolved]).toEqual(["completed", [expect.stringContaining("cut off at a child Receipt")]]);
    }
  });

  test("a timer or a sleep is not reported", async () => {
    const { worker, requests } = await run(Idle, undefined, []);
    expect([worker.result, requests, worker.unresolved]).toEqual(["done", [], []]);
  });
});

describe("the loser of a race", () => {
  test.each(["mirrors", "steps", "child", "cancelling"])("is not reported without a write: %s", async form => {
    expect(await withSlow(Race, form, SILENT)).toEqual(["completed", []]);
  });

  test.each(["deadline", "bare"])("is reported after a deadline only if it may have written: %s", async form => {
    expect(await withSlow(Race, form, 504)).toEqual(["completed", [expect.stringContaining("may have taken effect")]]);
    expect(await withSlow(Race, form, 429)).toEqual(["completed", []]);
  });

  test("is reported if it is the unsent write of a pool", async () => {
    expect(await withSlow(Race, "pool", 429)).toEqual(["completed", [expect.stringContaining('cut off at step "mail"')]]);
  });
});

test("the rest of a rejected `Promise.all` is reported", async () => {
  expect(await withSlow(Siblings, false, 504)).toEqual(["failed", [expect.stringContaining('outcome unknown at step "charge"')]]);
  expect(await withSlow(Siblings, true, 504)).toEqual(["completed", [expect.stringContaining('cut off at step "charge"')]]);
});
