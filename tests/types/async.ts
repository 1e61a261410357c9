// Uses the API of async and class workers with typed messages, stubs and results. This file must compile in strict mode.

import { sleep as pause, type Context } from "troupe";

export interface Bank {
  charge(order: string, cents: number): { receipt: string };
  refund(order: string): Promise<void>;
}

type Paid = { type: "paid"; cents: number };
type Shipped = { type: "shipped"; carrier: string };
export type Event = Paid | Shipped;

declare const Rates: Troupe.Address<{ pair: string }, { rate: number }>;

export const Counter = act(class {
  total = 0;
  #calls = 0;
  private readonly outbox: Troupe.Address;

  constructor(_self: Troupe.Address, { config, outbox }: Context<{ start: number } | undefined>) {
    this.total = config?.start ?? 0;
    this.outbox = outbox;
  }

  get doubled(): number { return this.total * 2; }
  get formatter(): () => string { return () => `${this.total}`; }
  add(amount: number): number { return this.total += amount; }
  reset(): void { this.report(); }
  pay(message: { cents: number }) { return { from: sender(message), cents: message.cents }; }
  async reach(total: number) { return { reached: await until(() => this.total >= total, { timeout: "1h", otherwise: false }) }; }
  async copy(key: string): Promise<number> { return remote(Counter, key).add(this.total); }
  private report(): void { send(this.outbox, this.#count()); }
  protected audit(): void {}
  #count(): number { return ++this.#calls; }
}, {
  concurrent: ["reach"],
  key: m => m.name,
  version: 2,
  migrate: old => ({ total: old.sum }),
  labels: counter => ({ large: counter.total > 100 }),
  query: { above: (counter, limit: number) => counter.total > limit },
});

const bank = remote<Bank>("Bank", { timeout: "1m", retry: { attempts: 5 } });

export const Order = act(async (_self, { config }) => saga(async undo => {
  undo(() => bank.refund(config.id));
  const { receipt } = await bank.charge(config.id, config.cents);
  const shipped = await receive((m: Event) => m.type === "shipped", { timeout: "7d" });
  return { receipt, carrier: shipped.carrier, sold: await remote(Counter, "sold").add(1) };
}));

export const Declared = act<Event, { items: string[] }, { status: "done" }>(async (self, { config }) => saga(async () => {
  send(self, { type: "paid", cents: config.items.length });
  const lengths: number[] = await forEach(config.items, async item => item.length, { concurrency: 5 });
  console.info(lengths);
  return { status: "done" };
}));

export const Annotated = act(async (_self, { config }: Context<{ cents: number }>) => config.cents.toFixed());

export const Waits = act(async (_self, { config, outbox }) => {
  const seen = state({ count: 0, events: [] }, { as: "seen", version: 2, migrate: old => ({ ...old, count: 0 }) });
  const prices = state(new Map<string, number>(), { as: "prices" });
  const untyped = await receive();
  const event = await receive<Event>();
  const paid = await receive((m): m is Paid => m.type === "paid", { others: "drop" });
  const late: Paid | "late" = await receive((m: Event) => m.type === "paid", { timeout: 5, otherwise: "late" });
  const next: Event | null | undefined = await receive<Event>({ timeout: "1s", otherwise: null });
  const loose = await receive(m => m.id, { timeout: "1s", otherwise: null });
  seen.events.push(untyped.anything, event.type, late, next, loose.id);
  prices.set("paid", paid.cents);
  reply(paid, { ok: true });
  send(sender(event), seen.count++);

  await Promise.race([pause("1h"), sleep(new Date(0)), new Promise(resolve => setTimeout(resolve, 5))]);
  const first: number | string = await race([async () => 1, () => sleep(5).then(() => "slow")]);
  const rates = await forEach([{ pair: "EURUSD" }], item => call(Rates, { pair: item.pair }));
  const names = await forEach(config.items, async (item, index) => `${index + 1}. ${item.name}`);
  const score: number = await waitForValue(stateOf<number>(worker("Risk", "ann"), "score"), n => n > 5, { timeout: "1h" });
  send(outbox, [first, rates[0]?.rate, names[0]?.length, score]);
});

export const Calls = act(async () => {
  const { rate } = await call(Rates, { pair: "EURUSD" }, { retry: { attempts: 3 }, progress: report => console.log(report.percent) });
  const fallback: { rate: number } | null = await call(Rates, { pair: "EURUSD" }, { timeout: 5, otherwise: null });
  const status: number = (await call(Http, { url: "https://a.example", ok: true })).status;
  const hook: string = (await call(Http, { url: "https://a.example", body: {}, webhook: "notify" })).anything;
  const total: number = await call(Counter, { type: "add", args: [1] });
  const { cents } = await call(Counter, { type: "pay", cents: 5 });
  const nothing: null = await remote(Counter, 7).reset();
  const sent: void = remote(Counter, "a", { wait: false }).add(1);
  const untyped = await remote("Mail").deliver("ann", 1);
  const charged = await attempt(() => bank.charge("o-1", 5), { retry: { attempts: 3 } });
  const retried = await attempt(() => call(Rates, { pair: "EURUSD" }), { retry: {} });

  const child = spawn(Declared, { items: [] }, { watch: true });
  send(child, { type: "shipped", carrier: "post" });
  cancel(child, { within: "30s" });
  const order = await spawn(Order, { id: "o-1" }, { result: true, timeout: "1d" });
  const fixed: string | null = await spawn(Annotated, { cents: 1 }, { result: true, timeout: 5, otherwise: null });
  return [rate, fallback, status, hook, total, cents, nothing, sent, untyped.id, charged.receipt, retried.rate, order.carrier, fixed];
});

export const Web = act(async () => {
  const url = new URL("/rates", "https://a.example");
  url.searchParams.set("id", crypto.randomUUID());
  const response = await fetch(url, {
    method: "POST",
    headers: { authorization: { secret: "rates", prefix: "Bearer " } },
    body: new URLSearchParams({ pair: "EURUSD" }),
    signal: AbortSignal.timeout(1000),
    timeout: "10s",
    retry: { attempts: 5 },
    key: "rates",
  });
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(await response.text()));
  clearInterval(setInterval(() => console.warn(response.headers.get("etag")), 1000));
  await new Promise<void>(resolve => setTimeout(resolve, 5));
  return btoa(new TextDecoder().decode(digest));
});

export const Events = act(async () => {
  const target = new EventTarget();
  target.addEventListener("chunk", event => event.preventDefault(), { once: true });
  for await (const chunk of (await fetch("https://a.example")).body ?? []) {
    if (chunk.length > 0) target.dispatchEvent(new Event("chunk", { cancelable: true }));
  }
});
