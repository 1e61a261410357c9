// A function that runs again must not count a change twice. The answers 503 and 401 make it do so, for new credentials.

import { endOf, paths, run } from "../runs.js";
import { Batch, Ids, InnerResult, Login, Neighbours, Renewal } from "./changes.js";

const EXPIRY = [503, 401];

async function expectSameResult(Workflow, form) {
  const { worker: undisturbed } = await run(Workflow, form, []);
  const { worker, requests } = await run(Workflow, form, EXPIRY);
  expect([endOf(worker), worker.result]).toEqual(["completed", undisturbed.result]);
  expect(requests.length).toBeGreaterThan(EXPIRY.length);
}

test.each([
  "taken", "takenPrivately", "iterator", "asyncGenerator", "weakEntry", "errorField", "longQueue", "fieldByPackage",
])("a function does not run again after this change: %s", async form => {
  const { worker } = await run(Renewal, form, EXPIRY);
  expect(worker.error.message).toContain("repeat its change at rules/changes.js");
});

test.each([
  "clearedByHelper", "draft", "hash", "query", "deletedHeader", "listener", "packageFunction", "packageLater", "moduleData", "lastItem", "client", "moduleClient",
  "lazyList", "linkedList", "deduplication", "compiledField", "limiter", "ownObjects", "expression", "builtInCallback",
])("a literal or a library's change counts once: %s", form => expectSameResult(Renewal, form));

test.each([
  "flushed", "added", "appended", "replaced", "replacedForPackage", "swapped", "read", "promised", "pendingCallback", "overwritten", "appendedToDraft",
  "innerStep",
])("a function does not run again if other code shares the changed data: %s", async form => {
  const { worker } = await run(Neighbours, form, EXPIRY);
  expect(worker.error.message).toContain("repeat its change at ");
});

test.each([
  "unrelated", "nothingChanged", "otherField", "siblingResult",
])("other code does not keep a function from running again: %s", form => expectSameResult(Neighbours, form));

test("a change to the result of an inner step counts once", () => expectSameResult(InnerResult));

test.each([[[404], 1], [EXPIRY, 0]])("a package's timer that a failed try cancels is undone or reported: %j", async (answers, reports) => {
  const { worker } = await run(Batch, undefined, answers);
  expect([worker.status, worker.unresolved.length]).toEqual(["completed", reports]);
});

test("a client that drops a rejected token gets a new one after a decision", async () => {
  const { worker, requests } = await run(Login, { grant: "client_credentials", isSignedIn: true }, [503, 401, 401, 401, 401]);
  await worker.resume();
  await worker.advance("1m");
  expect(worker.error.message).toContain("`--resend` lets the function make new credentials");
  await worker.resume({ resend: true });
  await worker.advance("1m");
  expect([worker.result, paths(requests).slice(-2)]).toEqual(["later-token", ["token", "rates"]]);
});

test("a refresh token is not used twice", async () => {
  const { worker, requests } = await run(Login, { grant: "refresh_token", isSignedIn: false }, [200, ...EXPIRY]);
  expect([worker.error.code, paths(requests)]).toEqual(["E0361", ["token", "rates", "rates"]]);
});

test("a package's pool gives out no id twice", async () => {
  const { worker: alone } = await run(Ids, false, [200, ...EXPIRY]);
  expect(alone.result).toBe(17);

  const { worker: shared } = await run(Ids, true, [200, ...EXPIRY, 401]);
  for (const problem of ["repeat its change at ", "may repeat the earlier POST"]) {
    expect(shared.error.message).toContain(problem);
    await shared.resume({ resend: true });
    await shared.advance("1h");
  }
  expect(shared.result).toBe(17);
});
