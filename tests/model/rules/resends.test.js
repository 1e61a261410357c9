// A write that may have been performed is not sent again unnoticed, by Troupe or by a loop.

import { serve } from "../mocks.js";
import { SILENT, endOf, paths, run } from "../runs.js";
import { Batch, Loop, Write } from "./resends.js";

const SHOULD_RETRY = { status: 500, headers: { "x-should-retry": "true" } };

test.each([400, 422, 429, 503])("status %i of the page to which a write has led does not resend it", async status => {
  const { worker, requests } = await run(Write, "comment", [{ status, followsWrite: true }]);
  expect([worker.error?.code, requests.length]).toEqual(["E0362", 1]);
});

test.each([["loop", 503], ["comment", SHOULD_RETRY]])("a write that is resent on its receiver's word is reported: %s", async (form, answer) => {
  const { worker, requests } = await run(Write, form, [answer]);
  expect([endOf(worker), requests.length, worker.unresolved.length]).toEqual(["completed", 2, 1]);
});

test.each([[200, 1], [{ headers: { "idempotent-replayed": "true" } }, 0]])("a resend for the script's own key is reported: %j", async (answer, reports) => {
  const { worker, requests } = await run(Write, "ownKey", [502, answer]);
  expect([endOf(worker), requests.length, worker.unresolved.length]).toEqual(["completed", 2, reports]);
});

test("a package's random key is replaced by a stable one, in any header", async () => {
  const { worker, requests } = await run(Write, "packageKey", [200, 200]);
  const sent = requests[1].headers["x-idempotency-key"];
  expect([endOf(worker), sent.length, sent === worker.result]).toEqual(["completed", 36, false]);
});

test.each([["mail", undefined, 1], ["mail", 503, 0], ["safeMail", undefined, 0]])("a service's repetition is reported: %s, %s", async (form, status, reports) => {
  const worker = new Write({ input: form });
  let count = 0;
  await worker.answer("Mail", () => (++count > 1 ? "sent" : status && refuse(status)));
  await worker.advance("1m");
  expect([worker.result, count, worker.unresolved.length]).toEqual(["sent", 2, reports]);
});

test("a time that is read before a batch does not stop the items after a refused one", async () => {
  const { worker, requests } = await run(Write, "timedBatch", [200, 422]);
  expect([endOf(worker), requests.length]).toEqual(["completed", 3]);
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

test("a request for a token is resent although it has JSON", async () => {
  const { worker, requests } = await run(Write, "token", [504]);
  expect([endOf(worker), requests.length]).toEqual(["completed", 2]);
});

test.each([
  "timeBeforeRead", "timeOutsideSteps", "idOutsideSteps",
  "idOfOuterStep", "idOfPackage", "idOfPool", "idOfFilledPool", "uuidOfSdk", "bytesOfSdk", "lettersOfSdk", "numberOfSdk",
  "timeOfSdk", "secondsOfSdk", "idInsideStep", "caughtInside", "caughtBeforeRequest", "settled", "raced", "returnedResponse",
])("a loop charges once: %s", async form => {
  const worker = new Loop({ input: form });
  const requests = await serve(worker, ({ path }) => (path === "slow" ? SILENT : path === "busy" ? 503 : 200));
  await worker.advance("1m");
  expect([paths(requests).filter(it => it === "charges").length, worker.error?.code]).toEqual([1, "E0364"]);
});

test.each(["traced", "limited"])("a package's random headers or changed data do not stop a loop over different orders: %s", async form => {
  const worker = new Batch({ input: form });
  const requests = await serve(worker, ({ path }) => (path === "slow" ? SILENT : 200));
  await worker.advance("1m");
  expect([endOf(worker), paths(requests).filter(it => it === "charges").length]).toEqual(["completed", 3]);
});
