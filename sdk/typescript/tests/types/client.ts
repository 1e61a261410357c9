// A backend that imports the types of its workers beside @types/node. It is only type-checked, and never run.

import { connect, context, service, validate, type Context, type Json } from "@troupe/sdk";
import { service as stubOf, workflow } from "troupe";
import { z } from "zod";
import type { Payment, Probe } from "../services.js";
import type * as shop from "../workers/shop.js";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const expect = <_Condition extends true>() => {};

// The globals keep the types of Node.js.
setTimeout(() => {}, 1).unref();
clearInterval(setInterval(() => {}, 1).unref());
(await fetch("http://127.0.0.1", { method: "POST", keepalive: true, body: new FormData() })).body?.getReader();
await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, true, ["encrypt"]);
console.table(structuredClone({}, { transfer: [] }));

const troupe = connect<typeof shop>();
const order = troupe.worker("Order", 1);
const run = await order.start({ cents: 1 });
const result = await run.result();
expect<Same<typeof result, { receipt: string; tracking: string; at: string }>>();
const shipped = await order.handlers.ship({ tracking: "a" });
expect<Same<typeof shipped, { accepted: boolean }>>();
const called = await order.call({ type: "ship", args: [{ tracking: "a" }] });
expect<Same<typeof called, { accepted: boolean }>>();
const paid = await order.query("isIn", "paid");
expect<Same<typeof paid, boolean>>();
for await (const event of run.output()) expect<Same<typeof event.value, { step: string }>>();

// @ts-expect-error: a misspelled worker
troupe.worker("Ordre");
// @ts-expect-error: a misspelled property of the config
await order.start({ cent: 1 });
// @ts-expect-error: the config is required
await order.start();
// @ts-expect-error: a misspelled handler
await order.handlers.shop({ tracking: "a" });
// @ts-expect-error: a misspelled property of the reply
console.log(shipped.acepted);
// @ts-expect-error: a misspelled message
await order.send({ type: "shop", args: [{ tracking: "a" }] });
// @ts-expect-error: a misspelled query
await order.query("isOn", "paid");
// @ts-expect-error: an argument of a query has the wrong type
await order.query("isIn", 1);

const counter = troupe.worker("Counter", "a");
const total = await counter.with({ idempotencyKey: "k" }).handlers.add();
expect<Same<typeof total, number>>();
const doubled = await counter.query("doubled");
expect<Same<typeof doubled, number>>();
// @ts-expect-error: a field is not a query
await counter.query("total");
// @ts-expect-error: a getter is not a handler
await counter.handlers.doubled();

export const Tree = act((_self: Troupe.Address<{ n: number }, { at: Date }>, helpers: Troupe.Helpers<void, string>) => helpers.complete("a"));
export const Plain = workflow(async () => {});
const others = connect<{ Tree: typeof Tree; Plain: typeof Plain; limit: 5 }>();
const reply = await others.worker("Tree").call({ n: 1 });
expect<Same<typeof reply, { at: string }>>();
const nothing = await (await others.worker("Plain").start()).result();
expect<Same<typeof nothing, null>>();
await others.worker("Tree").handlers.anything(await others.worker("Tree", 1).query("any", 1));
// @ts-expect-error: this export is not a worker
others.worker("limit");

const untyped = connect().worker("Any", 1);
console.log((await (await untyped.start()).result()).any, (await untyped.handlers.any(1)).any, (await untyped.call({})).any);

interface Tree { children: Tree[]; at?: Date; pair: [Date, number]; method(): void; loose: any }
expect<Same<Json<Tree>["children"][0]["at"], string | undefined>>();
expect<Same<Json<Tree>["pair"], [string, number]>>();
expect<Same<keyof Json<Tree>, "children" | "at" | "pair" | "loose">>();

export const Prices = service("Prices", async (message: { item: string }, ctx) => ({ cents: message.item.length, key: ctx.key }));
export const Checked = service("Checked", validate(z.object({ id: z.string() }), input => input.id));
service("Typed", {
  // @ts-expect-error: the context is typed without an annotation
  handler: (_input: string, ctx) => ctx.kye,
  several: (a: string, b: number, ctx: Context) => [a, b, ctx.attempt],
});

const payment = stubOf<typeof Payment>("Payment");
const probe = stubOf<typeof Probe>("Probe");
declare const prices: Troupe.AddressOf<typeof Prices>;
declare const checked: Troupe.AddressOf<typeof Checked>;

workflow(async () => {
  const charged = await payment.charge({ cents: 1 });
  expect<Same<typeof charged, { receipt: string; at: string }>>();
  const refunded = await payment.refund("a", "b");
  expect<Same<typeof refunded, null>>();
  const approval = await probe.later();
  expect<Same<typeof approval, { approved: boolean }>>();
  const sum = await probe.checked({ n: "1" });
  expect<Same<typeof sum, number>>();
  // @ts-expect-error: an argument is missing
  await payment.refund("a");
  // @ts-expect-error: the caller passes the input of the schema, not its output
  await probe.checked({ n: 1 });
});

act(() => sequence([
  call(checked, { id: "a" }, id => expect<Same<typeof id, Troupe.MessageHandle<string>>>()),
  // @ts-expect-error: a misspelled property of the reply
  call(prices, { item: "a" }, price => send(Log, readState(price, it => it.cent))),
]));

const submitted = await counter.handlers.add.submit(1);
expect<Same<Awaited<ReturnType<typeof submitted.reply>>, number>>();
const shipping = { type: "ship", args: [{ tracking: "a" }] } satisfies Parameters<typeof order.call>[0];
const later = await (await order.submit(shipping, { at: new Date() })).reply();
expect<Same<typeof later, { accepted: boolean }>>();
const delivered = await (await order.start({ cents: 1 }, { message: shipping, deliver: true })).message.reply();
expect<Same<typeof delivered, { accepted: boolean }>>();
// @ts-expect-error: only `deliver` gives a run a message
await run.message.reply();
// @ts-expect-error: an argument has the wrong type
await counter.handlers.add.submit("1");

export const Files = service("Files", {
  remove: (id: string, permanently: boolean = false) => [id, permanently] as const,
  optional: (id: string, permanently?: boolean) => [id, permanently],
  options: (id: string, { force }: { force?: boolean } = {}) => [id, force],
  empty: (id: string, options: object = {}) => [id, options],
  many: (...ids: string[]) => ids.length,
  none: () => context().key,
  middle: (a: string, b: number = 1, ctx: Context) => [a, b, ctx.key],
  optionalContext: (a: string, ctx?: Context) => [a, ctx?.key],
}, { context: { many: false } });
// @ts-expect-error: there is no such handler
service("Files", { remove() {} }, { context: { remoev: false } });

service("Inferred", { remove: (id: string, permanently = false) => [id, permanently satisfies boolean] }, { context: false });

workflow(async () => {
  const stub = stubOf<typeof Files>("Files");
  const removed = await stub.remove("a", true);
  expect<Same<(typeof removed)[1], boolean>>();
  await Promise.all([stub.remove("a"), stub.optional("a"), stub.optional("a", true), stub.many("a", "b"), stub.none()]);
  await Promise.all([stub.options("a", { force: true }), stub.empty("a"), stub.empty("a", { b: 1 })]);
  await Promise.all([stub.middle("a", 2), stub.middle("a", undefined), stub.middle("a"), stub.optionalContext("a")]);
  // @ts-expect-error: the context is not an argument
  await stub.optionalContext("a", {} as Context);
});
