// Workers whose heaps hold every class of node. `src/fuzz/heaps.rs` resumes and corrupts their snapshots.

const settings = { uses: 0, seen: new Map([["a", 1]]) };

class Account {
  static #count = 0;
  #cents = 5n;
  constructor() { Account.#count += 1; }
  get cents() { return this.#add(Account.#count); }
  #add(amount) { return (this.#cents += BigInt(amount)); }
}

class Deferred extends Promise {}

function* guarded() {
  try { yield 1; } finally { yield 2; }
}

async function* slow() {
  for (const key in { a: 1, b: 2 }) yield await sleep(5).then(() => key);
}

function all() { return arguments; }

// Returns functions that each use one stored object.
function probes() {
  const key = Symbol("key"), account = new Account(), buffer = new ArrayBuffer(8, { maxByteLength: 16 });
  const bytes = new Uint16Array(buffer, 2).fill(7), view = new DataView(buffer), sparse = [1];
  const map = new Map([[account, "x"], [2, "y"]]), set = new Set([1, key]), pattern = /(?<digit>\d)/g;
  const weakMap = new WeakMap([[account, 3]]), weakSet = new WeakSet([account]);
  const object = { [key]: 1, [Symbol.for("shared")]: 2, get twice() { return 2 * this[key]; }, to: worker("Keeper") };
  const given = all(1, 2), error = new RangeError("stored", { cause: 1 }), wrapper = Object("text"), date = new Date(86_400_000);
  const bound = Math.max.bind(null, 4), proxy = new Proxy(object, { get: (target, name) => target[name] ?? name });
  const iterators = [[1, 2].entries(), "ab"[Symbol.iterator](), map.values(), new Set("cd").keys(), "1 2".matchAll(pattern)];
  const closing = guarded(), { promise, resolve } = Deferred.withResolvers();
  const joined = Promise.allSettled([promise.finally(() => 0), 1]);
  let shared = 5;
  sparse[100_000] = 2;
  iterators.forEach(iterator => iterator.next());
  closing.next();
  closing.return(3);
  settings.seen.set("b", (settings.uses += 1));
  return [
    () => String(account.cents),
    () => (buffer.resize(10), [...bytes, view.getUint8(2)]),
    () => [sparse.length, Object.keys(sparse), sparse.indexOf(1)],
    () => [map.set(3, 4).get(account), map.delete(2), set.has(key), weakMap.get(account), weakSet.has(account)],
    () => [object.twice, object[Symbol.for("shared")], proxy.missing, "absent" in object, object instanceof Account],
    () => [given[1], `${error}`, error.cause, wrapper.length, date.toISOString(), bound(2)],
    () => ["a1".replace(pattern, "$<digit>$&"), iterators.map(iterator => iterator.next().value), closing.next()],
    () => [settings.uses, [...settings.seen], structuredClone([date, error.message, sparse.length]).length],
    () => (resolve((shared += 1)), joined),
  ];
}

async function results(functions) {
  const values = await Promise.allSettled(functions.map(async probe => probe()));
  return values.map(({ value, reason }) => value ?? `${reason}`);
}

export const Flow = act(async () => {
  const progress = state({ keys: [], ticks: 0 }), functions = probes();
  const interval = setInterval(object => (object.ticks += 1), 7, progress);
  const reply = await saga(async undo => {
    undo(() => sleep(1));
    const [answer] = await Promise.all([
      attempt(() => call(Bank, "charge", { timeout: 1000 }), { retry: { attempts: 2 } }),
      race([() => receive(message => message.type === "run"), () => sleep(500)]),
      until(() => progress.keys.includes("b")),
      (async () => { for await (const key of slow()) progress.keys.push(key); })(),
      (async () => { for await (const wait of [3]) await sleep(wait); })(),
    ]);
    return answer;
  });
  clearInterval(interval);
  return [reply, progress.keys, await results(functions)];
});

export const Keeper = act(class {
  runs = 0;
  #functions = probes();
  get double() { return 2 * this.runs; }
  async run() {
    this.runs += 1;
    await sleep(1);
    return results(this.#functions);
  }
});
