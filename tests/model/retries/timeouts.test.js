// Timeouts that a script sets itself.

import { serve } from "../mocks.js";
import { SILENT, effects, endOf, paths, run } from "../runs.js";
import { Offer as WithAttempts } from "./offer-attempts.js";
import { Offer as WithFallback } from "./offer-fallback.js";
import { Offer } from "./offer.js";
import { Billing, Budget, Fallback, Fan, Handled, Lookup, Meals, RacedCall, RetryLoop, Stoppable } from "./timeouts.js";

const OK = { status: 200, body: "{}" };

describe("a timeout that the function does not handle", () => {
  test.each(["signal", "timer"])("resends the request, and the function runs once (%s)", async timeout => {
    const { worker, requests } = await run(Billing, { timeout }, [SILENT, 503, SILENT]);
    expect([worker.result, requests.length, effects(requests, "bills"), worker.unresolved]).toEqual([1, 4, 1, []]);
  });

  test.each(["Promise.race", "race"])("lets a slow write finish if the script has not aborted it (%s)", async timeout => {
    const { worker, requests } = await run(Billing, { timeout, options: { idempotent: false } }, [SILENT], "1m");
    await worker.reply("Http", OK);
    expect([endOf(worker), worker.result, requests.length]).toEqual(["completed", 1, 1]);
  });

  test("resends a request that has lost a race, and gets no answer", async () => {
    const read = await run(Lookup, undefined, [SILENT]);
    const write = await run(Billing, { timeout: "Promise.race" }, [SILENT]);
    expect([read.worker.result, write.worker.result, effects(write.requests, "bills")]).toEqual([200, 1, 1]);
  });

  test("counts as an attempt", async () => {
    const { worker, requests } = await run(Fallback, undefined, Array(9).fill(SILENT));
    expect([worker.result, requests.length]).toEqual(["TimeoutError", 3]);
  });

  test("does not resend a write whose receiver ignores keys", async () => {
    const { worker, requests } = await run(Billing, { timeout: "signal", options: { idempotent: false } }, [SILENT]);
    expect([worker.error.code, requests.length]).toEqual(["E0362", 1]);
  });

  test("gives the resend the whole time of a signal that was nearly used up", async () => {
    const { worker, requests } = await run(Budget, undefined, [SILENT, SILENT], "10s");
    await worker.reply("Http", OK);
    expect([worker.result, requests.length]).toEqual([200, 2]);
  });

  test("resends concurrent requests together", async () => {
    const { worker, requests } = await run(Fan, undefined, [SILENT, SILENT, SILENT], "7s");
    expect([endOf(worker), requests.length, effects(requests, "mails")]).toEqual(["completed", 6, 3]);
  });

  test("sends nothing after a cancellation during its backoff", async () => {
    const { worker, requests } = await run(Billing, { timeout: "signal" }, [SILENT], "5200ms");
    await worker.cancel();
    await worker.advance("1h");
    expect([worker.status, requests.length]).toEqual(["cancelled", 1]);
  });
});

describe("a timeout that the script handles", () => {
  test("takes effect", async () => {
    const { worker, requests } = await run(Handled, undefined, [SILENT]);
    expect([worker.result, requests.length]).toEqual(["cached", 1]);
  });

  test("does not let its retry loop repeat an earlier write", async () => {
    const { worker, requests } = await run(RetryLoop, undefined, [200, SILENT]);
    expect([worker.error.code, paths(requests)]).toEqual(["E0364", ["charges", "receipts"]]);
  });

  test("is reported if an equal write follows hours later", async () => {
    const { worker } = await run(Meals, undefined, [SILENT], "1d");
    expect(worker.unresolved).toEqual([expect.stringContaining("was taken for the retry")]);
  });

  test.each([[false, 1], [true, 0]])("is reported if it repeats a call of a worker (awaited: %s)", async (isAwaited, reports) => {
    const worker = new RacedCall({ input: isAwaited });
    await worker.advance("5s");
    await worker.answer("Account", () => "done");
    expect([worker.status, worker.unresolved.filter(it => it.includes("called again")).length]).toEqual(["completed", reports]);
  });

  test("is no reason to resend what an interval has aborted on purpose", async () => {
    const worker = new Stoppable();
    const requests = await serve(worker, () => SILENT);
    await worker.remote.stop();
    await worker.advance("1h");
    expect([worker.status, requests.length]).toEqual(["completed", 1]);
  });
});

describe("after a fix of the options of a step that has timed out", () => {
  async function resumeWith(Fixed) {
    const { worker } = await run(Offer, undefined, Array(20).fill(SILENT), "10s");
    expect(worker.error.code).toBe("E0361");
    await worker.resume(Fixed);
    return worker;
  }

  test("the run does not hang if the fix adds `otherwise`", async () => {
    const worker = await resumeWith(WithFallback);
    await worker.advance("10m");
    expect(worker.error.code).toBe("E0361");
  });

  test("the step continues if the fix adds attempts", async () => {
    const worker = await resumeWith(WithAttempts);
    await worker.reply("Http", OK);
    expect(worker.result).toBe(200);
  });
});
