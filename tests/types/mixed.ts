// A command tree, a workflow and an actor in one file, which all use the shared names through the same imports.

import {
  act, actor, call, cancel, compensate, delay, forEach, noop, race, readState, remote, saga, send, sequence, sleep, spawn,
  stateOf, step, waitFor, waitForValue, worker, workflow,
} from "troupe";

declare const Rates: Troupe.Address<{ pair: string }, { rate: number }>;
declare const Ledger: Troupe.Address<{ type: "ADD"; pairs: number }, { total: number }>;

export const Account = actor(class {
  cents = 0;
  deposit(cents: number): number { return (this.cents += cents); }
});

export const Double = workflow(async (value: number) => 2 * value);

const Greeting = act<never, { name: string }, string>((_self, { config, complete }) =>
  complete(readState(config, ({ name }) => `Hello, ${name}`)));

export const Monitor = act<{ pair: string }, { pairs: string[] }>((self, { config, outbox }) => {
  const steps = [spawn(Greeting, { name: "Ann" })];
  steps.push(delay(5));
  return sequence([
    ...steps,
    waitFor((m: { pair: string }) => m.pair !== "", m =>
      call(Rates, { pair: readState(m, ({ pair }) => pair) }, rate => send(outbox, readState(rate, r => r.rate.toFixed())))),
    call(Ledger, readState(config, c => ({ type: "ADD", pairs: c.pairs.length })), sum => send(outbox, readState(sum, it => it.total))),
    call(Ledger, readState(config, c => ({ type: "ADD", pairs: c.pairs.length }))),
    call(worker("Account", "ann"), { type: "deposit", args: [5] }),
    forEach(readState(config, c => c.pairs), (pair, { done }) => call(Rates, { pair }, done), { results: all => send(outbox, all) }),
    forEach([1, 2], (item, { done }) => done(readState(item, n => n.toFixed())), { results: all => send(outbox, all) }),
    saga(() => compensate(send(outbox, "done"), send(outbox, "undone"))),
    saga(compensate(noop(), noop())),
    race([delay("1s"), noop()]),
    spawn(Greeting, { name: "Bob" }, { timeout: "1h", result: text => send(outbox, readState(text, it => it.trim())) }),
    spawn(Double, readState(config, c => c.pairs.length), { result: twice => send(outbox, readState(twice, n => n.toFixed())) }),
    waitForValue(stateOf<number>(worker("Risk", "ann"), "score"), n => n > 5, n => send(outbox, readState(n, it => it.toFixed()))),
    waitForValue(stateOf<number>(worker("Risk", "ann"), "score"), n => n > 5, { timeout: "1h", otherwise: noop() }),
    cancel(self),
  ]);
});

export const Payout = workflow(async (amounts: number[]) => {
  const balances: number[] = await forEach(amounts, cents => remote(Account, "ann").deposit(cents));
  const { rate } = await saga(() => step("rate", () => call<{ rate: number }>("Rates", { pair: "EURUSD" })));
  const greeting: string = await spawn(Greeting, { name: "Ann" });
  const twice: number | void = await race([() => spawn(Double, rate), () => sleep("1h")]);
  send("Monitor/rates", { pair: "EURUSD" });
  cancel(Monitor, "rates");
  return { balances, greeting, twice };
});
