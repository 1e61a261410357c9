// Checks the types that a worker presents to its callers, and those of services that are defined with the SDK. The
// client's side is checked in sdk/typescript/tests/types.

import { act, actor, remote, service, workflow } from "troupe";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const expect = <_Condition extends true>() => {};
type Output<Worker extends Troupe.Worker<never, never>> = Worker["~worker"]["output"];
type Queries<Worker extends Troupe.Worker<never, never> | Troupe.Definition> = Worker["~worker"]["queries"];

interface OrderHandlers {
  ship(parcel: { tracking: string }): { shippedAt: Date };
  note(text: string): void;
}

export const Order = act((_self: Troupe.AddressOf<OrderHandlers>, helpers: Troupe.Helpers<{ id: string }, void, { step: number }>) =>
  sequence([
    send(helpers.outbox, { step: 1 }),
    // @ts-expect-error: a misspelled property of the output
    send(helpers.outbox, { stpe: 1 }),
  ]),
{ query: { above: (order: { cents: number }, limit: number) => order.cents > limit, untyped: order => order.any } });

expect<Same<Output<typeof Order>, { step: number }>>();
expect<Same<Queries<typeof Order>["above"], (limit: number) => boolean>>();

export const Tree = act(
  (_self: Troupe.Address<{ n: number }, { twice: number }>, helpers: Troupe.Helpers<{ start: number }, string, number>) =>
    waitFor((m: { n: number }) => m.n > 0, m => sequence([
      reply(m, { twice: readState(m, value => value.n * 2) }),
      send(helpers.outbox, 1),
      // @ts-expect-error: the output is a number
      send(helpers.outbox, "1"),
      helpers.complete("done"),
    ])),
);

expect<Same<typeof Tree, Troupe.Worker<{ n: number }, { start: number }, string, { twice: number }, number>>>();

export const Positional = act<{ n: number }, void, string, { twice: number }, number>((_self, { complete }) => complete("done"));

class Money {
  #cents = 0;
  format(): string { return `${this.#cents}`; }
}

export const Diary = actor(class {
  entries = 0;
  get isEmpty() { return this.entries === 0; }
  latest() { return { at: new Date(), tags: [new Date()] }; }
  money() { return new Money(); }
}, { query: { above: (diary, limit: number) => diary.entries > limit } });

expect<Same<keyof Queries<typeof Diary>, "isEmpty" | "above">>();

// The SDK's `service` returns these types.
type ModelService = { "~service"?: { handlers: { complete(prompt: string): { text: string } } } };
declare const Model: Troupe.AddressOf<ModelService>;
declare const Prices: Troupe.AddressOf<{ "~service"?: { message: { item: string }; reply: { cents: number } } }>;

act((_self, { outbox, config }) => sequence([
  call(Order, { type: "ship", args: [{ tracking: "a" }] }, shipped => {
    expect<Same<typeof shipped, Troupe.MessageHandle<{ shippedAt: string }>>>();
  }),
  call(Order, { type: "ship", tracking: "a" }),
  call(Order, readState(config, text => ({ type: "note", args: [String(text)] })), noop()),
  // @ts-expect-error: a misspelled handler in a message
  call(Order, { type: "shop", args: [{ tracking: "a" }] }),
  // @ts-expect-error: the arguments in a message have the wrong type
  send(Order, { type: "note", args: [1] }),
  // @ts-expect-error: a misspelled property of a command tree's reply
  call(Tree, { n: 1 }, reply => send(outbox, readState(reply, it => it.twise))),
  // @ts-expect-error: a misspelled property of a reply that is declared by a type argument
  call(Positional, { n: 1 }, reply => send(outbox, readState(reply, it => it.twise))),

  call(Model, { type: "complete", args: [readState(config, String)] }, reply => send(outbox, readState(reply, it => it.text))),
  // @ts-expect-error: a misspelled property of a service's reply
  call(Model, { type: "complete", args: ["hi"] }, reply => send(outbox, readState(reply, it => it.txet))),
  call(Prices, { item: "apples" }, price => send(outbox, readState(price, it => it.cents))),
  // @ts-expect-error: a misspelled property of the reply of a service with one handler
  call(Prices, { item: "apples" }, price => send(outbox, readState(price, it => it.cent))),
  // @ts-expect-error: without `ok`, the reply may be an error
  call(Http, { url: "https://a.example" }, response => send(outbox, readState(response, it => it.status))),
]));

workflow(async () => {
  const latest = await remote(Diary, "ann").latest();
  expect<Same<typeof latest, { at: Date; tags: Date[] }>>();
  const diary = service<{ latest(): typeof latest; money(): Money }>("Diary");
  const sent = await diary.latest();
  expect<Same<typeof sent, { at: string; tags: string[] }>>();
  const money = await diary.money();
  expect<Same<typeof money, Money>>();

  const model = service<ModelService>("Model", { progress: (report: Troupe.Chunks<string>) => console.log(report.chunks.join("")) });
  console.log((await model.complete("hi")).text);
  // @ts-expect-error: a misspelled property of a service's reply
  console.log((await model.complete("hi")).txet);
  // @ts-expect-error: an argument of a service has the wrong type
  await model.complete(1);
  // @ts-expect-error: a misspelled property of a chunk report
  service("Model", { progress: (report: Troupe.Chunks<string>) => report.chunk });
});

// Generic code can still define workers.
export function echo<Message, Config>(): Troupe.Worker<Message, Config> {
  return act<Message, Config>((self, { config }) => {
    const same: Troupe.Ref<Config> = config;
    const address: Troupe.Address<Message> = self;
    return waitFor(() => true, message => reply(message, [same, address]));
  });
}

export const Optional = workflow(async (input?: { n: number }) => input?.n ?? "none");
expect<Same<Troupe.InputOf<typeof Optional>, { n: number } | undefined>>();
expect<Same<Troupe.OutputOf<typeof Optional>, number | "none">>();
