// What a receiver or a stored result has lost must not pass for something that never existed.

import { serve } from "../mocks.js";
import { endOf, paths, run } from "../runs.js";
import { Billing, Booking, Rerun } from "./forgetting.js";

const charges = requests => paths(requests).filter(path => path === "charges").length;

describe("a step with `rerun`", () => {
  test.each([["inDoubt", "charges"], ["beforeRead", "receipts"], ["beforeBug", ""]])("asks before a late resume resends a write: %s", async (form, failing) => {
    const worker = new Rerun({ input: form });
    const requests = await serve(worker, ({ path }) => (path === failing ? 500 : 200));
    await worker.advance("3d");
    expect(worker.status).toBe("suspended");
    const sent = charges(requests);
    await worker.resume();
    await worker.advance("1s");
    expect(endOf(worker)).toMatch(/^suspended: E0362 .* key may have expired/);
    expect(charges(requests)).toBe(sent);
    await worker.resume({ resend: true });
    await worker.advance("1m");
    expect(charges(requests)).toBeGreaterThan(sent);
  });

  test("stops before the key of a write that precedes its poll expires", async () => {
    const { worker } = await run(Rerun, "beforePoll", [], "25h");
    expect(endOf(worker)).toMatch(/^suspended: E0362 .*charges.* key may have expired/);
  });

  test("polls with a write for days", async () => {
    const worker = new Rerun({ input: "poll" });
    let isDone = false;
    await serve(worker, ({ path }, count) => (path === "status" && count % 10 === 0 ? 503 : { body: { isDone } }));
    await worker.advance("3d");
    isDone = true;
    await worker.advance("3h");
    expect(endOf(worker)).toBe("completed");
  });
});

test.each([["POST", 404, 1], ["POST", 410, 0], ["DELETE", 404, 0]])("an undo whose %s gets %i leaves %i reports", async (method, status, reports) => {
  const { worker } = await run(Booking, method, [200, status]);
  expect([worker.status, worker.unresolved.length]).toEqual(["failed", reports]);
});

describe("the duplicate of a keyed step", () => {
  async function billing() {
    const worker = new Billing({ key: "ann" });
    return { remote: worker.remote, worker, requests: await serve(worker, () => 200) };
  }

  test.each(["instance", "nested", "inSet"])("gets the fields of an instance intact: %s", async form => {
    const { remote, requests } = await billing();
    expect([await remote.fields(form), await remote.fields(form), requests.length]).toEqual([[0, 80], [0, 80], 1]);
  });

  test.each(["instance", "nested", "inSet"])("stops at a getter: %s", async form => {
    const { remote } = await billing();
    expect(await remote.cents(form)).toBe(500);
    await expect(remote.cents(form)).rejects.toThrow("lacks the getters");
  });

  test("gets the form that `toJSON` chooses", async () => {
    const { remote } = await billing();
    await remote.price().catch(() => {});
    expect(await remote.price()).toBe("https://a.example/");
  });

  test("stops if the result has a cycle", async () => {
    const { remote } = await billing();
    await remote.cycle();
    await expect(remote.cycle()).rejects.toThrow("could not be stored");
  });
});
