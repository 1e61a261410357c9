// The workers of the suite. The service `Work` is service.mjs or service.py.

/** Five steps that each append their number to `digits`. `run` differs if the function is ever started twice. */
export const Order = act(async () => {
  const run = Math.random().toString(36);
  let digits = "";
  for (let step = 1; step <= 5; step++) digits = await remote("Work").step({ run, step, digits });
  return { run, digits };
});

/** Relays the chunks of the handler `config.handler` to its output. */
export const Relay = act(async (_self, { config, outbox }) => {
  const work = remote("Work", { progress: report => send(outbox, report) });
  return work[config.handler](config.count);
});

/** Counts the chunks of a flood, and keeps none. */
export const Sink = act(async (_self, { config }) => {
  let received = 0;
  const work = remote("Work", { progress: report => { received += report.chunks.length; } });
  const emitted = await work.flood(config.count);
  return { emitted, received };
});

export const Account = act(class {
  cents = 0;

  get balance() { return this.cents; }
  async deposit(id, cents) {
    this.cents += await remote("Work").record({ id, cents });
    return this.cents;
  }
});

/** Returns the error with which a call to the service fails. */
export const Probe = act(async (_self, { config }) => {
  try {
    return { reply: await remote("Work")[config.handler](config.kind) };
  } catch ({ code, status, message, passing }) {
    return { code, status, message, passing };
  }
});
