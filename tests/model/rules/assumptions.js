import { actor, race, remote, saga, service, sleep, spawn, step, workflow } from "troupe";
import { bearer, get, post, soon } from "../client.js";

const audit = service("Audit");
const book = () => fetch("https://bank.example/hotels", { method: "POST" });
const charge = () => step("charge", () => post("charges"));
const deadline = () => sleep("5s").then(() => Promise.reject(new Error("late")));

export const Account = actor(class {
  async debit() { await post("charges"); }
  async look() { await get("slow"); }
  note() {}
});

const Lookup = workflow(() => get("slow"));

const BOOKINGS = {
  logged: () => step("hotel", async () => {
    const response = await book();
    if (response.ok) return;
    await audit.log(response.status);
    throw new Error("no hotel");
  }),
  announced: () => step("hotel", async () => {
    const response = await book();
    if (response.ok) return;
    remote(Account, "a", { wait: false }).note();
    throw new Error(await response.text());
  }),
  locked: () => step("hotel", () => post("hotels").finally(() => audit.unlock())),
  alternatives: () => Promise.any([step("inn", () => post("inns")), step("hotel", () => post("hotels"))]),
};

export const Trip = workflow(form => saga(async () => {
  await step("flight", () => post("flights"), { undo: () => post("refunds") });
  await BOOKINGS[form]();
}));

const ROUNDS = {
  racedMethod: () => charge().then(() => Promise.race([remote(Account, "a").look(), deadline()])),
  racedChild: () => charge().then(() => Promise.race([spawn(Lookup), deadline()])),
  cancelledChild: () => charge().then(() => race([() => spawn(Lookup), deadline])),
  childWithTimeout: () => charge().then(() => spawn(Lookup, null, { timeout: "5s" })),
  bareCall: () => remote(Account, "a").debit().then(() => get("slow", soon())),
  insideStep: () => step("all", () => repeat(() => post("charges").then(() => step("look", () => get("slow"), { timeout: "1s", retry: false })))),
};

async function repeat(work) {
  for (let round = 0; round < 3; round++) {
    try {
      return await work();
    } catch {
      await sleep("1s");
    }
  }
}

export const Loop = workflow(form => repeat(ROUNDS[form]));

/** The two payouts differ only in a header. */
export const Payouts = workflow(async header => {
  for (const id of ["ann", "bob"]) {
    await race([() => step("pay", () => post("payouts", { cents: 500 }, { headers: { [header]: id } })), () => sleep("5s")]);
  }
});

/** Like an SDK, it awaits its hooks before it sends. */
async function alert() {
  for (let hook = 0; hook < 6; hook++) await undefined;
  await post("alerts");
}

export const Alerting = workflow(async () => {
  await sleep("1s");
  void alert();
  throw new Error("no");
});

export const Seats = workflow(class {
  seats = [{ isPaid: false }];

  async run(form) {
    const undo = () => post("releases");
    const forms = {
      withUndo: () => step("reserve", () => post("seats").then(() => this.seats[0]), { undo }),
      inner: () => step("all", () => step("reserve", () => post("seats").then(() => this.seats[0]))),
      stored: () => step("reserve", async () => (this.seats[0] = await post("seats")), { undo }),
    };
    await saga(async () => void ((await forms[form]()).isPaid = true));
    return this.seats[0].isPaid;
  }
});

export const Outbox = workflow(class {
  items = [1, 2];
  status = "new";

  add(item) { this.items.push(item); }
  stop() { this.status = "stopped"; }
  clear() { this.items = []; }

  async run(form) {
    const send = batch => get("rates", bearer("a")).then(() => post("batches", batch));
    const taken = this.items;
    const forms = {
      helper: () => {
        const batch = this.items;
        this.clear();
        return send(batch);
      },
      takenBefore: () => {
        this.items = [];
        return send(taken);
      },
      status: () => {
        this.status = "busy";
        return send([]);
      },
    };
    await step("flush", forms[form]);
    return { items: this.items, status: this.status };
  }
});

export const Cancellation = workflow(async () => {
  const status = await step("cancel", async () => (await fetch("https://bank.example/order", { method: "DELETE" })).status);
  if (status === 200) await post("refunds");
});
