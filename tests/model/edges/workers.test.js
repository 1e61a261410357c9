// Situations in which the runtime must infer what a script intends.

import { serve } from "../mocks.js";
import { SILENT, allowChanges, effects, endOf, paths, run } from "../runs.js";
import { Extract as Fixed } from "./extract-fixed.js";
import { Extract } from "./extract.js";
import {
  Account, Batch, Deadline, Escalation, Fallback, Fan, Hedged, Instalments, Mirrors, Neighbours, NodeUpload, Numbered, Order, Parent,
  Persistent, Queued, Racing, Refreshing, Seat, ServiceOrder, SharedToken, Single, SlowRead, Stream, Unconfigured, Upload, Vouchers, Watchdog,
} from "./workers.js";

const OK = { status: 200, body: "{}" };

describe("an order is not undone by", () => {
  test.each([
    ["a bug after a handled 404 outside the step", Unconfigured, [200, 404]],
    ["a deadline after a handled 404", Deadline, [200, 404, SILENT]],
    ["a slow read after a handled 404", SlowRead, [200, 404, SILENT]],
    ["the 404 of the page to which a write redirects", Order, [200, { status: 404, followsWrite: true }]],
    ["a resend's 405", Order, [200, 504, 405]],
    ["a resend's 423", Order, [200, 504, 423]],
  ])("%s", async (_, Workflow, answers) => {
    const { worker, requests } = await run(Workflow, undefined, answers);
    expect([worker.status, ...paths(requests)]).not.toContain("cancellations");
  });

  test("a service's 409 for a resend", async () => {
    const { worker, requests } = await run(ServiceOrder, undefined, [], "1s");
    const replies = [refuse(504), refuse(409, "in progress")];
    await worker.answer("Bank", { charge: () => replies.shift() });
    await worker.advance("1m");
    expect([worker.status, ...paths(requests)]).not.toContain("cancellations");
  });
});

describe("a write is not doubled", () => {
  test.each(["date", "until", "callback"])("by a loop around a race with a timer (%s)", async limit => {
    const { worker, requests } = await run(Racing, limit, [SILENT]);
    expect([endOf(worker), effects(requests, "charges")]).toEqual(["completed", 1]);
  });

  test.each(["path", "name"])("by a counter in its %s", async place => {
    const { worker, requests } = await run(Numbered, place, [200, SILENT]);
    expect([worker.status, effects(requests, "bills")]).toEqual(["suspended", 1]);
  });

  test("after a fallback to another route", async () => {
    const { worker, requests } = await run(Fallback, undefined, [429, 429, 200, SILENT]);
    expect([worker.status, effects(requests.slice(2), "pay")]).toEqual([expect.any(String), 1]);
  });

  test.each([{ text: "Log in with grant_type=client_credentials" }, { grant_type: "refresh_token" }])("if it names a grant (%#)", async body => {
    const { worker, requests } = await run(Single, { body, options: { idempotent: false } }, [504]);
    expect([worker.error?.code, requests.length]).toEqual(["E0362", 1]);
  });

  test.each([["a form", Upload], ["node:https", NodeUpload], ["a child", Parent]])("by a timeout with %s", async (_, Workflow) => {
    const { worker, requests } = await run(Workflow, undefined, [SILENT]);
    expect([endOf(worker), effects(requests, "files")]).toEqual(["completed", 1]);
  });

  test("after an abort", async () => {
    const { worker, requests } = await run(Hedged, undefined, [429, 200, SILENT]);
    expect([endOf(worker), paths(requests)]).toEqual(["completed", ["east", "west", "receipts", "receipts"]]);
  });

  test("by the duplicate of a refused keyed step", async () => {
    const account = new Account();
    const requests = await serve(account, (_, count) => (count === 2 ? 402 : 200));
    await expect(account.remote.pay("old")).rejects.toThrow("402");
    await account.advance("2d");
    await account.remote.pay("new");
    expect([paths(requests), effects(requests, "charges")]).toEqual([["invoices", "charges", "charges"], 2]);
  });
});

describe("no work is lost", () => {
  test.each([[true, 5], [false, 5], [true, 6], [false, 6]])("after a slow write that is awaited later (in a step: %s, next: %i)", async (isInStep, next) => {
    const { worker, requests } = await run(Instalments, { isInStep, amounts: [5, next] }, [SILENT, SILENT], "5s");
    await worker.reply("Http", OK);
    await worker.reply("Http", OK);
    await worker.advance("1h");
    // Outside steps, no second try can show whether the script wants both.
    expect([worker.error?.code, effects(requests, "charges")]).toEqual(isInStep ? [undefined, 2] : ["E0364", 1]);
  });

  test("without a report if a rerun skips one of several equal writes", async () => {
    const { worker } = await run(Vouchers, [5, 5, 5], [200, SILENT]);
    await allowChanges(worker);
    expect(worker.unresolved).toEqual([expect.stringContaining("equal writes")]);
  });

  test("if another step's refusal cancels a queued task, which a rerun forgets", async () => {
    const { worker } = await run(Queued, undefined, [402]);
    await allowChanges(worker);
    expect(endOf(worker)).toMatch(/^suspended: E0364 .* another step has cancelled/);
  });

  test("if a `catch` has reversed a recorded write", async () => {
    const { worker, requests } = await run(Seat, undefined, [200, SILENT]);
    expect([worker.status, effects(requests, "holds") - effects(requests, "releases")]).not.toEqual(["completed", 0]);
  });

  test.each([true, false])("if a one-way message follows a step that has timed out (at the end: %s)", async isLast => {
    const { worker } = await run(Escalation, isLast, []);
    expect([endOf(worker), worker.emittedMessages]).toEqual(["completed", [{ type: "escalate" }]]);
  });
});

describe("an operator's", () => {
  test("answer holds with `rerun`", async () => {
    const { worker, requests } = await run(Single, { options: { rerun: true, retry: false } }, [504, 504]);
    await worker.resume({ answer: { id: 7 } });
    expect([endOf(worker), requests.length]).toEqual(["completed", 1]);
  });

  test("refusal holds with `classify`", async () => {
    const { worker, requests } = await run(Persistent, undefined, [504]);
    await worker.resume({ fail: "no longer wanted" });
    await worker.advance("1m");
    expect([worker.status, requests.length]).toEqual(["failed", 1]);
  });

  test("resend keeps a key that an error only echoes", async () => {
    const { worker, requests } = await run(Single, {}, [504, { status: 422, body: { error: "locked", idempotency_key: "k" } }]);
    await worker.resume({ resend: true });
    expect([worker.status, effects(requests, "mails")]).toEqual(["completed", 1]);
  });

  test("fix can add the `rerun` that the error recommends", async () => {
    const { worker } = await run(Extract, undefined, [{ body: { text: "{" } }, { body: { text: "7" } }]);
    expect(worker.error.message).toContain("`rerun: true`");
    await worker.resume(Fixed);
    await worker.advance("1m");
    expect(endOf(worker)).toBe("completed");
  });
});

describe("a run completes", () => {
  test.each([
    ["if a step sends a message while another runs again", Neighbours, [SILENT]],
    ["if the loser of `Promise.any` keeps failing", Mirrors, [503, 200, 503, 503]],
    ["if a timeout follows the script's own renewal of a token", Refreshing, [401, { body: { token: "fresh-token" } }, 200, SILENT]],
    ["if each request times out once", Batch, [SILENT, 200, SILENT, 200, SILENT]],
    ["if an interval aborts a slow request", Watchdog, [SILENT]],
  ])("%s", async (_, Workflow, answers) => {
    expect(endOf((await run(Workflow, undefined, answers)).worker)).toBe("completed");
  });

  test("if the token from a worker expires", async () => {
    const worker = new SharedToken();
    let issued = 0;
    await worker.answer("Tokens", () => `long-token-${++issued}`);
    await serve(worker, ({ headers }, count) => (count === 1 ? 429 : headers.authorization.endsWith("-1") ? 401 : 200));
    await worker.advance("1m");
    if (worker.status === "suspended") await worker.resume();
    await worker.advance("1m");
    expect(endOf(worker)).toBe("completed");
  });

  test("if a stream stalls", async () => {
    const worker = new Stream();
    const head = { type: "response", status: 200, url: "https://bank.example/answers", headers: {}, stream: "1" };
    const answers = [working("30s", { type: "chunks", offset: 0, chunks: [head, '{"half'] })];
    await worker.answer("Http", ({ url }) => (url ? (answers.shift() ?? OK) : null));
    await worker.advance("2m");
    expect([endOf(worker), worker.result]).toEqual(["completed", {}]);
  });
});

describe("a turn has room for", () => {
  test.each([true, false])("700 concurrent writes (in a step, after a sleep: %s)", async isInStep => {
    const worker = new Fan({ input: { isInStep, count: 700 } });
    await worker.advance("2s");
    expect([endOf(worker), worker.openCalls.length]).toEqual(["waiting", 700]);
  });
});
