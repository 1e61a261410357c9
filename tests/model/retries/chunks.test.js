// The chunks that a service streams.

import { Relay } from "./chunks.js";

test("a stream that starts over after a resend has the next attempt", async () => {
  const first = working("5s", { type: "chunks", attempt: 1, offset: 0, chunks: ["a"] });
  const worker = new Relay();
  await worker.answer("Model", (_, { attempt }) => (attempt < 3 ? first : "done"));
  await worker.advance("5m");
  expect(worker.result).toEqual([1, 2]);
});
