// Uses every command with typed messages, states and refs. This file must compile in strict mode.

import { act as makeWorker, type Address } from "troupe";

type Deposit = { type: "DEPOSIT"; amount: number };
type Withdraw = { type: "WITHDRAW"; amount: number; to?: Address };
type Account = Deposit | Withdraw;

declare const Ledger: Troupe.Address<{ type: "ADD"; amount: number } | { type: "LIST"; items: number[] }>;
declare const Rates: Troupe.Address<{ pair: string }, { rate: number }>;

export const Bank = act<Account, { limit: number; items: string[] }, { paid: number }>(
  (self, { outbox, config, complete, fail }) =>
    withState(() => ({ balance: 0, last: null as string | null, seen: [] }), state =>
      whileLoop(loop => sequence(() => [
        // An inferred type guard, an explicit one, and none.
        waitFor((m: Account) => m.type === "DEPOSIT", deposit => sequence(({ done }) => [
          modifyState(state, computeState([deposit], d => s => ({ ...s, balance: s.balance + d.amount }))),
          modifyState(state, s => ({ ...s, seen: [...s.seen, "any"] })),
          send(Ledger, readState(deposit, d => ({ type: "ADD", amount: d.amount }))),
          send(Ledger, { type: "ADD", amount: readState(deposit, d => d.amount) }),
          send(Ledger, { type: "LIST", items: [1, readState(deposit, d => d.amount)] }),
          send(outbox, deposit),
          done(),
        ])),
        waitFor((m): m is Withdraw => m.type === "WITHDRAW", withdrawal => whenState(
          computeState([state, withdrawal, config], (s, w, c) => s.balance - w.amount < c.limit),
          fail("too little"),
          send(sender(withdrawal), { ok: true }),
        ), { timeout: 1000, otherwise: loop.break() }),
        waitFor(m => m.type === "ANY", any => send(outbox, readState(any, a => a.x.y))),
        waitFor(() => true, { timeout: readState(config, c => c.limit), otherwise: noop() }),
        when((m: Account) => m.type === "DEPOSIT",
          deposit => send(outbox, readState(deposit, d => d.amount.toFixed())),
          other => send(outbox, readState(other, w => w.to)),
        ),
        withState((): number[] => [], list => modifyState(list, l => [...l, 1])),
        withState(() => new Map<string, number>(), map => whenState(readState(map, m => m.has("a")), noop())),
        send(self, { type: "DEPOSIT", amount: 1 }),
        send(worker<Account>("Bank", readState(config, c => c.items[0]!)), { type: "DEPOSIT", amount: 2 }),
        spawn(Child, { n: 1 }, child => send(child, "go"), { watch: true }),
        spawn(Child, { n: readState(config, c => c.limit) }),
        spawn(Child, outbox),
        spawn(Child, { n: 1 }, { result: value => send(outbox, value), otherwise: fail, timeout: "1h" }),
        spawn(Child, { n: 1 }, child => send(child, "go"), { result: noop() }),
        forEach(readState(config, c => c.items), (item, { done }) => call(Rates, { pair: item }, done),
          { concurrency: 5, results: rates => send(outbox, readState(rates, r => r.length)) }),
        call(Rates, { pair: "EURUSD" }, rate => send(outbox, readState(rate, r => r.rate.toFixed(2)))),
        call(Http, { url: "https://a.example" },
          answer => send(outbox, readState(answer, a => (a.type === "response" ? a.status : a.code))),
          { timeout: 5, otherwise: fail("late"), retry: { attempts: 3, backoff: { first: 10, max: 100 } } }),
        call(Http, { url: "https://a.example", method: "POST", body: { cents: 100 }, webhook: "notify" },
          paid => complete({ paid: readState(paid, p => p.status === "paid" ? 1 : 0) })),
        call(Http, { url: "https://a.example", method: "POST", body: { cents: 100 }, ok: true }, paid => send(outbox, readState(paid, r => r.body)),
          { timeout: "10s", retry: { attempts: 5 }, otherwise: error => fail(readState(error, e => e.message.trim())) }),
        forEach(readState(config, c => c.items), item => send(outbox, readState(item, i => i.length))),
        attempt(send(outbox, 1), { otherwise: error => send(outbox, error), retry: { attempts: 2 } }),
        attempt(send(outbox, 1), { retry: { backoff: "1s", most: "5m", unless: error => error.status === 400 } }),
        saga(sequence(() => [compensate(send(outbox, 1), send(outbox, -1))])),
        parallel([noop(), delay(5)]),
        race(() => [delay(5), delay(readState(config, c => c.limit))]),
        kill(self),
        kill(readState(state, () => self)),
        cancel(worker("Bank", "a"), { within: "30s" }),
        send(Log, { level: "warn", message: "low" }),
        send(Bus, { subject: "a.b", message: state }, { key: readState(state, s => s.balance) }),
        call(Rates, { pair: "EURUSD" }, { key: "rate 1", timeout: "5s" }),
        call(worker("Prices"), { item: "apples" }, price => send(outbox, price)),
        complete({ paid: readState(state, s => s.balance) }),
        loop.continue(),
      ])), { as: "account" }),
  { daemon: true, key: m => m.amount, reuse: "restart", restart: { policy: "on-failure", attempts: 3, from: "wait" } },
);

const Child = makeWorker<string, { n: number }>((self, { config }) => send(self, readState(config, c => `${c.n}`)));

export const Asks = act((self, { outbox }) =>
  waitFor((m: { question: string }) => m.question !== "", question => sequence([
    reply(question, { answer: readState(question, q => q.question.length) }),
    send(outbox, readState(question, q => ({ at: now(), id: uuid(), q }))),
  ])));

// User-defined functions that return commands.
function book(state: Troupe.StateHandle<{ sum: number }>, message: Troupe.MessageHandle<Deposit>): Troupe.Command {
  return modifyState(state, computeState([message], m => s => ({ sum: s.sum + m.amount })));
}
export const Books = act<Deposit>(() => withState(() => ({ sum: 0 }), state =>
  whileLoop(() => waitFor((m: Deposit) => m.type === "DEPOSIT", m => book(state, m)))), { daemon: true });

console.log(structuredClone({ a: 1 }).a);

// A script can use the names of the API of workflows for its own variables.
const state = { open: true };
const sleep = (ms: number): Troupe.Command => delay(ms);

// The results of all commands are interchangeable.
export const Lists: Troupe.Worker<string, string[], { count: number }> = act((self, { config, complete }) => {
  const steps = [call(Rates, { pair: "EURUSD" })];
  steps.push(sleep(5), send(Log, state));
  return sequence([
    ...steps,
    forEach(config, item => send(self, readState(item, text => text.trim()))),
    forEach([{ n: 1 }, { n: 2 }], item => send(Log, readState(item, ({ n }) => n.toFixed()))),
    forEach([readState(config, c => c.length), 2], item => send(Log, readState(item, n => n.toFixed()))),
    complete({ count: computeState(config, items => items.filter(item => item !== "").length) }),
  ]);
});

const Idle = act(() => noop());

// A command is not a promise, and a variable that holds one command can hold another.
export const Reassigned = act(() => {
  let first = spawn(Idle);
  first = delay(1);
  first = call(Log, "started");
  let second = call(Http, { url: "https://a.example" });
  second = sequence([first]);
  return second;
});
