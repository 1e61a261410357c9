import { FinalError, actor, forEach, saga, service, sleep, step, workflow } from "troupe";
import { request, soon } from "./client.js";

const bank = service("Bank");

async function post(path, body = {}, headers = {}) {
  const response = await fetch(`https://bank.example/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

export const Loop = workflow(async () => {
  for (const n of [1, 2]) await step("pay", () => bank.pay(n));
});

export const Batch = workflow(() => forEach([1, 2, 3], n => step("pay", () => bank.pay(n)), { concurrency: 2 }));

export const Wallet = actor(class {
  rate = 1;
  pay(event) { return step("pay", () => bank.pay(this.rate++), { key: event }); }
  payAtOnce(event) { return Promise.all([this.pay(event), this.pay(event)]); }
  orderAtOnce(event) { return Promise.allSettled([this.order(event), this.order(event)]).then(() => {}); }
  payBriefly(event) { return step("brief", () => bank.pay(0), { key: event, retention: "1h" }); }
  order(event) {
    return saga(async () => {
      await step("charge", () => bank.charge(event), { key: event, undo: charge => bank.refund(charge) });
      await step("ship", () => bank.ship(event), { repeat: true });
    });
  }
});

export const Invoice = workflow(options => step("invoice", async () => {
  const customer = await post("customers", { at: Date.now() });
  return post("invoices", { customer: customer.id, at: Date.now() }, { "x-time": String(Date.now()) });
}, options));

/** The function runs again if its request gets no answer. */
export const Changing = workflow(() => {
  let tries = 0;
  return step("pay", () => request("POST", "charges", { cents: ++tries }, soon()));
});

export const Rate = workflow(() => step("rate", () => post("rates"), { retry: { attempts: 2 }, otherwise: () => "cached" }));

export const Careless = workflow(() => step("read", async () => (await (await fetch("https://bank.example/me")).json()).data.id));

export const Bare = workflow(async options => (await fetch("https://bank.example/charges", { method: "POST", ...options })).status);

export const Trip = workflow(ending => saga(async () => {
  await saga(() => step("hotel", () => bank.hotel(), { undo: booking => bank.cancel(booking) }));
  await step("flight", () => bank.flight(), { undo: booking => bank.cancel(booking) });
  if (ending === "refusal") throw new Error("wrapped", { cause: new FinalError("no visa") });
  if (ending === "bug") ending.missing.field();
  await sleep("1h");
}));

export const Handlers = actor(class {
  async late() {
    await bank.pay(1);
    // @ts-expect-error: the bug is the subject of the test.
    this.missing.field();
  }
  ping() { return "pong"; }
}, { concurrent: ["ping"] });

export const Payroll = actor(class {
  async pay(event, names) {
    await step("pay", async () => {
      for (const name of names) await post("transfers", { name });
    }, { key: event });
  }
  async book() {
    await saga(async () => {
      await step("book", () => post("bookings"), { undo: () => post("cancellations") });
      await sleep("1h");
    });
  }
});

export const Amended = workflow(() => saga(async () => {
  let status = "new";
  await step("pay", async () => {
    await post("charges", { status });
    status = "paid";
    await request("POST", "receipts", {}, soon());
  }, { undo: () => post("refunds") });
}));

export const Bundle = actor(class {
  buy(event) {
    return step("buy", () => saga(async () => {
      await step("pay", () => post("charges"), { undo: () => post("refunds") });
      await step("ship", () => post("shipments"));
    }), { key: event });
  }
});

/** Like an SDK, it retries from a timer whatever the error was. */
const persistently = (path, left = 2) => post(path).catch(error => {
  if (left === 0) throw error;
  return new Promise(resolve => setTimeout(() => resolve(persistently(path, left - 1)), 500));
});

export const Together = workflow(({ delay }) => saga(() => Promise.all([
  step("slow", () => persistently("charges"), { undo: () => post("refunds") }),
  step("declined", async () => {
    if (delay) await sleep(delay);
    await post("deposits");
  }),
])));

export const Impatient = workflow(async () => {
  await step("slow", () => persistently("charges"), { timeout: "1s" });
  await sleep("1m");
});

export const Unauthorized = workflow(async isInStep => {
  const post = async () => (await fetch("https://bank.example/charges", { method: "POST", body: "{}" })).status;
  const status = await (isInStep ? step("charge", post) : post());
  if (status !== 200) throw new Error(`status ${status}`);
  return status;
});
