// The chunks that a service streams.

import { endOf } from "../runs.js";
import { Appending as Fixed } from "./chunks-fixed.js";
import { Appending, Discarding, Forwarding, Relay } from "./chunks.js";

const FIRST = { type: "chunks", attempt: 1, offset: 0, chunks: ["a"] };

async function streamTwice(Workflow) {
  const worker = new Workflow();
  await worker.answer("Model", (_, { attempt }) => (attempt < 3 ? working("5s", FIRST) : "done"));
  await worker.advance("5m");
  return worker;
}

test("a stream that starts over after a resend has the next attempt", async () => {
  expect((await streamTwice(Relay)).result).toEqual([1, 2]);
});

test("a handler that would take the chunks twice stops the run until it is fixed", async () => {
  const worker = await streamTwice(Appending);
  expect(endOf(worker)).toMatch(/^suspended: E0207 the stream has started over/);
  await worker.resume(Fixed);
  await worker.advance("5m");
  expect([endOf(worker), worker.result]).toEqual(["completed", "a"]);
});

test("a handler that discards the earlier chunks continues", async () => {
  expect((await streamTwice(Discarding)).result).toBe("a");
});

test("a handler can forward and keep whole reports", async () => {
  expect((await streamTwice(Forwarding)).result).toEqual([FIRST, { ...FIRST, attempt: 2 }]);
});
