// The five rules of `docs/start/model.md`. The manifest declares `bank.example` as idempotent, and not `forge.example`.

import { serve } from "../mocks.js";
import { SILENT, effects, endOf, paths, run } from "../runs.js";
import { Backup, Collect, Hotel, Nested, Query, Report, Rounds, Throwing, Trip, Wallet } from "./workers.js";

describe("a write that may have been performed", () => {
  test.each(["plain", "bare", "caught", "ignored", "replaced", "refused", "ownRetry", "loopAroundSdk"])("stops at the request: %s", async form => {
    const { worker, requests } = await run(Report, form, [502]);
    await worker.resume();
    expect([worker.error.code, requests.length]).toEqual(["E0362", 1]);
    await worker.resume({ answer: { id: 7 } });
    expect([worker.result, requests.length]).toEqual([{ id: 7 }, 1]);
  });

  test("stops a later write that would replace it", async () => {
    const { worker, requests } = await run(Report, "replacedLater", [502]);
    expect([worker.error.code, paths(requests)]).toEqual(["E0364", ["issues"]]);
  });

  test.each(["put", "keyed", "option", "sdkRetry"])("is resent if the script allows that: %s", async form => {
    const { worker, requests } = await run(Report, form, [502]);
    expect([endOf(worker), requests.length, effects(requests, "issues")]).toEqual(["completed", 2, 1]);
  });

  test.each([[429, 0], [503, 1], [408, 1]])("is resent after status %i, with %i reports", async (status, reports) => {
    const { worker, requests } = await run(Report, "plain", [status]);
    expect([endOf(worker), requests.length, worker.unresolved.length]).toEqual(["completed", 2, reports]);
  });

  test.each([
    { body: "upstream connect error or disconnect/reset before headers" },
    { body: "<html><h1>Backend fetch failed</h1></html>" },
    { body: "{}", headers: { via: "1.1 router" } },
    { body: "", headers: { "proxy-status": "gateway; error=connection_terminated" } },
  ])("stops at the 503 of a proxy: $body", async answer => {
    for (const form of ["plain", "caught"]) {
      const worker = new Report({ input: form });
      await worker.answer("Http", () => ({ status: 503, ...answer }));
      await worker.advance("1h");
      expect([worker.error.code, worker.emitted.length]).toEqual(["E0362", 1]);
    }
  });

  test("stops at a 503 that has taken as long as a gateway's timeout", async () => {
    const worker = new Report({ input: "plain" });
    await worker.advance("29s");
    await worker.answer("Http", () => ({ status: 503, body: "{}" }));
    await worker.advance("1h");
    expect([worker.error.code, worker.emitted.length]).toEqual(["E0362", 1]);
  });

  test("stops at any 503 of a host that is declared not to be idempotent", async () => {
    const { worker, requests } = await run(Report, "refused", [503]);
    expect([worker.error.code, requests.length]).toEqual(["E0362", 1]);
  });

  test("gives way to `otherwise`, and is reported", async () => {
    const { worker, requests } = await run(Report, "fallback", [502]);
    expect([worker.result, requests.length, worker.unresolved.length]).toEqual(["unknown", 1, 1]);
  });

  test("has its undeclared host announced after a success", async () => {
    const [undeclared, declared] = [await run(Report, "plain", []), await run(Report, "refused", [])];
    expect([undeclared.worker.log, declared.worker.log]).toEqual([[expect.stringContaining('"forge.example": { "idempotent": true }')], []]);
  });

  test("shows a lasting conflict to the function, and goes on if that throws", async () => {
    const answers = [504, ...Array(7).fill(409)];
    const [known, unknown] = [await run(Collect, true, answers), await run(Collect, false, answers)];
    expect([known.worker.result, endOf(unknown.worker), unknown.requests.length]).toEqual(["exists", "completed", 9]);
  });
});

describe("a saga", () => {
  /** Answers requests to `hotels` with a status until `repair` is called. */
  async function book(form, answer) {
    const worker = new Trip({ input: form });
    let isRepaired = false;
    const requests = await serve(worker, ({ path }) => (path === "hotels" && !isRepaired ? answer : 200));
    await worker.advance("1m");
    return { worker, requests, repair: () => (isRepaired = true) };
  }

  test.each(["step", "bare", "wrapped", "cleanup", "child"])("waits at a refusal that may be an expired key: %s", async form => {
    const { worker, requests, repair } = await book(form, { status: 400, body: { error: "key expired" } });
    const { error } = worker.children[0] ?? worker;
    expect([paths(requests), error.code]).toEqual([["flights", "hotels"], "E0361"]);
    expect(error.message).toMatch(/status 400 .*key expired.*error\.status === 400/);
    repair();
    await worker.resume();
    expect([endOf(worker), paths(requests).slice(2, 3)]).toEqual(["completed", ["hotels"]]);
  });

  test("undoes once an operator makes that refusal final", async () => {
    const { worker, requests } = await book("step", 400);
    expect(worker.status).toBe("suspended");
    await worker.resume({ fail: "sold out" });
    expect([worker.status, paths(requests)]).toEqual(["failed", ["flights", "hotels", "refunds"]]);
  });

  test("does not undo for a refusal that is thrown again after a wait", async () => {
    const { worker, requests } = await book("late", 400);
    expect([worker.status, paths(requests)]).toEqual(["suspended", ["flights", "hotels"]]);
  });

  test.each([
    ["decided", 409],
    ["final", 400],
    ["step", 422],
    ["child", { status: 402, body: { code: "card_declined" } }],
  ])("undoes for a certain failure: %s, %j", async (form, answer) => {
    const { worker, requests } = await book(form, answer);
    expect([worker.status, paths(requests)]).toEqual(["failed", ["flights", "hotels", "refunds"]]);
  });

  test("is not needed for a refusal to fail a run", async () => {
    expect((await run(Hotel, undefined, [400])).worker.status).toBe("failed");
  });
});

test("an error under status 200 is delivered again by a resume, and resent with a new key on request", async () => {
  const { worker, requests } = await run(Query, undefined, [{ body: { errors: ["throttled"] } }]);
  await worker.resume();
  expect([worker.error.code, requests.length]).toEqual(["E0361", 1]);
  await worker.resume({ resend: true });
  expect([worker.result, effects(requests, "graphql")]).toEqual(["Acme", 2]);
});

describe("a change inside a step", () => {
  test.each([[Array(100).fill(503)], [[401]], [[503, 401]]])("counts once after a resume: %#", async failures => {
    const { worker, requests } = await run(Wallet, { change: "field" }, [200, ...failures], "20h");
    expect(worker.status).toBe("suspended");
    await worker.resume();
    expect([worker.result, paths(requests).lastIndexOf("charges")]).toEqual([5, 0]);
  });

  test.each(["field", "variable", "deep", "output", "conditional"])("keeps the function from running again: %s", async change => {
    const { worker } = await run(Wallet, { change, isRerun: true }, [200, SILENT]);
    expect(endOf(worker)).toMatch(/^suspended: E0364 .*would repeat its change at/);
  });

  test.each([["literal", 0], ["reset", 5], ["private", 4], ["own", 0]])("lets it run again: %s", async (change, result) => {
    const { worker } = await run(Wallet, { change, isRerun: true }, [200, SILENT]);
    expect([endOf(worker), worker.result]).toEqual(["completed", result]);
  });

  test("keeps an enclosing function from running again without it", async () => {
    const { worker } = await run(Nested, undefined, [200, SILENT]);
    expect(endOf(worker)).toMatch(/^suspended: E0364 step "outer"/);
  });
});

describe("a write after a failure", () => {
  test.each([{}, { isUnique: true }, { before: 260 }])("stops if it has succeeded before: %j", async input => {
    const worker = new Rounds({ input });
    let charges = 0;
    await worker.answer("Http", ({ url }) => {
      if (url.endsWith("charges")) charges++;
      return { status: url.endsWith("bookings") ? 409 : 200, body: "{}" };
    });
    await worker.advance("1m");
    expect([worker.error.code, charges]).toEqual(["E0364", 1]);
  });

  test("is sent with `repeat`", async () => {
    const { worker, requests } = await run(Rounds, { options: { repeat: true } }, [200, 409]);
    expect([endOf(worker), effects(requests, "charges")]).toEqual(["completed", 2]);
  });

  test("continues an equal one that was turned away", async () => {
    const { worker, requests } = await run(Rounds, { options: { retry: false } }, [503]);
    expect([endOf(worker), paths(requests), effects(requests, "charges")]).toEqual(["completed", ["charges", "charges", "bookings"], 1]);
  });

  test("stops if one to the same route has lost a race", async () => {
    const { worker, requests } = await run(Backup, undefined, [SILENT], "1m");
    expect([worker.error.code, requests.length]).toEqual(["E0364", 1]);
  });
});

test.each([
  ["plain", "failed"], ["typed", "failed"], ["subclass", "failed"], ["text", "failed"],
  ["engine", "suspended"], ["runtime", "suspended"], ["wrapped", "suspended"],
])("an uncaught error of the kind %s leaves the run %s", async (kind, status) => {
  expect((await run(Throwing, kind, [])).worker.status).toBe(status);
});
