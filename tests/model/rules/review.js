import { actor, saga, schedule, service, sleep, step, workflow } from "troupe";
import { pooledId, uniqueId } from "forge";
import { bearer, get, post, soon } from "../client.js";

const audit = service("Audit");
const bank = service("Bank");
const send = (path, body = {}) => fetch(`https://forge.example/${path}`, { method: "POST", body: JSON.stringify(body) });

async function write(path, body) {
  const response = await send(path, body);
  if (!response.ok) throw new Error(`status ${response.status}`);
}

async function repeat(work) {
  for (let round = 0; round < 3; round++) {
    try {
      return await work();
    } catch {
      await sleep("1s");
    }
  }
}

const WRITES = {
  comment: () => step("comment", () => write("comments")),
  loop: () => repeat(() => step("comment", () => write("comments"), { retry: false })),
  connection: () => step("connect", () => write("connections", { name: "crm", grant_type: "client_credentials" })),
  sms: () => step("sms", async () => void await fetch("https://sms.example/messages", { method: "POST" })),
  fallback: () => step("charge", () => bank.charge(5), { idempotent: false, retry: false }).catch(() => post("charges")),
};
export const Write = workflow(form => WRITES[form]());

const ship = () => step("ship", () => get("slow"), { timeout: "1s", retry: false });
const charge = () => step("charge", () => post("charges"));
const ROUNDS = {
  timeBeforeRead: () => step("charge", async () => {
    const at = Date.now();
    await post("charges", { at, price: await get("price") });
  }).then(ship),
  idOfOuterStep: () => step("all", () => {
    const id = crypto.randomUUID();
    return step("charge", () => post("charges", { id }));
  }).then(ship),
  idOfPackage: () => step("charge", () => post("charges", { id: uniqueId() })).then(ship),
  idOfPool: () => step("charge", () => post("charges", { id: pooledId() })).then(ship),
  async caughtInside() {
    await charge();
    if (!(await step("look", () => get("slow", soon()).catch(() => null)))) throw new Error("no answer");
  },
  async returnedResponse() {
    await charge();
    if (!(await step("look", () => fetch("https://bank.example/busy"), { retry: false })).ok) throw new Error("no answer");
  },
};
export const Loop = workflow(form => repeat(ROUNDS[form]));

const book = () => fetch("https://bank.example/hotels", { method: "POST" });
const BOOKINGS = {
  plain: () => step("hotel", () => post("hotels")),
  innerStep: () => step("hotel", async () => {
    if (!(await step("send", book)).ok) throw new Error("no hotel");
  }),
  loggedBody: () => step("hotel", async () => {
    const answer = await post("hotels");
    await audit.log(answer);
    if (answer.error) throw new Error(answer.error);
  }),
  batch: () => step("hotel", async () => {
    const responses = await Promise.all([book(), fetch("https://bank.example/cars", { method: "POST" })]);
    if (responses.some(it => !it.ok)) throw new Error("no hotel");
  }),
  async bare() {
    if (!(await book()).ok) throw new Error("no hotel");
  },
  async bareLogged() {
    const response = await book();
    await audit.log(response.status);
    if (!response.ok) throw new Error("no hotel");
  },
};
export const Trip = workflow(form => saga(async () => {
  await step("flight", () => post("flights"), { undo: () => post("refunds") });
  await BOOKINGS[form]();
}));

export const Order = workflow(class {
  isPaid = false;

  paid() { return this.isPaid; }

  async run() {
    await step("pay", async () => {
      const { token } = await post("login");
      await post("charges", {}, bearer(token));
      this.isPaid = true;
      await post("receipts", {}, bearer(token));
    });
  }
});

export const Plan = actor(class {
  async subscribe() {
    await step("subscribe", async () => {
      schedule.set("bill", { every: "1h" });
      await post("welcome", {}, bearer("a"));
    });
  }

  async bill() { await post("charges"); }
  cancel() { schedule.delete("bill"); }
}, { concurrent: ["cancel"] });

export const Page = workflow(class {
  version = 1;

  edit() { this.version++; }

  run() {
    return step("publish", async () => {
      const { version } = this;
      await post("publish");
      await get("status", bearer("a"));
      return version;
    });
  }
});
