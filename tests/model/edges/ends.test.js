// The end of a run waits for the work that the run has begun, and reports what it cuts off.

import { serve } from "../mocks.js";
import { SILENT, paths, run } from "../runs.js";
import { Idle, Login, Notified, Order, Race, Siblings } from "./ends.js";

const FORMS = ["step", "keyed", "request", "read", "outliving", "outlivingRead", "inner", "sleeping", "later"];

/** Starts a workflow whose requests to `slow` get this answer. */
async function withSlow(Workflow, input, answer, duration = 500) {
  const worker = new Workflow({ input });
  await serve(worker, ({ path }) => (path === "slow" ? answer : 200));
  await worker.advance(duration);
  return [worker.status, worker.unresolved];
}

describe("work that nothing awaits", () => {
  test.each(FORMS)("finishes after `run` has returned: %s", async form => {
    const { worker, requests } = await run(Login, { form }, [503], "10s");
    expect([worker.result, paths(requests), worker.unresolved]).toEqual(["welcome", ["audit", "audit"], []]);
  });

  test("cannot change the outcome, and a cancellation ends the wait for it", async () => {
    const { worker } = await run(Login, { form: "step" }, [SILENT], "1s");
    await worker.cancel();
    expect([worker.result, worker.unresolved]).toEqual(["welcome", [expect.stringContaining("cut off")]]);
  });

  test.each(FORMS)("is reported if it takes too long: %s", async form => {
    const { worker } = await run(Login, { form }, [SILENT], "31s");
    expect(worker.result).toBe("welcome");
    expect(worker.unresolved).toEqual([expect.stringMatching(/^cut off at .*audit.*`run` ended/)]);
  });

  test("a child is reported, also that of a method", async () => {
    const [order, notified] = [new Order({ input: "1m" }), new Notified()];
    await notified.remote.finish();
    for (const worker of [order, notified]) {
      await worker.advance("31s");
      expect([worker.status, worker.unresolved]).toEqual(["completed", [expect.stringContaining("cut off at a child Receipt")]]);
    }
  });

  test.each(["interval", "callback", "sleep", "promise", "until", "reminder", "bound", "finally", "alert", "listener", "flag"])("code that waits for a timer is reported: %s", async form => {
    const { worker } = await run(Idle, form, [], 1);
    expect([worker.result, worker.unresolved]).toEqual(["done", [expect.stringMatching(/^cut off at .*\.js:\d+.*waited for a timer/)]]);
  });

  test.each(["throwing", "rejecting", "wrapping", "naming", "returning", "signal", "aborting", "cancelled"])("a timeout is not reported: %s", async form => {
    const { worker } = await run(Idle, form, [], 1);
    expect([worker.result, worker.unresolved]).toEqual(["done", []]);
  });
});

describe("the loser of a race", () => {
  test.each(["mirrors", "cancelling"])("is dropped if it is a read, or was cancelled: %s", async form => {
    expect(await withSlow(Race, form, SILENT)).toEqual(["completed", []]);
  });

  test.each(["readThenWrite", "lateReadThenWrite"])("is reported if code waits for it: %s", async form => {
    expect(await withSlow(Race, form, SILENT)).toEqual(["completed", [expect.stringContaining("other code waited for it")]]);
  });

  test.each(["steps", "child"])("is reported if it may yet write, as in a pool: %s", async form => {
    expect(await withSlow(Race, form, SILENT, "31s")).toEqual(["completed", [expect.stringContaining("cut off at")]]);
  });

  test.each(["deadline", "bare"])("is reported after a deadline only if it may have written: %s", async form => {
    expect(await withSlow(Race, form, 504)).toEqual(["completed", [expect.stringContaining("may have taken effect")]]);
    expect(await withSlow(Race, form, 429)).toEqual(["completed", []]);
  });

  test("is reported if it is the unsent write of a pool", async () => {
    expect(await withSlow(Race, "pool", 429, "31s")).toEqual(["completed", [expect.stringContaining('cut off at step "mail"')]]);
  });
});

test("the rest of a rejected `Promise.all` is reported", async () => {
  const reports = [expect.stringContaining('cut off at step "charge"'), expect.stringContaining('outcome unknown at step "charge"')];
  expect(await withSlow(Siblings, false, 504, "31s")).toEqual(["failed", reports]);
  expect(await withSlow(Siblings, true, 504, "31s")).toEqual(["completed", reports]);
});
