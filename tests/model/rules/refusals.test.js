// An answer that may only mean an expired key does not undo a saga, however the code reads it.

import { serve } from "../mocks.js";
import { effects, endOf, paths } from "../runs.js";
import { Trip } from "./refusals.js";

/** The hotel gives this answer until the first stop. */
async function book(form, answer) {
  const worker = new Trip({ input: form });
  let isRepaired = false;
  await worker.answer("Audit", ({ type }) => (type === "reject" ? refuse(400) : type === "save" ? { id: 1 } : null));
  const requests = await serve(worker, ({ path }) => (path === "hotels" && !isRepaired ? answer : 200));
  await worker.advance("1m");
  isRepaired = true;
  return { worker, requests };
}

test.each([
  ["plain", { status: 400, body: { error: "key expired", decline_code: null } }],
  ["plain", { status: 400, body: { error: "key expired", declined: false } }],
  ["bare", { status: 401, body: { error: "access declined" } }],
  ["innerStep", 400],
  ["batch", 400],
  ["savedBatch", 400],
  ["refusedLog", 400],
  ["plain", { status: 400, body: { error: "key expired", declines: 0 } }],
])("a resume completes the trip once the key is renewed: %s, %j", async (form, answer) => {
  const { worker, requests } = await book(form, answer);
  expect([worker.status, paths(requests).includes("refunds")]).toEqual(["suspended", false]);
  await worker.resume();
  await worker.advance("1m");
  expect([endOf(worker), paths(requests).filter(it => it !== "cars")]).toEqual(["completed", ["flights", "hotels", "hotels"]]);
});

test.each(["loggedBody", "savedBody", "bodyBeforeFinally", "innerBody"])("an error under status 200 does not refund the flight: %s", async form => {
  const { worker, requests } = await book(form, { body: { error: "token_expired" } });
  expect([worker.status, paths(requests)]).toEqual(["suspended", ["flights", "hotels"]]);
});

test.each(["innerLogged", "innerBatch"])("a refusal that an inner step returns does not refund the flight after a wait: %s", async form => {
  const { worker, requests } = await book(form, 400);
  expect([worker.status, paths(requests).includes("refunds")]).toEqual(["suspended", false]);
});

test.each([["refusalOfService", 200], ["decidedAroundInnerStep", 409], ["innerLogged", 422]])("a definite failure refunds the flight: %s", async (form, status) => {
  const { worker, requests } = await book(form, status);
  expect([worker.status, paths(requests).at(-1)]).toEqual(["failed", "refunds"]);
});

test("a resume does not repeat such a write, and `--fail` undoes the saga", async () => {
  const { worker, requests } = await book("loggedBody", { body: { error: "token_expired" } });
  await worker.resume();
  await worker.advance("1m");
  expect([worker.status, paths(requests)]).toEqual(["suspended", ["flights", "hotels"]]);
  await worker.resume({ fail: "no hotel" });
  await worker.advance("1m");
  expect([worker.status, paths(requests)]).toEqual(["failed", ["flights", "hotels", "refunds"]]);
});

test("`--resend` repeats such a write with a new key", async () => {
  const { worker, requests } = await book("loggedBody", { body: { error: "token_expired" } });
  // The second decision is about the log entry, which now has other contents.
  for (const code of ["E0361", "E0364"]) {
    expect(worker.error.code).toBe(code);
    await worker.resume({ resend: true });
    await worker.advance("1m");
  }
  expect([endOf(worker), paths(requests), effects(requests, "hotels")]).toEqual(["completed", ["flights", "hotels", "hotels"], 2]);
});

test.each([400, 401])("status %i outside steps that is logged first does not refund the flight", async status => {
  const { worker, requests } = await book("bareLogged", status);
  expect([worker.status, paths(requests)]).toEqual(["suspended", ["flights", "hotels"]]);
});
