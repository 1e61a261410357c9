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

export const Idle = workflow(async () => {
  setInterval(() => post("beat"), 5000);
  void sleep("10s").then(() => post("remind"));
  return "done";
});

const RACES = {
  mirrors: () => Promise.any([get("slow"), get("fast")]),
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
