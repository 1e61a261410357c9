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

async function publish(editor, method) {
  const worker = new Page({ input: editor });
  await serve(worker, (_, count) => [200, 503, 401][count - 1] ?? 200);
  void worker.remote[method]();
  await worker.advance("1m");
  return worker;
}

test.each([
  [null, "edit"], [null, "editLater"], ["branch", "read"], ["step", "read"],
])("a function that runs again does not take a later edit for published: %s, %s", async (editor, method) => {
  const worker = await publish(editor, method);
  expect([worker.status, worker.error.message]).toEqual(["suspended", expect.stringContaining("other code may have changed")]);
});

test("a method that only reads does not keep a function from running again", async () => {
  expect((await publish(null, "read")).result).toBe(1);
});
