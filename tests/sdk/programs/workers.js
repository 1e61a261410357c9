// The workers of the suite. The service `Work` is service.mjs or service.py.

import { actor, service, workflow } from "troupe";

/** Five steps that each append their number to `digits`. `run` differs if the function is ever started twice. */
export const Order = workflow(async () => {
  const run = Math.random().toString(36);
  let digits = "";
  for (let step = 1; step <= 5; step++) digits = await service("Work").step({ run, step, digits });
  return { run, digits };
});

/** Relays the chunks of the handler `config.handler` to its output. */
export const Relay = act((_self, { config, outbox, complete, fail }) => call(
  worker("Work"),
  readState(config, ({ handler, count }) => ({ type: handler, args: [count] })),
  complete,
  { progress: report => send(outbox, report), otherwise: fail },
));

/** Counts the chunks of a flood, and keeps none. */
export const Sink = workflow(async input => {
  let received = 0;
  const work = service("Work", { progress: report => { received += report.chunks.length; } });
  const emitted = await work.flood(input.count);
  return { emitted, received };
});

export const Account = actor(class {
  cents = 0;

  get balance() { return this.cents; }
  async deposit(id, cents) {
    this.cents += await service("Work").record({ id, cents });
    return this.cents;
  }
});

/** Returns the error with which a call to the service fails. */
export const Probe = workflow(async input => {
  try {
    return { reply: await service("Work")[input.handler](input.kind) };
  } catch ({ code, status, message, passing }) {
    return { code, status, message, passing };
  }
});
