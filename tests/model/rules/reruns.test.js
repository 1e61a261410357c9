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

// The undo log restores a literal although the next try may wait long before it assigns it again.
test.skip("a paid order stays paid while its step fetches a new token", async () => {
  const worker = new Order();
  const answers = { login: [{ body: { token: "first-token" } }], charges: [200], receipts: [503, 401] };
  await serve(worker, ({ path }) => answers[path].shift());
  expect(await worker.remote.paid()).toBe(true);
  await worker.advance("20s");
  expect(await worker.remote.paid()).toBe(true);
});

// The VM does not record which older data a try has read.
test.skip("a function that runs again does not take a later edit for published", async () => {
  const worker = new Page();
  await serve(worker, (_, count) => [200, 503, 401][count - 1] ?? 200);
  await worker.remote.edit();
  await worker.advance("1m");
  expect(worker.result).not.toBe(2);
});
