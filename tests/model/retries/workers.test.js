// The rules of retries, one situation at a time. tests/retries combines them at random.

import { serve } from "../mocks.js";
import { SILENT, allowChanges, endOf, paths, run } from "../runs.js";
import {
  Changing, Classified, Counter, Deadline, Export, Extract, Guests, Ledger, Login, Mutating, Outbox, Payouts, Payroll, Poll, Racing,
  Reminder, Remove, Replace, Reroute, Signed, Stars, Tenant, TopUp,
} from "./workers.js";

const distinct = (requests, field) => new Set(requests.map(request => request[field])).size;

describe("a failed request is resent while the function waits", () => {
  test("with the same bytes and key, for longer than the step's timeout", async () => {
    const { worker, requests } = await run(TopUp, { timeout: "3s" }, [200, 503, 429, 504, 500, 503]);
    expect([worker.result, requests.length, distinct(requests, "key"), distinct(requests.slice(1), "body")]).toEqual([1, 7, 2, 1]);
  });

  test("also if it outlasts the step's timeout", async () => {
    const { worker, requests } = await run(TopUp, { timeout: "3s" }, [200, SILENT]);
    expect([worker.result, paths(requests), distinct(requests, "key")]).toEqual([1, ["charges", "receipts", "receipts"], 2]);
  });

  test("and a signal's timeout applies to each attempt", async () => {
    const { worker, requests } = await run(Counter, undefined, [503, 503, 503, 503, 503]);
    expect([worker.status, distinct(requests, "body")]).toEqual(["completed", 1]);
  });

  test("although the script has changed its arguments", async () => {
    const worker = new Mutating();
    await worker.answer("Bank", ({ args }, { attempt }) => (attempt === 1 ? refuse(503) : args[0].cents));
    await worker.advance("1m");
    expect(worker.result).toBe(1);
  });

  test("until a deadline outside the step", async () => {
    const { worker, requests } = await run(Deadline, undefined, Array(9).fill(429));
    expect([worker.result, requests.length]).toEqual(["TimeoutError", 4]);
  });
});

describe("a function that runs again", () => {
  test("gets the times and random values of its writes", async () => {
    const { worker, requests } = await run(Export, undefined, [SILENT]);
    expect(requests.map(({ body }) => JSON.parse(body).name)).toEqual([worker.result, worker.result]);
    expect(distinct(requests, "key")).toBe(1);
  });

  test("is stopped before it sends a changed write", async () => {
    const { worker, requests } = await run(Counter, undefined, [SILENT]);
    expect([worker.error.code, requests.length]).toEqual(["E0364", 1]);
    await worker.resume({ answer: { id: "found" } });
    expect([worker.result, requests.length]).toEqual([{ id: "found" }, 1]);
  });

  test.each(["middle", "account", "token"])("is stopped before it sends a write with another %s", async part => {
    const { worker, requests } = await run(Changing, part, [SILENT]);
    await allowChanges(worker);
    expect([worker.error.code, requests.length]).toEqual(["E0364", 1]);
  });

  test.each(["time", "attempt", "nothing"])("repeats a write with its key if only this differs: %s", async part => {
    const { worker, requests } = await run(Changing, part, [SILENT]);
    await allowChanges(worker);
    expect([endOf(worker), worker.unresolved, requests.length, distinct(requests, "key")]).toEqual(["completed", [], 2, 1]);
  });

  test("replaces an expired token although its issuer honours keys", async () => {
    const worker = new Login();
    let expired;
    await serve(worker, ({ path, key, headers }, count) => {
      if (path === "tokens") return { body: { token: `token-${key}` } };
      expired ??= headers.authorization;
      return count === 2 ? 429 : headers.authorization === expired ? 401 : 200;
    });
    await worker.advance("1h");
    expect(endOf(worker)).toBe("completed");
  });

  test("is stopped if it leaves out a write in doubt", async () => {
    const { worker, requests } = await run(Outbox, undefined, [SILENT]);
    await allowChanges(worker);
    expect(worker.error.code).toBe("E0364");
    await worker.resume({ resend: true });
    expect([worker.status, requests.length, distinct(requests, "key")]).toEqual(["completed", 2, 1]);
  });

  test.each([400, 401])("signs the same contents again after a resend has got %i", async status => {
    const { worker, requests } = await run(Signed, undefined, [503, status]);
    expect([worker.status, requests.length, distinct(requests, "body"), distinct(requests, "key")]).toEqual(["completed", 3, 1, 1]);
    expect(requests[2].headers["x-timestamp"]).not.toBe(requests[0].headers["x-timestamp"]);
  });

  test("keeps the key of the write that has issued a rejected token", async () => {
    const tenant = { body: { token: "a-long-token" } };
    const { worker, requests } = await run(Tenant, undefined, [tenant, 403, tenant]);
    await worker.resume();
    expect([worker.status, distinct(requests, "key")]).toEqual(["completed", 2]);
  });

  test("with `retry`, repeats only its last reads after an error of its own", async () => {
    const { worker, requests } = await run(Poll, undefined, [200, 200, { body: { isDone: true } }]);
    expect([worker.status, paths(requests)]).toEqual(["completed", ["jobs", "status", "status"]]);
  });

  test("with `rerun`, repeats its writes too", async () => {
    const answers = [{ body: { text: "{" } }, { body: { text: "7" } }];
    expect((await run(Extract, { rerun: true }, answers)).worker.result).toBe(7);
    expect((await run(Extract, { retry: { attempts: 3 } }, answers)).worker.error.message).toContain("`rerun: true`");
  });

  test("continues the journal of a keyed step that was cancelled", async () => {
    const payroll = new Payroll();
    const requests = await serve(payroll, (_, count) => (count === 2 ? SILENT : 200));
    await payroll.processMessage({ type: "pay", args: [["ann", "bob", "cy"]] });
    await payroll.cancel();
    await payroll.remote.pay(["ann", "bob", "cy"]);
    expect(requests.map(({ body }) => JSON.parse(body).name)).toEqual(["ann", "bob", "bob", "cy"]);
    expect([distinct(requests, "key"), distinct(requests, "body")]).toEqual([3, 3]);
  });
});

test("a refusal before any write does not end the doubt about a keyed step whose journal was too long to store", async () => {
  const payouts = new Payouts();
  const requests = await serve(payouts, (_, count) => (count === 1 ? { body: { receipt: ".".repeat(200_000) } } : SILENT));
  await payouts.processMessage({ type: "pay", args: [["ann", "bob"]] });
  await payouts.cancel();
  await expect(payouts.remote.pay([])).rejects.toThrow("nobody to pay");
  await payouts.processMessage({ type: "pay", args: [["ann", "bob"]] });
  expect([payouts.error?.code, requests.length]).toEqual(["E0362", 2]);
});

test.each([true, false])("a loop around `Promise.race` sends a slow write with one key (in a step: %s)", async isInStep => {
  const { worker, requests } = await run(Racing, isInStep, [SILENT]);
  expect([worker.status, distinct(requests, "key")]).toEqual(["completed", 1]);
});

describe("a refusal needs proof", () => {
  test.each([["DELETE", 404], ["PUT", 412], ["POST", 422]])("which a resent %s with status %i is not", async (method, status) => {
    const { worker, requests } = await run(Replace, method, [200, 504, status]);
    expect([worker.error.code, paths(requests)]).toEqual(["E0362", ["subscriptions", "old", "old"]]);
  });

  test("which status 501 is, as for a service", async () => {
    const { worker, requests } = await run(Replace, "POST", [200, 501]);
    expect([worker.status, paths(requests)]).toEqual(["failed", ["subscriptions", "old", "cancellations"]]);
  });

  test("which a stored response is", async () => {
    const { worker, requests } = await run(Replace, "POST", [200, 504, { status: 400, headers: { "idempotent-replayed": "true" } }]);
    expect([worker.status, paths(requests).at(-1)]).toEqual(["failed", "cancellations"]);
  });

  test.each([
    { status: 400, body: { __type: "com.amazonaws.dynamodb#ThrottlingException" } },
    { status: 403, headers: { "retry-after": "5" } },
  ])("which throttling is not", async answer => {
    expect((await run(Replace, "POST", [200, answer])).worker.status).toBe("completed");
  });

  test("so a `catch` around a step does not see throttling with 403", async () => {
    const { worker, requests } = await run(Stars, undefined, [{ status: 403, headers: { "x-ratelimit-remaining": "0" } }, { body: { stars: 5 } }]);
    expect([endOf(worker), worker.result, requests.length]).toEqual(["completed", { stars: 5 }, 2]);
  });

  test("or the 404 of a resent DELETE", async () => {
    const { worker, requests } = await run(Remove, undefined, [504, 404]);
    expect([worker.error.code, requests.length]).toEqual(["E0362", 2]);
  });

  test("and a step can classify an error itself", async () => {
    const { worker, requests } = await run(Classified, undefined, [423]);
    expect([worker.status, requests.length]).toEqual(["completed", 2]);
  });
});

test.each([[{}, 2], [{ "idempotent-replayed": "true" }, 3]])("`resend` renews a key only after a stored error", async (headers, keys) => {
  const { worker, requests } = await run(TopUp, { retry: { attempts: 2 } }, [200, 500, { status: 500, headers }]);
  await worker.resume({ resend: true });
  expect([worker.status, distinct(requests, "key")]).toEqual(["completed", keys]);
});

test("steps of one name that begin together are all performed", async () => {
  const { worker, requests } = await run(Guests, undefined, []);
  expect([endOf(worker), worker.unresolved, requests.map(({ body }) => JSON.parse(body).guest)]).toEqual(["completed", [], ["ann", "bob"]]);
});

test("a bug after only a read makes a message without a caller a dead letter", async () => {
  const ledger = new Ledger();
  const requests = await serve(ledger, () => 200);
  await ledger.processMessage({ type: "book", args: [] });
  expect([ledger.status, ledger.deadLetters.length, paths(requests)]).toEqual(["waiting", 1, ["rate"]]);
});

test("the error of a method that has only read reaches its caller", async () => {
  const payroll = new Payroll();
  await serve(payroll, () => 200);
  await expect(payroll.remote.check()).rejects.toThrow("members only");
});

test("`until` calls an `otherwise` that is a function", async () => {
  expect((await run(Reminder, undefined, [])).worker.result).toBe("remind");
});

test("the `FinalError` of a child keeps its class", async () => {
  const { worker } = await run(Reroute, undefined, []);
  expect([worker.status, worker.result]).toEqual(["completed", true]);
});
