// Ordinary code whose effects must be neither repeated, lost nor undone on a guess.

import { serve } from "../mocks.js";
import { SILENT, paths, run } from "../runs.js";
import { Alerting, Cancellation, Loop, Outbox, Payouts, Seats, Trip } from "./assumptions.js";

test.each([["logged", 400], ["logged", 401], ["announced", 400], ["locked", 401], ["alternatives", 400]])(
  "an expired key does not refund the flight: %s, %i",
  async (form, status) => {
    const worker = new Trip({ input: form });
    let isRepaired = false;
    await worker.answer("Audit", () => null);
    const requests = await serve(worker, ({ path }) => (path === "inns" ? 422 : path === "hotels" && !isRepaired ? status : 200));
    await worker.advance("1m");
    expect(paths(requests)).not.toContain("refunds");
    isRepaired = true;
    await worker.resume();
    await worker.advance("1s");
    // The function runs again, and Troupe cannot tell whether the call after the rejection has replaced the booking.
    if (worker.error?.code === "E0364") await worker.resume({ resend: true });
    await worker.advance("1m");
    expect([worker.status, paths(requests).includes("refunds")]).toEqual(["completed", false]);
  },
);

test.each(["racedMethod", "racedChild", "cancelledChild", "childWithTimeout", "bareCall", "insideStep"])("a loop charges once although its next call is slow: %s", async form => {
  const project = deployProject();
  let charges = 0;
  await project.answer("Http", ({ url }) => (url.endsWith("charges") ? { status: 200, body: String(++charges) } : SILENT));
  const loop = project.start(Loop, "1", form);
  await project.advance("1m");
  expect([charges, loop.error?.code]).toEqual([1, "E0364"]);
});

test.each(["idempotency-key", "stripe-account", "authorization"])("a write does not get the key of one with another header: %s", async header => {
  const { worker, requests } = await run(Payouts, header, [SILENT], "1m");
  const keys = requests.map(({ key, headers }) => headers["idempotency-key"] ?? key);
  expect(new Set(keys).size).toBe(keys.length);
  // Nothing has settled the first payout.
  expect([worker.status === "suspended" || keys.length === 2, worker.unresolved.length]).toEqual([true, 1]);
});

test("a run that fails sends the alert that it has begun", async () => {
  const { worker, requests } = await run(Alerting, undefined, []);
  expect([worker.status, paths(requests)]).toEqual(["failed", ["alerts"]]);
});

test.each(["withUndo", "inner", "stored"])("a step returns the object of a field, and not a copy: %s", async form => {
  expect((await run(Seats, form, [])).worker.result).toBe(true);
});

test.each(["helper", "takenBefore", "status"])("a new token does not repeat an assignment over what other messages have stored: %s", async form => {
  const worker = new Outbox({ input: form });
  const requests = await serve(worker, (_, count) => [503, 401][count - 1] ?? 200);
  await worker.remote.add(3);
  await worker.remote.stop();
  await worker.advance("1m");
  expect(worker.status).toBe("suspended");
  await worker.resume();
  await worker.advance("1m");
  const batch = requests.find(({ path }) => path === "batches").body;
  expect([batch, worker.result]).toEqual(form === "status" ? ["[]", { items: [1, 2, 3], status: "stopped" }] : ["[1,2]", { items: [3], status: "stopped" }]);
});

test("the 404 of a resent DELETE does not stand in for its lost answer", async () => {
  const { worker, requests } = await run(Cancellation, undefined, [504, 404]);
  expect(worker.error?.code).toBe("E0362");
  await worker.resume({ answer: null });
  await worker.advance("1s");
  expect([worker.status, paths(requests).at(-1)]).toEqual(["completed", "refunds"]);
});
