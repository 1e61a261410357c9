import { FinalError, race, sleep, spawn, step, until, workflow } from "troupe";
import { get, post } from "../client.js";

const Receipt = workflow(async delay => {
  await sleep(delay);
  await post("mail");
});

const BACKGROUND = {
  step: () => step("audit", () => post("audit")),
  keyed: () => step("audit", () => post("audit"), { key: 1 }),
  request: () => post("audit"),
  read: () => get("audit"),
  outlivingRead: () => step("log", () => void get("audit")),
  outliving: () => step("log", () => void post("audit")),
  inner: () => step("log", () => void step("audit", () => post("audit"))),
  sleeping: () => step("audit", () => sleep("5s").then(() => post("audit"))),
  async later() {
    await crypto.subtle.digest("SHA-256", new Uint8Array(1));
    await step("audit", () => post("audit"));
  },
};

export const Login = workflow(async ({ form, delay }) => {
  void BACKGROUND[form]();
  if (delay) await sleep(delay);
  return "welcome";
});

export const Order = workflow(async delay => {
  void spawn(Receipt, delay);
  return "paid";
});

const delay = ms => new Promise(resolve => setTimeout(() => resolve(), ms));

async function remind(wait) {
  await wait;
  await post("remind");
}

async function expire() {
  await sleep("1h");
  throw new Error("too late");
}

const TIMERS = {
  interval: () => void setInterval(() => post("beat"), 5000),
  callback: () => void sleep("10s").then(() => post("remind")),
  sleep: () => void remind(sleep("1d")),
  promise: () => void remind(new Promise(resolve => setTimeout(resolve, 5000))),
  until: () => void remind(until(() => false, { timeout: "1d", otherwise: false })),
  reminder: () => Promise.race([get("fast"), remind(delay(5000))]),
  bound: () => void setTimeout(post.bind(null, "remind"), 5000),
  finally: () => void sleep("5s").finally(() => post("unlock")),
  alert: () => Promise.race([get("fast"), new Promise((_, reject) => setTimeout(() => post("alert").then(reject), 5000))]),
  listener: () => AbortSignal.timeout(5000).addEventListener("abort", () => post("release")),
  flag() {
    let isDue = false;
    setTimeout(() => (isDue = true), 5000);
    void remind(until(() => isDue));
  },

  throwing: () => Promise.race([get("fast"), expire()]),
  rejecting: () => Promise.race([get("fast"), new Promise((_, reject) => setTimeout(() => reject(new Error("too late")), 5000))]),
  wrapping: () => new Promise((resolve, reject) => {
    setTimeout(() => reject(new FinalError(`too late at ${new Date().toISOString()}`)), 5000);
    get("fast").then(resolve, reject);
  }),
  naming() {
    const order = { id: 7, refund: () => post("refunds") };
    return Promise.race([get("fast"), sleep("1h").then(() => Promise.reject(new Error(`order ${order.id} is late`)))]);
  },
  returning: () => Promise.race([get("fast"), sleep("1h").then(() => "too late")]),
  signal: () => get("fast", { signal: AbortSignal.timeout(5000) }),
  aborting() {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), 5000);
    return get("fast", { signal: controller.signal });
  },
  cancelled: () => race([() => get("fast"), () => remind(sleep("1d"))]),
};

export const Idle = workflow(async form => {
  await TIMERS[form]();
  return "done";
});

const RACES = {
  mirrors: () => Promise.any([get("slow"), get("fast")]),
  readThenWrite: () => Promise.any([remind(fetch("https://bank.example/slow")), get("fast")]),
  lateReadThenWrite: () => Promise.race([step("both", () => remind(get("slow"))), sleep(100)]),
  steps: () => Promise.race([step("slow", () => get("slow")), step("fast", () => get("fast"))]),
  child: () => Promise.race([spawn(Receipt, "1d"), get("fast")]),
  cancelling: () => race([() => spawn(Receipt, "1d"), () => get("fast")]),
  deadline: () => Promise.race([step("charge", () => post("slow")), sleep(500)]),
  pool: () => Promise.race([step("mail", () => post("slow")), get("fast")]),
  bare: () => Promise.race([post("slow"), sleep(500)]),
};

export const Race = workflow(async form => {
  await RACES[form]();
});

export const Siblings = workflow(async isCaught => {
  const both = Promise.all([step("charge", () => post("slow")), step("book", () => get("fast")).then(() => { throw new FinalError("sold out"); })]);
  await (isCaught ? both.catch(() => {}) : both);
});

export const Notified = workflow(class {
  isDone = false;

  async run() {
    await until(() => this.isDone);
  }

  finish() {
    void spawn(Receipt, "1d");
    this.isDone = true;
  }
});
