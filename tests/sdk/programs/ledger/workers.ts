// The workers of the ledger suite. The service `Bank` is in bank.py and bank.cjs.

import { actor, instanceKey, queryOf, reactive, service } from "troupe";

interface Entry {
  id: string;
  cents: number;
}

interface Bank {
  book(entry: Entry): string;
  /** Like `book`, but returns only once the driver has opened the gate. */
  clear(entry: Entry): string;
}

const bank = service<Bank>("Bank", { timeout: "10m" });

export const Wallet = actor(class {
  cents = 0;
  ids: string[] = [];

  get balance() { return this.cents; }

  async deposit(entry: Entry) {
    return this.#credit(entry, await bank.book(entry));
  }

  async wire(entry: Entry) {
    return this.#credit(entry, await bank.clear(entry));
  }

  #credit({ id, cents }: Entry, booking: string) {
    this.cents += cents;
    this.ids.push(id);
    return { wallet: instanceKey(), id, balance: this.cents, booking };
  }
});

export const Balance = reactive((get, key: string) => get(queryOf(Wallet, key, "balance")));

// The other workers are command trees, because a plain message must be able to start them.

/** Ends once the bank has cleared its entry, which is its config or else its first message. */
export const Transfer = act((_self, { config, complete }) => {
  const clear = (entry: Troupe.Ref<Entry>) => call(worker("Bank"), { type: "clear", args: [entry] }, booking =>
    complete({ id: readState(entry, ({ id }) => id), booking }), { timeout: "10m" });
  return whenState(readState(config, entry => entry?.id), clear(config), waitFor(() => true, clear));
});

function logged(line: number): number {
  console.log(String(line));
  return line;
}

/** Writes consecutive numbers to its output and its log, as many as each message requests. */
export const Statement = act((_self, { outbox, complete }) => withState(() => 0, count =>
  whileLoop(() => waitFor(() => true, message => sequence([
    forEach(computeState([count, message], (first, { lines }) => Array.from({ length: lines }, (_, at) => first + at)), line =>
      send(outbox, readState(line, logged))),
    modifyState(count, computeState([message], ({ lines }) => before => before + lines)),
    whenState(readState(message, ({ isLast }) => isLast), complete(count)),
  ])))));

/** Collects the ids of its messages. `token` differs between runs. */
export const Batch = act((_self, { complete }) => withState(() => ({ token: uuid(), ids: [] }), batch =>
  whileLoop(() => waitFor(() => true, message => whenState(readState(message, ({ isLast }) => isLast), complete(batch), sequence([
    modifyState(batch, computeState([message], ({ id }) => state => ({ ...state, ids: [...state.ids, id] }))),
    reply(message, computeState([batch, message], ({ token }, { id }) => ({ token, id }))),
  ]))))));
