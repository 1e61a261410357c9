// The workers that the tests deploy.

import type * as services from "../services.js";

declare const Payment: Troupe.AddressOf<typeof services.Payment>;
declare const Probe: Troupe.AddressOf<typeof services.Probe>;

interface OrderHandlers {
  ship(parcel: { tracking: string }): { accepted: boolean };
}

type OrderContext = Troupe.Context<{ cents: number }, { step: string }>;

export const Order = act(async (_self: Troupe.AddressOf<OrderHandlers>, { config, outbox }: OrderContext) => saga(async undo => {
  const order = state({ phase: "new" });
  const payment = remote(Payment);
  const { receipt } = await payment.charge({ cents: config.cents });
  undo(() => payment.refund(receipt, "not shipped"));
  order.phase = "paid";
  send(outbox, { step: "paid" });
  const request = await receive<Troupe.Call<OrderHandlers, "ship">>(m => m.type === "ship", { timeout: "1d", others: "drop" });
  reply(request, { accepted: true });
  send(outbox, { step: "shipped" });
  return { receipt, tracking: request.args[0].tracking, at: new Date() };
}), {
  query: { isIn: (order: { phase: string }, phase: string) => order.phase === phase },
  labels: order => ({ phase: order.phase }),
});

export const Counter = act(class {
  total = 0;

  get doubled() { return this.total * 2; }
  add(amount = 1) { return this.total += amount; }
  reject() { throw Object.assign(new Error("not today"), { reason: "closed" }); }
  async slowly() {
    await sleep("1h");
    return this.total;
  }
}, { labels: counter => ({ tag: `a&b=${counter.total}` }) });

/** Sends the numbers below `count` to its outbox, and ends with its next message. */
export const Numbers = act(async (_self, { config, outbox }: Troupe.Context<{ count: number }, number>) => {
  for (let n = 0; n < config.count; n++) send(outbox, n);
  await receive();
  send(outbox, config.count);
});

/** Calls a handler of `Probe`, and returns the reply or error together with the progress reports. */
export const Caller = act(async (_self, { config }: Troupe.Context<{ type: string; args?: unknown[]; timeout?: number }>) => {
  const reports: any[] = [];
  const probe: any = remote(Probe, { progress: report => reports.push(report), timeout: config.timeout ?? "1d" });
  try {
    return { reports, reply: await probe[config.type](...config.args ?? []) };
  } catch (error: any) {
    return { reports, error: { code: error.code, status: error.status, message: error.message, body: error.body } };
  }
});

/** Returns the depth of the nested arrays that `Probe` answers with. */
export const Depth = act(async (_self, { config }: Troupe.Context<number>) => {
  let depth = 0;
  for (let value = await remote(Probe).deep(config); Array.isArray(value); value = value[0]) depth++;
  return depth;
});
