// Workflows, actors and steps, with the types that they infer and the mistakes that they reject.

import {
  FinalError, actor, call, cancel, emit, forEach, instanceKey, race, remote, resultOf, saga, schedule, send, service,
  sleep, spawn, start, state, step, until, upgrade, workflow, type InputOf, type Schema,
} from "troupe";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;

/** Compiles only if the argument has exactly this type, so that `any` does not pass. */
export declare function typed<Expected>(): <Actual>(
  value: Actual,
  ...same: Same<Actual, Expected> extends true ? [] : [never]
) => void;

declare const text: Schema<string>;
declare const count: Schema<number>;
declare const date: Schema<string, Date>;

const bank = service<{ charge(cents: number): { id: string; at: Date }; refund(id: string): void }>("Bank");

export const Order = workflow(class {
  tracking?: string;

  get isShipped(): boolean { return this.tracking !== undefined; }

  async run(order: { cents: number }) {
    if (order.cents < 0) throw new FinalError("negative", { cause: order });
    return await saga(async () => {
      const charge = await step("charge", () => bank.charge(order.cents), { undo: paid => bank.refund(paid.id) });
      typed<{ id: string; at: string }>()(charge);
      await until(() => this.tracking, { timeout: "7d" });
      return { id: charge.id, at: new Date() };
    });
  }

  ship(tracking: string): boolean { return (this.tracking = tracking) !== ""; }
}, { labels: order => ({ tracking: order.tracking }), limit: { runs: 10 }, methods: { ship: text } });

export const Account = actor(class {
  cents = 0;
  client = new Map<string, string>();
  #due = new Map<string, Date>();

  deposit(cents: number): number { return (this.cents += cents); }
  async remind(name: string, at: Date): Promise<Map<string, Date>> { return this.#due.set(name, at); }
  close(): void { typed<boolean>()(schedule.delete("remind")); }
}, {
  concurrent: ["close"],
  transient: ["client", "#due"],
  formerly: { cents: "balance", "#due": "due" },
  methods: { deposit: count, remind: [undefined, date] },
  query: { isAbove: (account, cents: number) => account.cents > cents },
  version: 2,
  revert: { 1: now => ({ euros: now.cents / 100, due: now["#due"] }) },
  migrate: old => ({ cents: old.euros * 100, "#due": new Map() }),
});

export const Nightly = workflow(async () => state({ done: 0 }).done, { schedule: "0 3 * * *", overlap: "skip" });
const Double = workflow(async (value: number) => 2 * value);
const Year = workflow(async day => day.getFullYear(), { input: date, labels: own => ({ year: own.year }) });
const Month = workflow(class { run(day: Date): number { return day.getMonth(); } }, { input: date });
const Length = workflow(async word => word.length, {
  input: { "~standard": { validate: (value: unknown) => (typeof value === "string" ? { value } : { issues: [] }) } },
});

// A worker can refer to itself.
const Countdown = workflow(async (from: number): Promise<number> => (from > 0 ? await spawn(Countdown, from - 1) : 0));
const Ring = actor(class {
  async pass(hops: number) { if (hops > 0) await remote(Ring, hops).pass(hops - 1); }
});

export const Caller = workflow(async () => {
  typed<void>()(await start(Order, 7, { cents: 1 }));
  await start(Nightly, "now");
  await start("Elsewhere", "7", { any: "input" });
  await start<typeof Order>("Order", instanceKey(), { cents: 1 });
  typed<{ id: string; at: Date }>()(await resultOf(Order, "7"));
  typed<number>()(await spawn(Double, 2, { timeout: "1h" }));
  typed<number>()(await spawn(Nightly));
  typed<number>()(await spawn(Year, "2030-01-01"));
  typed<number>()(await spawn(Countdown, 3));
  typed<string>()("" as InputOf<typeof Month>);
  typed<string>()("" as InputOf<typeof Length>);
  typed<void>()(cancel(Order, "7", { within: "1m" }));

  typed<boolean>()(await remote(Order, "7").ship("DHL-1"));
  typed<Map<string, Date>>()(await remote(Account, "ann").remind("rent", "2030-01-01"));
  typed<Map<string, Date>>()(await remote<typeof Account>("Account", "ann").remind("rent", "2030-01-01"));
  typed<void>()(remote(Account, "ann", { wait: false }).deposit(1));
  typed<void>()(await remote(Ring, 1).pass(1));
  typed<any>()(await remote("Elsewhere", "7").anything());
  typed<any>()(await service("Mail", { priority: "high" }).anything());
  typed<void>()(service<{ log(line: string): number }>("Audit", { wait: false }).log(""));
  typed<number>()(await call<number>("Counter/a", { type: "next" }, { timeout: "1s" }));
  typed<void>()(send("Bus", { subject: "orders" }));

  typed<number | null>()(await step("rate", async () => 1 + 1, { retry: { attempts: 3 }, otherwise: async () => null }));
  await step("keyed", () => 1, { key: 7, formerly: null, retention: "30d", idempotent: false, keyLifetime: "1h" });
  await step("once", () => "done", { key: JSON.parse("7"), undo: done => typed<string>()(done) });
  await step("again", () => "done", { repeat: true, retry: false, timeout: "5s", undo: done => typed<string>()(done) });
  typed<string[]>()(await forEach([1, 2], async (item, index) => item.toFixed(index), { concurrency: 2 }));
  typed<string[]>()(await forEach([1, 2], item => item.toFixed()));
  typed<number>()(await saga(() => step("inner", () => 1 + 1)));
  typed<number | void>()(await race([() => sleep("1d"), () => resultOf(Double, 1)]));

  schedule.set("bill", { cron: "0 9 1 * *", timeZone: "Europe/Berlin" });
  schedule.set("once", { after: "2d", method: "remind", args: [1] });
  typed<Date | undefined>()(schedule.next("bill"));
  emit({ done: true });
  await upgrade();
});

export async function mistakes(): Promise<void> {
  // @ts-expect-error The input has another type.
  await start(Order, "7", { cents: "1" });
  // @ts-expect-error The input is missing.
  await start(Order, "7");
  // @ts-expect-error This workflow takes no input.
  await start(Nightly, "7", 1);
  // @ts-expect-error A caller passes what the schema accepts, not what it returns.
  await start(Year, "7", new Date());
  // @ts-expect-error The name has the types of its type argument.
  await start<typeof Order>("Order", "7", {});
  // @ts-expect-error An actor is not started.
  await start(Account, "ann");
  // @ts-expect-error An actor has no result.
  await resultOf(Account, "ann");
  // @ts-expect-error The input has another type.
  await spawn(Double, "2");
  // @ts-expect-error The key is missing.
  cancel(Order);
  // @ts-expect-error The key is missing.
  remote(Account);
  // @ts-expect-error Only a start runs `run`.
  await remote(Order, "7").run({ cents: 1 });
  // @ts-expect-error A getter is not a method.
  await remote(Order, "7").isShipped();
  // @ts-expect-error The argument has another type.
  await remote(Account, "ann").deposit("1");
  // @ts-expect-error The service has no such method.
  await bank.chrage(1);
  // @ts-expect-error The fallback is a possible result.
  const _rate: number = await step("rate", () => 1, { otherwise: () => null });
  // @ts-expect-error The undo receives the result of its step.
  await step("charge", () => bank.charge(1), { undo: paid => paid.receipt });
  // @ts-expect-error A keyed step runs once.
  await step("charge", () => 1, { key: 1, repeat: true });
  // @ts-expect-error There is no such option.
  await step("charge", () => 1, { retries: 3 });
  // @ts-expect-error A schedule has one kind of time.
  schedule.set("bill", { cron: "* * * * *", every: "1h" });
  // @ts-expect-error Only `cron` has a time zone.
  schedule.set("bill", { every: "1h", timeZone: "UTC" });

  class Cart {
    items = 0;
    add(_items: number): void {}
  }
  // @ts-expect-error A field is not a method.
  actor(Cart, { concurrent: ["items"] });
  // @ts-expect-error There is no such field.
  actor(Cart, { transient: ["itmes"] });
  // @ts-expect-error It must return the fields.
  actor(Cart, { version: 2, revert: { 1: () => 0 } });
  // @ts-expect-error There is no such field.
  actor(Cart, { formerly: { itmes: "count" } });
  // @ts-expect-error There is no such method.
  actor(Cart, { methods: { add: count, remove: count } });
  // @ts-expect-error The schema returns another type than the method takes.
  actor(Cart, { methods: { add: text } });
  // @ts-expect-error The same, for a list of schemas.
  actor(Cart, { methods: { add: [text] } });
  // @ts-expect-error Only a workflow has an input.
  actor(Cart, { input: count });
  // @ts-expect-error The class has no `run`.
  workflow(Cart);
  // @ts-expect-error The schema returns another type than the function takes.
  workflow(async (value: number) => value, { input: text });
  // @ts-expect-error The schema returns another type than `run` takes.
  workflow(class { run(_value: number): void {} }, { input: text });
  // @ts-expect-error Only a class has fields.
  workflow(async () => {}, { transient: ["client"] });
}
