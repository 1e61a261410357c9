// Stubs for the services that the recipes call, so that `troupe dev examples/recipes/*.ts` runs on its own.
// To simulate an outage, pause a stub with `troupe pause Car`, and end it with `troupe resume Car`.

function service<Message extends object>(answer: (message: Message) => unknown): Troupe.Worker<Message> {
  return act<Message>(async () => {
    for (;;) {
      const message = await receive<Troupe.Received>();
      reply(message, answer(message as Message));
    }
  }, { daemon: true });
}

export const Bank = service((m: { cents: number }) => ({ charged: m.cents }));
export const Car = service(() => "done");
export const Flight = service(() => "done");
export const Hotel = service(() => "done");
export const Importer = service(() => "done");
export const Prices = service(() => ({ cents: 125 }));
export const Renderer = service((m: { job: number }) => ({ rendered: m.job }));
export const Tools = service(() => ({ weather: "storm" }));
export const Warehouse = service(() => "done");

/** Checks the weather, asks a question, and then decides. */
export const Model = service((talk: unknown[]) =>
  [{ tool: "weather" }, { ask: "Was the window open?" }][(talk.length - 1) / 2] ?? { decision: "paid" });

/** `troupe outbox Mail` shows the received messages. */
export const Mail = act(async (_self, { outbox }) => {
  for (;;) send(outbox, await receive());
}, { daemon: true });
