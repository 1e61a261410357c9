// Uses the stubs, waits and web APIs of workflows and actors. This file must compile in strict mode.

import {
  actor, call, emit, forEach, queryOf, race, remote, saga, service, sleep, spawn, state, step, until, waitForValue, workflow,
} from "troupe";

export interface Bank {
  charge(order: string, cents: number): { receipt: string };
  refund(order: string): Promise<void>;
}

export const Counter = actor(class {
  total = 0;
  #calls = 0;

  get doubled(): number { return this.total * 2; }
  get formatter(): () => string { return () => `${this.total}`; }
  add(amount: number): number { return this.total += amount; }
  reset(): void { this.report(); }
  pay(payment: { cents: number }) { return { cents: payment.cents }; }
  async reach(total: number) { return { reached: await until(() => this.total >= total, { timeout: "1h", otherwise: false }) }; }
  async copy(key: string): Promise<number> { return remote(Counter, key).add(this.total); }
  private report(): void { emit(this.#count()); }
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

const bank = service<Bank>("Bank", { timeout: "1m", progress: report => console.log(report.percent) });

export const Order = workflow(async (order: { id: string; cents: number }) => saga(async () => {
  const { receipt } = await step("charge", () => bank.charge(order.id, order.cents), { undo: () => bank.refund(order.id) });
  return { receipt, sold: await remote(Counter, "sold").add(1) };
}));

export const Waits = workflow(async (input: any) => {
  const seen = state({ count: 0, events: [] }, { as: "seen", version: 2, migrate: old => ({ ...old, count: 0 }) });
  const prices = state(new Map<string, number>(), { as: "prices" });
  seen.events.push(seen.count++, "any");
  prices.set("paid", 5);

  await Promise.race([sleep("1h"), sleep(new Date(0)), new Promise(resolve => setTimeout(resolve, 5))]);
  const first: number | string = await race([async () => 1, () => sleep(5).then(() => "slow")]);
  const rates = await forEach([{ pair: "EURUSD" }], item => call<{ rate: number }>("Rates", { pair: item.pair }));
  const names = await forEach(input.items, async (item, index) => `${index + 1}. ${item.name}`);
  const source = queryOf(Counter, "ann", "doubled");
  const high: number | "late" = await waitForValue(source, n => n > 5, { timeout: "1h", otherwise: "late" });
  const current: number = await waitForValue(source);
  const { anything } = await call(input.address, {});
  const { receipt } = await spawn(Order, { id: "o-1", cents: 1 }, { timeout: "1d" });
  return [first, rates[0]?.rate, names[0]?.length, high, current, anything, receipt];
});

export const Web = workflow(async () => {
  const url = new URL("/rates", "https://a.example");
  url.searchParams.set("id", crypto.randomUUID());
  const response = await fetch(url, {
    method: "POST",
    headers: { authorization: { secret: "rates", prefix: "Bearer " } },
    body: new URLSearchParams({ pair: "EURUSD" }),
    signal: AbortSignal.timeout(1000),
    timeout: "10s",
  });
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(await response.text()));
  clearInterval(setInterval(() => console.warn(response.headers.get("etag")), 1000));
  await new Promise<void>(resolve => setTimeout(resolve, 5));
  return btoa(new TextDecoder().decode(digest));
});

export const Events = workflow(async () => {
  const target = new EventTarget();
  target.addEventListener("chunk", event => event.preventDefault(), { once: true });
  for await (const chunk of (await fetch("https://a.example")).body ?? []) {
    if (chunk.length > 0) target.dispatchEvent(new Event("chunk", { cancelable: true }));
  }
});
