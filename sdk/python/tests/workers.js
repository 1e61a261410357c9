// The workers of the Python SDK's tests.

export const Echo = act(async (self, { config }) => config);

export const Failing = act(async (self, { config }) => {
  throw Object.assign(new Error("out of stock"), config);
});

export const Account = act(class {
  balance = 0;
  get doubled() { return this.balance * 2; }
  deposit(cents) { return this.balance += cents; }
  statement(owner) { return { owner, cents: this.balance }; }
  reject() { throw Object.assign(new Error("no funds"), { missing: 5 }); }
  async reach(cents) { await until(() => this.balance >= cents); return this.balance; }
}, { concurrent: ["reach"], labels: account => ({ band: account.balance > 100 ? "a&b =c" : "low" }) });

export const Ticker = act(async (self, { config, outbox }) => {
  for (let number = 0; number < config; number++) send(outbox, number);
  const message = await receive(m => m.type === "stop" || m.type === "throw", { others: "drop" });
  if (message.type === "throw") throw Object.assign(new Error("told to"), { reason: 7 });
  send(outbox, "last");
  return "stopped";
});

export const Sleeper = act(async (self, { config }) => {
  await sleep(config);
  return Date.now();
});

// Calls a service, and returns its reply or error with everything that it reported.
export const Caller = act(async (self, { config, outbox }) => {
  const reports = [];
  const progress = report => {
    reports.push(report);
    send(outbox, "report");
  };
  try {
    const options = { timeout: config.timeout ?? "2m", progress, ...config.options };
    return { value: await call(worker(config.service), config.message, options), reports };
  } catch ({ code, status, message, body }) {
    return { error: { code, status, message, body }, reports };
  }
});
