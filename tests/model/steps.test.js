// The five rules of steps and the kinds of error, as `docs/start/model.md` states them.

import { record, serve } from "./mocks.js";
import { SILENT, allowChanges, paths } from "./runs.js";
import {
  Amended, Bare, Batch, Bundle, Careless, Changing, Handlers, Impatient, Invoice, Loop, Payroll, Rate, Together, Trip, Unauthorized, Wallet,
} from "./steps.js";

describe("a step runs once", () => {
  test("for each call, in a loop and in `forEach`", async () => {
    expect(await record(new Loop(), "Bank")).toEqual(["pay 1", "pay 2"]);
    expect(await record(new Batch(), "Bank")).toEqual(["pay 1", "pay 2", "pay 3"]);
  });

  test("a duplicate gets the stored result, also while the first one runs", async () => {
    const wallet = new Wallet();
    const calls = await record(wallet, "Bank");
    expect(await wallet.remote.payAtOnce("a")).toEqual(["pay 1", "pay 1"]);
    await wallet.advance("89d");
    expect([await wallet.remote.pay("a"), await wallet.remote.pay("b")]).toEqual(["pay 1", "pay 2"]);
    expect(calls).toEqual(["pay 1", "pay 2"]);
  });

  test("after a refusal, a duplicate repeats only the refused write, with a new key", async () => {
    const payroll = new Payroll();
    const requests = await serve(payroll, (_, count) => (count === 2 ? 402 : 200));
    await expect(payroll.remote.pay("march", ["ann", "bob"])).rejects.toThrow("402");
    await payroll.remote.pay("march", ["ann", "bob"]);
    expect(requests.map(({ body }) => JSON.parse(body).name)).toEqual(["ann", "bob", "bob"]);
    expect(requests[2].key).not.toBe(requests[1].key);
  });

  test("a stored result expires", async () => {
    const wallet = new Wallet();
    await record(wallet, "Bank");
    await wallet.remote.payBriefly("a");
    await wallet.advance("2h");
    expect(await wallet.remote.payBriefly("a")).toBe("pay 2");
  });

  test("without a retention, an expired result does not pay again", async () => {
    const wallet = new Wallet();
    const requests = await record(wallet, "Bank");
    await wallet.remote.pay("a");
    await wallet.advance("400d");
    await expect(wallet.remote.pay("a")).rejects.toThrow("its result has expired");
    expect(requests).toHaveLength(1);
  });
});

describe("a retry repeats only what is unsettled", () => {
  test("with the first body, key and headers", async () => {
    const invoice = new Invoice();
    const requests = await serve(invoice, (_, count) => (count === 2 ? 503 : { body: { id: count } }));
    await invoice.advance("1m");
    expect([invoice.result, paths(requests)]).toEqual([{ id: 3 }, ["customers", "invoices", "invoices"]]);
    const [, first, second] = requests;
    expect([second.body, second.key, second.headers]).toEqual([first.body, first.key, first.headers]);
  });

  test("a write with other contents is not sent", async () => {
    const changing = new Changing();
    const requests = await serve(changing, () => SILENT);
    await changing.advance("1m");
    await allowChanges(changing);
    expect([changing.error.code, requests.length]).toEqual(["E0364", 1]);
    expect(changing.error.message).toContain(`key ${requests[0].key}`);
  });
});

describe("transient failures are retried", () => {
  test("no sooner than `Retry-After`", async () => {
    const bare = new Bare();
    const requests = await serve(bare, (_, count) => (count === 1 ? { status: 429, headers: { "retry-after": "120" } } : 200));
    await bare.advance("119s");
    expect(requests).toHaveLength(1);
    await bare.advance("2s");
    expect(bare.result).toBe(200);
  });

  test("until the step's attempts are used up, and it throws", async () => {
    const invoice = new Invoice({ input: { retry: { attempts: 3 } } });
    const requests = await serve(invoice, (_, count) => (count >= 2 ? 429 : 200));
    await invoice.advance("30d");
    expect([invoice.status, invoice.error.message, requests.length]).toEqual(["failed", "Error: invoices: 429", 4]);
  });

  test("also if the script stumbles over the error's body", async () => {
    const careless = new Careless();
    await serve(careless, (_, count) => (count === 1 ? 503 : { body: { data: { id: 7 } } }));
    await careless.advance("1m");
    expect(careless.result).toBe(7);
  });

  test("and the service learns the number of the attempt", async () => {
    const [loop, attempts] = [new Loop({ input: { repeat: true } }), []];
    await loop.answer("Bank", (_, { attempt }) => (attempts.push(attempt) < 4 ? refuse(503) : "paid"));
    await loop.advance("1h");
    expect(attempts).toEqual([1, 2, 3, 4, 1]);
  });

  test("unless the step has `otherwise`", async () => {
    const rate = new Rate();
    await serve(rate, () => 429);
    await rate.advance("1m");
    expect(rate.result).toBe("cached");
  });

  test.each([{ key: "a" }, { otherwise: null }])("a step's option that is given to `fetch` is refused, not ignored: %j", async input => {
    const bare = new Bare({ input });
    expect([await serve(bare, () => 200), bare.error.code, bare.failures.length]).toEqual([[], "E0207", 1]);
  });
});

describe("a write in doubt", () => {
  async function inDoubt(options) {
    const invoice = new Invoice({ input: options });
    const requests = await serve(invoice, (_, count) => (count === 2 ? 500 : { body: { id: count } }));
    await invoice.advance("3d");
    expect([invoice.error.code, requests.length, invoice.failures.length]).toEqual(["E0362", 2, 1]);
    return [invoice, requests];
  }

  test("is not resent after its key has expired, until an operator says so", async () => {
    const [invoice, requests] = await inDoubt({ retry: { backoff: "2d" } });
    await invoice.resume();
    expect([invoice.status, requests.length, invoice.failures.length]).toEqual(["suspended", 2, 2]);
    await invoice.resume({ resend: true });
    expect(invoice.result).toEqual({ id: 3 });
  });

  test("can be answered", async () => {
    const [invoice, requests] = await inDoubt({ idempotent: false });
    await invoice.resume({ answer: { id: "found" } });
    expect([invoice.result, requests.length]).toEqual([{ id: "found" }, 2]);
  });

  test("can be answered after a timeout of its step", async () => {
    const invoice = new Invoice({ input: { retry: false, timeout: "1s" } });
    const requests = await serve(invoice, (_, count) => (count === 1 ? 200 : undefined));
    await invoice.advance("2s");
    await invoice.resume({ answer: { id: "found" } });
    expect([invoice.result, requests.length, invoice.failures.length]).toEqual([{ id: "found" }, 2, 1]);
  });

  test.each([[true, 3, "completed"], [false, 2, "waiting"]])("is resent after two timeouts, if `idempotent` is %s", async (idempotent, count, status) => {
    const invoice = new Invoice({ input: { timeout: "10s", idempotent } });
    const requests = await serve(invoice, (_, count) => (count === 2 ? undefined : 200));
    await invoice.advance("20s");
    expect(requests).toHaveLength(2);
    await invoice.advance("5s");
    expect([requests.length, requests.at(-1).key, invoice.status]).toEqual([count, requests[1].key, status]);
  });

  test("can be declared as refused", async () => {
    const [invoice] = await inDoubt({ idempotent: false });
    await invoice.resume({ fail: "not needed" });
    expect([invoice.status, invoice.failures.length]).toEqual(["failed", 2]);
  });
});

describe("a failed run", () => {
  test("continues at its refused request, with a new key", async () => {
    const invoice = new Invoice();
    const requests = await serve(invoice, (_, count) => (count === 2 || count === 3 ? 422 : { body: { id: count } }));
    for (const _ of [1, 2]) {
      expect(invoice.status).toBe("failed");
      await invoice.advance("2d");
      await invoice.resume();
    }
    expect([invoice.result, paths(requests)]).toEqual([{ id: 4 }, ["customers", "invoices", "invoices", "invoices"]]);
    expect([new Set(requests.map(({ key }) => key)).size, invoice.failures.length]).toEqual([4, 2]);
  });

  test("repeats nothing after its undos", async () => {
    const trip = new Trip({ input: "refusal" });
    const calls = await record(trip, "Bank");
    expect(() => trip.resume()).toThrow("cannot continue");
    expect([trip.status, calls.length, trip.failures.length]).toEqual(["failed", 4, 1]);
  });
});

describe("a saga", () => {
  const UNDONE = ["hotel", "flight", "cancel flight 2", "cancel hotel 1"];

  test("is undone in reverse order after a refusal or a cancellation", async () => {
    const refused = new Trip({ input: "refusal" });
    expect([await record(refused, "Bank"), refused.status, refused.failures.length]).toEqual([UNDONE, "failed", 1]);
    const cancelled = new Trip();
    const calls = await record(cancelled, "Bank");
    await cancelled.cancel();
    expect(calls).toEqual(UNDONE);
  });

  test("is not undone after a bug", async () => {
    const trip = new Trip({ input: "bug" });
    expect([await record(trip, "Bank"), trip.status, trip.failures.length]).toEqual([["hotel", "flight"], "suspended", 1]);
  });

  test("settles an unknown outcome before its undo", async () => {
    const trip = new Trip();
    await record(trip, "Bank", { flight: () => undefined });
    await trip.cancel();
    const calls = await record(trip, "Bank");
    expect(calls).toEqual([]);
    await trip.reply("Bank", "late");
    expect(calls).toEqual(["cancel late", "cancel hotel 1"]);
  });

  test("makes a concurrent duplicate wait, which then does not rely on a refunded charge", async () => {
    const wallet = new Wallet();
    const shipments = [refuse(409, "sold out"), "shipped"];
    const calls = await record(wallet, "Bank", { ship: () => shipments.shift() });
    await wallet.remote.orderAtOnce("a");
    expect(calls).toEqual(["charge a", "ship a", "refund charge 1", "charge a", "ship a"]);
  });

  test("charges again after a refund, and never refunds for a duplicate", async () => {
    const wallet = new Wallet();
    const shipments = [refuse(409, "sold out"), "shipped", refuse(409, "sold out")];
    const calls = await record(wallet, "Bank", { ship: () => shipments.shift() });
    for (let round = 0; round < 3; round++) await wallet.remote.order("a").catch(() => {});
    expect(calls).toEqual(["charge a", "ship a", "refund charge 1", "charge a", "ship a", "ship a"]);
    const keys = wallet.emitted.filter(({ message }) => message?.type === "charge").map(({ key }) => key);
    expect(new Set(keys).size).toBe(2);
  });
});

describe("the error of a method", () => {
  test("suspends the actor if it is a bug after a request, but not its concurrent methods", async () => {
    const handlers = new Handlers();
    await record(handlers, "Bank");
    await handlers.remote.late();
    expect([handlers.status, await handlers.remote.ping(), handlers.failures.length]).toEqual(["suspended", "pong", 1]);
  });
});

describe("a cancellation", () => {
  const pay = names => ({ type: "pay", args: ["march", names] });
  const names = requests => requests.map(({ body }) => JSON.parse(body).name);

  test("leaves the journal of a keyed step to its duplicate", async () => {
    const payroll = new Payroll();
    const requests = await serve(payroll, (_, count) => (count === 2 ? undefined : 200));
    await payroll.processMessage(pay(["ann", "bob", "cy"]));
    await payroll.cancel();
    await payroll.processMessage(pay(["ann", "bob", "cy"]));
    expect(names(requests)).toEqual(["ann", "bob", "bob", "cy"]);
    expect(requests[2].key).toBe(requests[1].key);
  });

  test("does not let a duplicate give one write the key of another", async () => {
    const payroll = new Payroll();
    const requests = await serve(payroll, (_, count) => (count === 1 ? undefined : 200));
    await payroll.processMessage(pay(["ann", "bob"]));
    await payroll.cancel();
    await payroll.processMessage(pay(["bob"]));
    expect([names(requests), payroll.error.code]).toEqual([["ann"], "E0364"]);
  });

  test("makes a duplicate repeat what a saga inside its keyed step has undone, with new keys", async () => {
    const bundle = new Bundle();
    const requests = await serve(bundle, (_, count) => (count === 2 ? 429 : 200));
    await bundle.processMessage({ type: "buy", args: ["a"] });
    await bundle.cancel();
    await bundle.remote.buy("a");
    expect(paths(requests)).toEqual(["charges", "shipments", "refunds", "charges", "shipments"]);
    expect(requests[3].key).not.toBe(requests[0].key);
  });

  test("lets no other method run during the undos", async () => {
    const payroll = new Payroll();
    const requests = await serve(payroll, ({ url }) => (url.endsWith("cancellations") ? undefined : 200));
    await payroll.processMessage({ type: "book", args: [] });
    await payroll.cancel();
    await payroll.processMessage(pay(["ann"]));
    expect(paths(requests)).toEqual(["bookings", "cancellations"]);
  });

  test.each([["a refusal", Together, "failed"], ["a timeout", Impatient, "waiting"]])("by %s ends the retries of a library", async (_, Worker, status) => {
    const worker = new Worker({ input: { delay: 100 } });
    const requests = await serve(worker, ({ url }) => (url.endsWith("deposits") ? 422 : url.endsWith("charges") ? undefined : 200));
    await worker.advance(2700);
    await worker.reply("Http", { status: 200, body: "{}" });
    await worker.advance("10s");
    expect(paths(requests).filter(path => path === "charges")).toEqual(["charges"]);
    expect([worker.status, worker.openCalls]).toEqual([status, []]);
  });

  test("settles a write that it has withdrawn with the same key, before its undo", async () => {
    const worker = new Together({ input: { delay: 0 } });
    const requests = await serve(worker, ({ path }) => (path === "deposits" ? 422 : path === "charges" ? SILENT : 200));
    await worker.advance(2700);
    await worker.reply("Http", { status: 200, body: "{}" });
    const charges = worker.emitted.filter(({ message }) => message?.url?.endsWith("charges"));
    expect(charges.map(({ key }) => key)).toEqual([charges[0].key, charges[0].key]);
    expect([worker.status, paths(requests).at(-1)]).toEqual(["failed", "refunds"]);
  });

  test("is no decision about a changed write", async () => {
    const amended = new Amended();
    const requests = await serve(amended, (_, count) => (count === 2 ? SILENT : 200));
    await amended.advance("1m");
    await amended.cancel();
    expect([paths(requests), amended.error.code]).toEqual([["charges", "receipts"], "E0364"]);
  });
});

test.each([false, true])("a resume repeats a request that was not authorized (in a step: %s)", async input => {
  const [run, statuses] = [new Unauthorized({ input }), [401]];
  await run.answer("Http", () => ({ status: statuses[0] }));
  await run.resume();
  expect(run.status).toBe("suspended");
  statuses[0] = 200;
  await run.resume();
  expect(run.result).toBe(200);
});
