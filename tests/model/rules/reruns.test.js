// Other methods run between two tries of a function. The answers 503 and 401 cause the second, for new credentials.

import { serve } from "../mocks.js";
import { paths } from "../runs.js";
import { Order, Page, Plan } from "./reruns.js";

test("a function that runs again does not restore a schedule that another method has deleted", async () => {
  const worker = new Plan();
  const requests = await serve(worker, (_, count) => [503, 401][count - 1] ?? 200);
  void worker.remote.subscribe();
  await worker.advance("100ms");
  await worker.remote.cancel();
  await worker.advance("150m");
  expect(worker.error.message).toContain("repeat its change at its `schedule.set`");
  await worker.resume();
  await worker.advance("150m");
  expect(paths(requests)).toEqual(["welcome", "welcome", "welcome"]);
});

test("a paid order stays paid while its step fetches a new token", async () => {
  const worker = new Order();
  const answers = { login: [{ body: { token: "first-token" } }], charges: [200], receipts: [503, 401] };
  await serve(worker, ({ path }) => answers[path].shift());
  expect(await worker.remote.paid()).toBe(true);
  await worker.advance("20s");
  expect([worker.status, worker.getState().isPaid]).toEqual(["suspended", true]);
});

test("a function that runs again does not take a later edit for published", async () => {
  const worker = new Page();
  await serve(worker, (_, count) => [200, 503, 401][count - 1] ?? 200);
  await worker.remote.edit();
  await worker.advance("1m");
  expect([worker.status, worker.error.message]).toEqual(["suspended", expect.stringContaining("another method may have changed")]);
});
