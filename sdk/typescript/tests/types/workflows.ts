// A backend that uses the types of workflows and actors, with real schemas. It is only type-checked, and never run.

import { connect } from "@troupe/sdk";
import { actor, service, until, workflow } from "troupe";
import { z } from "zod";
import type { Payment } from "../services.js";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const expect = <_Condition extends true>() => {};

const Purchase = z.object({ cents: z.int(), currency: z.string().default("EUR") });

const Order = workflow(class {
  tracking?: string;

  get isShipped(): boolean { return this.tracking !== undefined; }

  async run(purchase: z.output<typeof Purchase>) {
    const { receipt } = await service<typeof Payment>("Payment").charge(purchase);
    await until(() => this.tracking);
    return { receipt, at: new Date() };
  }

  ship(tracking: string): void { this.tracking = tracking; }
}, { input: Purchase, methods: { ship: z.string() } });

const Quote = workflow(async ({ cents, currency }) => `${cents.toFixed()} ${currency.toUpperCase()}`, { input: Purchase });

const Account = actor(class {
  cents = 0;

  deposit(cents: number, _at: Date): number { return (this.cents += cents); }
}, { methods: { deposit: [z.int(), z.iso.date().transform(text => new Date(text))] } });

const client = connect<{ Order: typeof Order; Quote: typeof Quote; Account: typeof Account }>();
const order = client.workflow("Order", 7);
const run = await order.start({ cents: 1 });
const results = [await order.result(), await run.result()];
expect<Same<typeof results, { receipt: string; at: string }[]>>();
const shipped = await order.remote.ship("DHL-1");
expect<Same<typeof shipped, null>>();
const isShipped = await order.query("isShipped");
expect<Same<typeof isShipped, boolean>>();
const quote = await connect().workflow<typeof Quote>("Quote", 1).result();
expect<Same<typeof quote, string>>();
const balance = await connect().actor<typeof Account>("Account", "ann").remote.deposit(1, "2030-01-01");
expect<Same<typeof balance, number>>();
const untyped = await connect().workflow("Any", 1).remote.anything();
expect<Same<typeof untyped, any>>();
await order.resume({ answer: { id: "ch_1" } });

// @ts-expect-error The input has another type.
await order.start({ cents: "1" });
// @ts-expect-error The input is missing.
await order.start();
// @ts-expect-error Only a start runs `run`.
await order.remote.run({ cents: 1, currency: "EUR" });
// @ts-expect-error There is one decision.
await order.resume({ resend: true, fail: "no" });
// @ts-expect-error There is no such workflow.
client.workflow("Ordre", 7);
// @ts-expect-error An actor is not a workflow.
client.workflow("Account", "ann");
// @ts-expect-error The same, with a type argument.
connect().actor<typeof Order>("Order", 7);
// @ts-expect-error An actor is not started.
client.actor("Account", "ann").start();
