// Workers that hold every class of node and every record of the scheduler once they have received one message.

const registry = new Map([["module", 1]]);

class Money {
  #cents;
  constructor(cents) { this.#cents = cents; }
  get cents() { return this.#cents; }
  #twice() { return this.#cents * 2n; }
  toJSON() { return String(this.#twice()); }
}

function* numbers() {
  try { yield 1; } finally { yield 2; }
}

async function* slowly() {
  for await (const item of [sleep(5).then(() => "a"), "b"]) yield item;
}

const advanced = iterator => (iterator.next(), iterator);

export const Objects = act(async () => {
  await receive();
  registry.set("run", 2);
  const key = {}, symbol = Symbol("own"), buffer = new ArrayBuffer(8, { maxByteLength: 16 });
  const map = new Map([[key, 1], ["b", 2]]), set = new Set([1, 2]), sparse = [], pattern = /a(?<rest>.)/g;
  sparse[5000] = "far";
  pattern.exec("ab ac");
  let counter = 0;
  const returning = advanced(numbers());
  returning.return("returned");
  const generator = slowly(), first = generator.next();
  const kept = {
    [symbol]: "symbol", [Symbol.for("shared")]: "registered",
    get next() { return ++counter; },
    list: (function () { return arguments; })(1, 2),
    error: new RangeError("kept", { cause: key }), wrapper: Object(1.5), date: new Date(86400000),
    weakMap: new WeakMap([[key, "weak"]]), weakSet: new WeakSet([key]),
    words: new Uint16Array(buffer).fill(258), view: new DataView(buffer, 1),
    bound: Math.max.bind(null, 9), proxy: new Proxy({}, { get: (_, name) => name }), money: new Money(2n ** 70n),
    iterators: [[1, 2].values(), "xy"[Symbol.iterator](), map.values(), set.values(), "ab ac".matchAll(/a./g)].map(advanced),
    address: worker("Peer", "1"),
  };
  await new Promise(resolve => setTimeout(resolve, 10));
  return [
    [...registry], kept[symbol], kept[Symbol.for("shared")], kept.next, counter, [...kept.list], String(kept.error),
    kept.error.cause === key, kept.wrapper + 1, kept.date, kept.weakMap.get(key), kept.weakSet.has(key), [...kept.words],
    kept.view.getUint8(0), kept.bound(3), kept.proxy.name, kept.money, kept.iterators.map(each => each.next().value),
    kept.address, map.get(key), sparse.indexOf("far"), pattern.exec("ab ac").groups.rest, returning.next(),
    await first, await generator.next(),
  ];
});

const Child = act(async () => saga(async undo => {
  undo(() => call(Bank, "child's refund"));
  await sleep("1h");
}));

export const Waits = act(async (self, { outbox }) => {
  const question = await receive();
  const progress = state({ step: 1 }, { as: "progress", version: 2 });
  const rejected = Promise.reject(new Error("unread"));
  waitForValue(stateOf(worker("Peer", "1"), "count"), count => count > 0).then(() => {}, () => {});
  receive(message => message === "never").then(() => {}, () => {});
  until(() => progress.step === 2).then(() => send(outbox, "step 2"));
  const interval = setInterval(text => { send(outbox, text); clearInterval(interval); }, 20, "tick");
  let tries = 0;
  await saga(async undo => {
    await attempt(async () => {
      undo(() => call(Bank, "refund"));
      const aborter = new AbortController();
      const aborted = fetch("https://bank.example/", { method: "POST", signal: aborter.signal });
      aborter.abort();
      await aborted.catch(() => {});
      await call(Bank, "charge", { retry: { attempts: 3, unless: () => false } });
      if (tries++ === 0) throw new Error("again");
    }, { retry: { attempts: 2, backoff: 5 } });
    progress.step = 2;
    await sleep(30);
    throw new Error("undo");
  }).catch(() => {});
  reply(question, "answer");
  return [tries, await rejected.catch(String)];
});

export const Ending = act(async () => {
  await receive();
  await Promise.all([
    spawn(Child, null, { result: true }),
    saga(async undo => {
      undo(() => call(Bank, "first"));
      undo(() => call(Bank, "second"));
      throw new Error("undo");
    }),
  ]);
});

export const Account = act(class {
  balance = 0;
  #history = [];
  async deposit(cents) {
    this.#history.push(cents);
    this.balance += cents + await call(Bank, cents);
    return [this.balance, this.#history];
  }
});
