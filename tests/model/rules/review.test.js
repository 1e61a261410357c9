import { serve } from "../mocks.js";
import { SILENT, endOf, paths, run } from "../runs.js";
import { Loop, Order, Page, Plan, Trip, Write } from "./review.js";

const SHOULD_RETRY = { status: 500, headers: { "x-should-retry": "true" } };

test.each([429, 503])("status %i of the page to which a write has led does not resend it", async status => {
  const { worker, requests } = await run(Write, "comment", [{ status, url: "https://forge.example/comments?id=1" }]);
  expect([worker.error?.code, requests.length]).toEqual(["E0362", 1]);
});

test.each([["loop", 503], ["comment", SHOULD_RETRY]])("a write that is resent on its receiver's word is reported: %s", async (form, answer) => {
  const { worker, requests } = await run(Write, form, [answer]);
  expect([endOf(worker), requests.length, worker.unresolved.length]).toEqual(["completed", 2, 1]);
});

test("a host that is declared not to be idempotent cannot ask for a resend after status 500", async () => {
  const { worker, requests } = await run(Write, "sms", [SHOULD_RETRY]);
  expect([worker.error?.code, requests.length]).toEqual(["E0362", 1]);
});

test("a `catch` does not see the 503 of a service if its step has `idempotent: false`", async () => {
  const worker = new Write({ input: "fallback" });
  await worker.answer("Bank", () => refuse(503));
  const requests = await serve(worker, () => 200);
  await worker.advance("1m");
  expect([worker.status, requests.length]).toEqual(["suspended", 0]);
});

test("a write that only names a grant type is not resent like a request for a token", async () => {
  const { worker, requests } = await run(Write, "connection", [504]);
  expect([worker.error?.code, requests.length]).toEqual(["E0362", 1]);
});

test.each(["timeBeforeRead", "idOfOuterStep", "idOfPackage", "idOfPool", "caughtInside", "returnedResponse"])("a loop charges once: %s", async form => {
  const worker = new Loop({ input: form });
  const requests = await serve(worker, ({ path }) => (path === "slow" ? SILENT : path === "busy" ? 503 : 200));
  await worker.advance("1m");
  expect([paths(requests).filter(it => it === "charges").length, worker.error?.code]).toEqual([1, "E0364"]);
});

/** The hotel gives this answer until the first stop. */
async function book(form, answer) {
  const worker = new Trip({ input: form });
  let isRepaired = false;
  await worker.answer("Audit", () => null);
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
])("a resume completes the trip once the key is renewed: %s, %j", async (form, answer) => {
  const { worker, requests } = await book(form, answer);
  expect([worker.status, paths(requests).includes("refunds")]).toEqual(["suspended", false]);
  await worker.resume();
  await worker.advance("1m");
  expect([endOf(worker), paths(requests).filter(it => it !== "cars")]).toEqual(["completed", ["flights", "hotels", "hotels"]]);
});

test("an error under status 200 that is logged first does not refund the flight", async () => {
  const { worker, requests } = await book("loggedBody", { body: { error: "token_expired" } });
  expect([worker.status, paths(requests)]).toEqual(["suspended", ["flights", "hotels"]]);
});

test.each([400, 401])("status %i outside steps that is logged first does not refund the flight", async status => {
  const { worker, requests } = await book("bareLogged", status);
  expect([worker.status, paths(requests)]).toEqual(["suspended", ["flights", "hotels"]]);
});

test("a function that runs again does not restore a schedule that another method has deleted", async () => {
  const worker = new Plan();
  const requests = await serve(worker, (_, count) => [503, 401][count - 1] ?? 200);
  void worker.remote.subscribe();
  await worker.advance("100ms");
  await worker.remote.cancel();
  await worker.advance("150m");
  expect(paths(requests)).not.toContain("charges");
});

test("a paid order stays paid while its step fetches a new token", async () => {
  const worker = new Order();
  const answers = { login: [{ body: { token: "first-token" } }], charges: [200], receipts: [503, 401] };
  await serve(worker, ({ path }) => answers[path].shift());
  expect(await worker.remote.paid()).toBe(true);
  await worker.advance("20s");
  expect(await worker.remote.paid()).toBe(true);
});

test("a function that runs again does not take a later edit for published", async () => {
  const worker = new Page();
  await serve(worker, (_, count) => [200, 503, 401][count - 1] ?? 200);
  await worker.remote.edit();
  await worker.advance("1m");
  expect(worker.result).not.toBe(2);
});
