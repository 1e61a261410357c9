"use edition 2";
// The workers of the ledger suite. The service `Bank` is in bank.py and bank.cjs.

interface Entry {
  id: string;
  cents: number;
}

interface Bank {
  book(entry: Entry): string;
  /** Like `book`, but returns only once the driver has opened the gate. */
  clear(entry: Entry): string;
}

const bank = remote<Bank>("Bank", { timeout: "10m" });

export const Wallet = act(class {
  book = state({ cents: 0, ids: [] as string[] }, { as: "book" });
  readonly #self: Troupe.Address;

  constructor(self: Troupe.Address) {
    this.#self = self;
  }

  async deposit(entry: Entry) {
    return this.#credit(entry, await bank.book(entry));
  }

  async wire(entry: Entry) {
    return this.#credit(entry, await bank.clear(entry));
  }

  #credit({ id, cents }: Entry, booking: string) {
    this.book.cents += cents;
    this.book.ids.push(id);
    return { wallet: this.#self, id, balance: this.book.cents, booking };
  }
});

export const Balance = reactive((get, key: string) => get(stateOf(worker("Wallet", key), "book"))?.cents ?? 0);

/** Ends once the bank has cleared its entry, which is its config or else its first message. */
export const Transfer = act(async (_self, { config }: Troupe.Context<Entry | undefined>) => {
  const entry: Entry = config?.id ? config : await receive();
  return { id: entry.id, booking: await bank.clear(entry) };
});

/** Writes consecutive numbers to its output and its log, as many as each message requests. */
export const Statement = act(async (_self, { outbox }) => {
  let count = 0;
  for (;;) {
    const { lines, isLast } = await receive();
    for (const end = count + lines; count < end; count++) {
      send(outbox, count);
      console.log(String(count));
    }
    if (isLast) return count;
  }
});

/** Collects the ids of its messages. `token` differs between runs. */
export const Batch = act(async () => {
  const token = Math.random().toString(36);
  const ids: string[] = [];
  for (;;) {
    const message = await receive();
    if (message.isLast) return { token, ids };
    ids.push(message.id);
    reply(message, { token, id: message.id });
  }
});
