// Checks the types that a worker presents to its callers, and those of services that are defined with the SDK. The
// client's side is checked in sdk/typescript/tests/types.

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const expect = <_Condition extends true>() => {};
type Output<Worker extends Troupe.Worker<never, never>> = Worker["~worker"]["output"];
type Queries<Worker extends Troupe.Worker<never, never>> = Worker["~worker"]["queries"];

interface OrderHandlers {
  ship(parcel: { tracking: string }): { shippedAt: Date };
  note(text: string): void;
}

export const Order = act(async (_self: Troupe.AddressOf<OrderHandlers>, context: Troupe.Context<{ id: string }, { step: number }>) => {
  const request = await receive<Troupe.Call<OrderHandlers, "ship">>(m => m.type === "ship");
  reply(request, { shippedAt: new Date() });
  // @ts-expect-error: a misspelled property of the reply
  reply(request, { shipedAt: new Date() });
  // @ts-expect-error: a misspelled property of an argument
  console.log(request.args[0].trackin);
  const next = await receive<Troupe.Call<OrderHandlers>>();
  if (next.type === "note") reply(next, null);
  send(context.outbox, { step: 1 });
  // @ts-expect-error: a misspelled property of the output
  send(context.outbox, { stpe: 1 });
  return { id: context.config.id };
}, { query: { above: (order: { cents: number }, limit: number) => order.cents > limit, untyped: order => order.any } });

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

export const Positional = act<{ n: number }, void, string, { twice: number }, number>(async () => "done");

class Money {
  #cents = 0;
  format(): string { return `${this.#cents}`; }
}

export const Diary = act(class {
  entries = 0;
  constructor(_self: Troupe.Address, _context: Troupe.Context<undefined, string>) {}
  get isEmpty() { return this.entries === 0; }
  latest() { return { at: new Date(), tags: [new Date()] }; }
  money() { return new Money(); }
}, { query: { above: (diary, limit: number) => diary.entries > limit } });

expect<Same<Output<typeof Diary>, string>>();
expect<Same<keyof Queries<typeof Diary>, "isEmpty" | "above">>();

// The SDK's `service` returns these types.
declare const Model: Troupe.AddressOf<{ "~service"?: { handlers: { complete(prompt: string): { text: string } } } }>;
declare const Prices: Troupe.AddressOf<{ "~service"?: { message: { item: string }; reply: { cents: number } } }>;

act(async () => {
  const shipped = await remote(Order, "1").ship({ tracking: "a" });
  expect<Same<typeof shipped, { shippedAt: string }>>();
  const latest = await remote(Diary).latest();
  expect<Same<typeof latest, { at: string; tags: string[] }>>();
  const money = await remote(Diary).money();
  expect<Same<typeof money, Money>>();
  // @ts-expect-error: a misspelled handler of an async worker
  await remote(Order, "1").shop({ tracking: "a" });
  // @ts-expect-error: a misspelled property of a command tree's reply
  console.log((await call(Tree, { n: 1 })).twise);
  // @ts-expect-error: a misspelled property of a reply that is declared by a type argument
  console.log((await call(Positional, { n: 1 })).twise);

  const model = remote(Model, { progress: (report: Troupe.Chunks<string>) => console.log(report.chunks.join("")) });
  console.log((await model.complete("hi")).text, (await call(Prices, { item: "apples" })).cents);
  // @ts-expect-error: a misspelled property of a service's reply
  console.log((await model.complete("hi")).txet);
  // @ts-expect-error: an argument of a service has the wrong type
  await model.complete(1);
  // @ts-expect-error: a misspelled property of the reply of a service with one handler
  console.log((await call(Prices, { item: "apples" })).cent);
  // @ts-expect-error: a misspelled property of a chunk report
  remote(Model, { progress: (report: Troupe.Chunks<string>) => report.chunk });
});

// Generic code can still define workers.
export function echo<Message, Config>(): Troupe.Worker<Message, Config> {
  return act<Message, Config>(async (self, { config }) => {
    const same: Config = config;
    const address: Troupe.Address<Message> = self;
    reply(await receive(), [same, address]);
  });
}

export const Optional = act(async (_self, { config }: Troupe.Context<{ n: number } | undefined>) => config?.n ?? "none");
expect<Same<typeof Optional, Troupe.Worker<any, { n: number } | undefined, number | "none">>>();
