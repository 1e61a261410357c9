// The errors and requests of a stream's callbacks follow the same rules as those of other code.

import { effects, endOf, paths, run } from "../runs.js";
import { Caught, Chain, Released, Returned, Uncaught, Upload } from "./streams.js";

test("a bug in a transformer suspends the run", async () => {
  const { worker } = await run(Uncaught, undefined, []);
  expect([worker.status, worker.error.message]).toEqual(["suspended", expect.stringContaining("field")]);
});

test("a reader can catch it, although the pipes before it receive the error later", async () => {
  const { worker } = await run(Caught, undefined, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", "TypeError"]);
});

test("releasing a lock is no bug", async () => {
  const { worker } = await run(Released, undefined, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", "released"]);
});

test("the requests of a sink belong to the step that has started the pipe", async () => {
  const { worker, requests } = await run(Upload, undefined, [200, 503]);
  expect([endOf(worker), paths(requests)]).toEqual(["completed", ["parts/1", "parts/2", "parts/2", "parts/3"]]);
  expect(effects(requests, "parts")).toBe(3);
});

test("a stream in a result is an error, not an empty object", async () => {
  const { worker } = await run(Returned, undefined, []);
  expect([worker.status, worker.error.message]).toEqual(["suspended", expect.stringMatching(/stream/i)]);
});

test.each([
  [{ link: "tee" }, 3],
  [{ link: "tee", isBytes: true }, 1],
  [{ link: "tee", isCancelled: true }, 0],
  [{ link: "tee", isBytes: true, isCancelled: true }, 0],
  [{ link: "from" }, 3],
  [{ link: "from", isCancelled: true }, 0],
  [{ link: "proxy" }, 3],
])("a long chain of streams does not exhaust the stack: %j", async (input, chunks) => {
  const { worker } = await run(Chain, input, []);
  expect([endOf(worker), worker.result]).toEqual(["completed", chunks]);
});
