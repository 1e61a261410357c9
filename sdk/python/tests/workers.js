// The workers of the Python SDK's tests.

import { FinalError, actor, call, emit, sleep, step, until, workflow } from "troupe";

// A command tree, so that a start with another config attaches to the run.
export const Echo = act((self, { config, complete }) => complete(config));

export const Failing = workflow(async details => {
  throw Object.assign(new FinalError("out of stock"), details);
});

export const Account = actor(class {
  balance = 0;
  get doubled() { return this.balance * 2; }
  deposit(cents) { return this.balance += cents; }
  statement(owner) { return { owner, cents: this.balance }; }
  reject() { throw Object.assign(new Error("no funds"), { missing: 5 }); }
  async reach(cents) { await until(() => this.balance >= cents); return this.balance; }
}, { concurrent: ["reach"], labels: account => ({ band: account.balance > 100 ? "a&b =c" : "low" }) });

// A command tree, because only that can drop a message.
export const Ticker = act((self, { config, outbox, complete, fail }) => sequence([
  forEach(readState(config, count => Array.from({ length: count }, (_, number) => number)), number => send(outbox, number)),
  waitFor(
    m => m.type === "stop" || m.type === "throw",
    message => whenState(readState(message, m => m.type === "throw"), fail({ message: "told to", reason: 7 })),
    { others: "drop" },
  ),
  send(outbox, "last"),
  complete("stopped"),
]));

export const Sleeper = workflow(async time => {
  await sleep(time);
  return Date.now();
});

// Calls a service, and returns its reply or error with everything that it reported.
export const Caller = workflow(async ({ service, message, timeout = "2m", options }) => {
  const reports = [];
  const progress = report => {
    reports.push(report);
    emit("report");
  };
  // Without this, the run would be suspended after the last attempt.
  const otherwise = error => { throw error; };
  try {
    return { value: await step("call", () => call(service, message, { timeout, progress }), { otherwise, ...options }), reports };
  } catch ({ code, status, message, body }) {
    return { error: { code, status, message, body }, reports };
  }
});
