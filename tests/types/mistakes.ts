// Mistakes that the type declarations must reject. `tsc` fails if a line below a directive has no error.

type Deposit = { type: "DEPOSIT"; amount: number };
type Withdraw = { type: "WITHDRAW"; amount: number };
type Account = Deposit | Withdraw;

declare const Ledger: Troupe.Address<Account>;
const Child = act<string, { n: number }, { ok: boolean }>(() => noop());

act<Account>((self, { outbox, config, complete }) => withState(() => ({ n: 0 }), state => sequence(() => [
  // @ts-expect-error: a field is missing
  send(Ledger, { type: "DEPOSIT" }),
  // @ts-expect-error: no message has that type
  send(Ledger, { type: "DEPOSITT", amount: 1 }),
  // @ts-expect-error: a number is required
  send(self, { type: "DEPOSIT", amount: "1" }),
  // @ts-expect-error: a ref to another type
  send(self, { type: "DEPOSIT", amount: readState(state, s => `${s.n}`) }),
  // @ts-expect-error: an undeclared name
  send(Unknown, 1),
  // @ts-expect-error: the updater returns the wrong type
  modifyState(state, s => ({ n: "1" })),
  // @ts-expect-error: the updater reads a missing property
  modifyState(state, s => ({ n: s.m })),
  // @ts-expect-error: a ref has no properties when the script is deployed
  whenState(state.n, noop()),
  // @ts-expect-error: a ref is not a number
  delay(state),
  // @ts-expect-error: the error of a call has no such property
  call(Ledger, { type: "DEPOSIT", amount: 1 }, { timeout: 1, otherwise: error => send(outbox, readState(error, e => e.reason)) }),
  // @ts-expect-error: a key is a string or a number
  send(Ledger, { type: "DEPOSIT", amount: 1 }, { key: { id: 1 } }),
  // @ts-expect-error: a duration needs a unit
  delay("soon"),
  // @ts-expect-error: a message handle is not a state handle
  waitFor(m => m.ok, m => modifyState(m, s => s)),
  // @ts-expect-error: the child's config has the wrong type
  spawn(Child, { n: "x" }),
  // @ts-expect-error: the child accepts strings
  spawn(Child, { n: 1 }, child => send(child, 1)),
  // @ts-expect-error: only a worker from `act` can be spawned
  spawn(Ledger),
  // @ts-expect-error: the type guard narrows the message to a deposit
  waitFor((m: Account) => m.type === "WITHDRAW", m => send(outbox, readState(m, (d: Deposit) => d.type))),
  // @ts-expect-error: an unknown option
  waitFor(m => m.ok, m => noop(), { timeOut: 5 }),
  // @ts-expect-error: an address is not a string
  send("Ledger", 1),
  // @ts-expect-error: a state has no sender
  send(sender(state), 1),
  // @ts-expect-error: a request needs a url
  send(Http, { method: "GET" }),
  // @ts-expect-error: an array is required
  forEach(state, item => noop()),
])));

// @ts-expect-error: a function is not a command
act((self, { complete }) => sequence(() => [complete]));
// @ts-expect-error: a misspelled option
act(() => noop(), { deamon: true });
// @ts-expect-error: the key of an instance is a string or a number
act<Account>(() => noop(), { key: m => m });
// @ts-expect-error: the result has the wrong type
act<string, unknown, { ok: boolean }>((self, { complete }) => complete({ ok: 1 }));
// @ts-expect-error: `act` needs a command
act(() => 5);
// @ts-expect-error: the result differs from that of the declared type
export const Declared: Troupe.Worker<string, unknown, { ok: boolean }> = act((self, { complete }) => complete({ ok: 1 }));
// @ts-expect-error: an item is a ref, which has no properties when the script is deployed
act(() => withState(() => [{ n: 1 }], items => forEach(items, item => delay(item.n))));

// @ts-expect-error: the config is a ref, which has no properties when the script is deployed
act<string, { n: number }>((self, { config }) => delay(config.n));

// @ts-expect-error: a command is not an address
send(noop(), {});
