// The amount of work between two inputs does not decide whether a run succeeds, but an endless loop still stops.

import { serve } from "../mocks.js";
import { effects, endOf, paths, run } from "../runs.js";
import { Import } from "./import.js";
import { Import as Faster } from "./import-faster.js";
import { Import as Same } from "./import-fixed.js";
import { Import as Slower } from "./import-slower.js";
import { Billing, Copy, Interrupted, LargeReply, Loop, Ordered, Settled, Spin, Sum, Wide, Woken } from "./long-turns.js";

/** Their work takes about 50 turns. */
const MANY_ITEMS = 250;

const keyCount = worker => new Set(worker.emitted.map(({ key }) => key)).size;

test("a wide `forEach` performs each item once", async () => {
  const { worker, requests } = await run(Wide, MANY_ITEMS, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", MANY_ITEMS]);
  expect([requests.length, keyCount(worker)]).toEqual([MANY_ITEMS, MANY_ITEMS]);
});

test("a wide `forEach` starts no item after one that has thrown", async () => {
  const { worker } = await run(Interrupted, undefined, []);
  expect(worker.result).toEqual([0, 1, 2, 3, 4, 5]);
});

test("the items of a `forEach` start in their order", async () => {
  const { worker } = await run(Ordered, undefined, []);
  expect(worker.result).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8]);
});

test("the work of a workflow that a message has woken is divided", async () => {
  const worker = new Woken();
  await worker.processMessage({ type: "open", args: [] });
  await worker.advance("1s");
  expect([endOf(worker), worker.result]).toEqual(["completed", 40]);
});

test("a retry can take as many turns as its recorded answers did", async () => {
  const { worker, requests } = await run(Copy, MANY_ITEMS, []);
  expect([endOf(worker), worker.result, effects(requests, "pages")]).toEqual(["completed", 2, MANY_ITEMS]);
  expect(requests.filter(({ path }) => path === "pages/0")).toHaveLength(1);
});

test("a loop that awaits continues in further turns", async () => {
  const { worker } = await run(Loop, MANY_ITEMS, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", MANY_ITEMS]);
});

/** Numbers of items whose work fits into an extended turn, and exceeds it. */
const [WITHIN_EXTENSION, BEYOND_EXTENSION] = [20, 60];

for (const count of [WITHIN_EXTENSION, BEYOND_EXTENSION]) {
  const handlers = [["allSettled", false], ["allSettled", true], ["callback", false], ["catch", false], ["any", false]];
  test.each(handlers)(`a bug beside ${count} long jobs reaches the handler %s (in a step: %s)`, async (handler, isInStep) => {
    const { worker } = await run(Settled, { handler, count, isInStep }, []);
    expect([endOf(worker), worker.result]).toEqual(["completed", ["TypeError"]]);
  });

  test.each(["none", "finally", "rethrow"])(`a bug beside ${count} long jobs suspends its run with the handler %s`, async handler => {
    const { worker } = await run(Settled, { handler, count }, []);
    expect(worker.status).toBe("suspended");
  });
}

const uncaught = [["none", BEYOND_EXTENSION], ["finally", BEYOND_EXTENSION], ["rethrow", WITHIN_EXTENSION], ["aggregate", WITHIN_EXTENSION]];
test.each(uncaught)("a resume repeats the turn of a bug with the handler %s beside %s long jobs", async (handler, count) => {
  const { worker } = await run(Settled, { handler, count }, [], "2d");
  expect(worker.status).toBe("suspended");
  await worker.resume();
  await worker.advance("1m");
  expect([endOf(worker), worker.result?.length]).toEqual(["completed", count]);
});

test("a bug in the loser of a race does not stop the long jobs beside it", async () => {
  const { worker } = await run(Settled, { handler: "race", count: WITHIN_EXTENSION }, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", ["winner"]]);
});

test("a reply waits for the work before it", async () => {
  const worker = new LargeReply({ input: 20 });
  await serve(worker, () => ({ status: 200, body: "x".repeat(300_000) }));
  await worker.advance("1s");
  expect([endOf(worker), worker.result]).toEqual(["completed", 20]);
});

test("a job can compute for longer than a turn", async () => {
  const { worker } = await run(Sum, 3_000_000, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", 4_500_001_500_000]);
});

test("an endless loop suspends its run", async () => {
  const { worker } = await run(Spin, undefined, []);
  expect([worker.status, worker.error.code]).toEqual(["suspended", "E0402"]);
  expect(worker.error.message).toContain(String(64 << 20));
});

test("a method can start a wide `forEach`", async () => {
  const worker = new Billing();
  const requests = await serve(worker, () => 200);
  await worker.processMessage({ type: "charge", args: [20] });
  await worker.advance("1s");
  expect([requests.length, keyCount(worker), worker.getState().runs]).toEqual([20, 20, 1]);
});

test("a method can start more steps than fit into the limits of a turn", async () => {
  const worker = new Billing();
  const requests = await serve(worker, () => 200);
  await worker.processMessage({ type: "chargeTogether", args: [WITHIN_EXTENSION] });
  await worker.advance("1s");
  expect([requests.length, keyCount(worker), worker.getState().runs]).toEqual([WITHIN_EXTENSION, WITHIN_EXTENSION, 1]);
});

test("a method can compute for longer than those limits", async () => {
  const worker = new Billing();
  await worker.processMessage({ type: "compute", args: [WITHIN_EXTENSION] });
  expect([worker.deadLetters, worker.getState().runs]).toEqual([[], WITHIN_EXTENSION]);
});

test.each([
  ["spin", [], "await sleep(0)"],
  ["compute", [BEYOND_EXTENSION], "await sleep(0)"],
  ["compute", [WITHIN_EXTENSION, true], "property"],
])("the method `%s` with %j, which has made no call, is rolled back as a whole", async (type, args, message) => {
  const worker = new Billing();
  await worker.processMessage({ type, args });
  await worker.advance("1s");
  expect(JSON.stringify(worker.deadLetters)).toContain(message);
  expect([worker.status, worker.getState().runs]).toEqual(["waiting", 0]);
});

test.each([["the same", Same], ["fewer", Faster], ["more", Slower]])("a fix that needs %s turns continues a run with a divided past", async (_, Fixed) => {
  const { worker, requests } = await run(Import, undefined, []);
  expect([worker.status, paths(requests)]).toEqual(["suspended", ["rows/1"]]);
  await worker.resume(Fixed);
  await worker.advance("1m");
  expect([endOf(worker), paths(requests)]).toEqual(["completed", ["rows/1", "rows/2"]]);
});
