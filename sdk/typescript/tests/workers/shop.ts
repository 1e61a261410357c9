// The workers that the tests deploy.

import { actor, service, sleep, workflow } from "troupe";
import type * as services from "../services.js";

declare const Payment: Troupe.AddressOf<typeof services.Payment>;

interface OrderHandlers {
  ship(parcel: { tracking: string }): { accepted: boolean };
}

type Ship = { type: "ship"; args: [{ tracking: string }] };
type OrderHelpers = Troupe.Helpers<{ cents: number }, { receipt: string; tracking: string; at: Date }, { step: string }>;

/** A command tree, because only that can drop a message, and has types for its messages and output. */
export const Order = act((_self: Troupe.AddressOf<OrderHandlers>, { config, outbox, complete, fail }: OrderHelpers) =>
  withState(() => ({ phase: "new", receipt: "", tracking: "" }), order => {
    const receipt = readState(order, it => it.receipt);
    const charge = call(Payment, { type: "charge", args: [config] }, paid =>
      modifyState(order, computeState([paid], it => state => ({ ...state, phase: "paid", receipt: it.receipt }))), { otherwise: fail });
    const ship = waitFor((m: Ship) => m.type === "ship", request => sequence([
      modifyState(order, computeState([request], ({ args }) => state => ({ ...state, tracking: args[0].tracking }))),
      reply(request, { accepted: true }),
    ]), { timeout: "1d", others: "drop" });
    return sequence([
      saga(sequence([
        compensate(charge, call(Payment, { type: "refund", args: [receipt, "not shipped"] })),
        send(outbox, { step: "paid" }),
        ship,
      ])),
      send(outbox, { step: "shipped" }),
      complete(readState(order, it => ({ receipt: it.receipt, tracking: it.tracking, at: new Date() }))),
    ]);
  }), {
  query: { isIn: (order: { phase: string }, phase: string) => order.phase === phase },
  labels: order => ({ phase: order.phase }),
});

export const Counter = actor(class {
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
export const Numbers = act((_self, { config, outbox }: Troupe.Helpers<{ count: number }, void, number>) => sequence([
  forEach(readState(config, ({ count }) => Array.from({ length: count }, (_, n) => n)), n => send(outbox, n)),
  waitFor(() => true, () => send(outbox, readState(config, ({ count }) => count))),
]));

/** Calls a handler of `Probe`, and returns the reply or error together with the progress reports. */
export const Caller = workflow(async ({ type, args = [] }: { type: string; args?: unknown[] }) => {
  const reports: any[] = [];
  const probe = service("Probe", { progress: report => reports.push(report) });
  try {
    return { reports, reply: await probe[type]!(...args) };
  } catch (error: any) {
    return { reports, error: { code: error.code, status: error.status, message: error.message, body: error.body } };
  }
});

/** Returns the depth of the nested arrays that `Probe` answers with. */
export const Depth = workflow(async (requested: number) => {
  let depth = 0;
  for (let value = await service<typeof services.Probe>("Probe").deep(requested); Array.isArray(value); value = value[0]) depth++;
  return depth;
});
