import { actor, saga, step, workflow } from "troupe";
import { get, post } from "../client.js";

const forDays = { rerun: true, retry: { attempts: Infinity, backoff: "1h", most: "1h" } };

const TRIES = {
  inDoubt: () => step("charge", () => post("charges"), { rerun: true }),
  beforeRead: () => step("charge", () => post("charges").then(() => get("receipts")), { rerun: true }),
  beforeBug: () => step("charge", async () => (await post("charges")).receipt.id, { rerun: true }),
  beforePoll: () => step("charge", () => post("charges").then(poll), forDays),
  poll: () => step("poll", () => get("jobs").then(poll), forDays),
};

async function poll() {
  if (!(await post("status")).isDone) throw new Error("not yet");
}

export const Rerun = workflow(form => TRIES[form]());

export const Booking = workflow(method => saga(async () => {
  await step("book", () => post("bookings"), { undo: () => fetch("https://bank.example/refunds", { method }) });
  throw new Error("sold out");
}));

class Invoice {
  #cents = 500;
  due = new Date(0);
  lines = new Map([["tax", 80]]);
  get cents() { return this.#cents; }
}

const RESULTS = {
  instance: [() => new Invoice(), it => it],
  nested: [() => ({ all: [new Map([["a", new Invoice()]])], retry() {} }), it => it.all[0].get("a")],
  inSet: [() => new Set([new Invoice()]), it => [...it][0]],
};

export const Billing = actor(class {
  async invoice(form) {
    const [create, select] = RESULTS[form];
    return select(await step("invoice", () => post("invoices").then(create), { key: form }));
  }
  async fields(form) {
    const { due, lines } = await this.invoice(form);
    return [due.getTime(), lines.get("tax")];
  }
  async cents(form) { return (await this.invoice(form)).cents; }
  async price() {
    return (await step("price", () => post("prices").then(() => ({ url: new URL("https://a.example") })), { key: 1 })).url;
  }
  async cycle() {
    await step("cycle", async () => {
      const invoice = new Invoice();
      invoice.lines.set("self", invoice);
      return invoice;
    }, { key: 1 });
  }
});
