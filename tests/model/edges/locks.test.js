// A cancellation interrupts code that holds a lock, which an undo then needs.

import { serve } from "../mocks.js";
import { effects, paths } from "../runs.js";
import { Mailing, Shipment, Shipper } from "./locks.js";

const STARTS = {
  workflow: kind => new Shipment({ input: kind }),
  actor(kind) {
    const worker = new Shipper();
    worker.processMessage({ type: "ship", args: [kind] });
    return worker;
  },
};

async function cancelDuringLabel(worker) {
  const requests = await serve(worker, (_, count) => (count === 2 ? 504 : 200));
  await worker.cancel();
  await worker.advance("1h");
  return requests;
}

describe.each(Object.keys(STARTS))("a cancelled %s", type => {
  test("undoes its steps if a limiter frees its slot after `catch`", async () => {
    const worker = STARTS[type]("limiter");
    const requests = await cancelDuringLabel(worker);
    expect(paths(requests)).toEqual(["charges", "labels", "labels", "voids", "refunds"]);
    expect(effects(requests, "labels")).toBe(1);
    expect(worker.unresolved.filter(line => !line.startsWith("cut off"))).toEqual([]);
  });

  test.each([
    [{ answer: {} }, 0],
    [{ fail: "no refund is possible" }, 1],
  ])("stops if a lock stays taken, and continues after %j", async (decision, failedUndos) => {
    const worker = STARTS[type]("leaking");
    const requests = await cancelDuringLabel(worker);
    expect([worker.status, worker.error.message]).toEqual(["suspended", expect.stringContaining("release that in `finally`")]);
    await worker.resume(decision);
    await worker.advance("1m");
    expect([worker.status === "suspended", paths(requests)]).toEqual([false, ["charges", "labels"]]);
    expect(worker.unresolved.filter(line => line.includes("no refund is possible"))).toHaveLength(failedUndos);
  });
});

test("a limiter around steps starts no further step after a cancellation", async () => {
  const worker = new Mailing();
  const requests = await serve(worker, () => 503);
  await worker.cancel();
  await worker.advance("1m");
  expect([worker.status, paths(requests)]).toEqual(["cancelled", ["ann"]]);
});
