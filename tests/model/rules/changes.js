import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";
import { sleep, step, workflow } from "troupe";
import { Client, Counter, Limiter, Queue, Session, add, addLater, isFirst, link, pooledId } from "forge";
import { bearer, get, post } from "../client.js";

const TOTALS = {};
const NUMBER = /\d/g;
const analytics = new Client();
const rates = () => get("rates", bearer("a"));

async function* numbers() {
  yield* [1, 2];
}

async function collect() {
  const parts = [];
  parts.push(await sleep(10));
  return parts;
}

/** Each form changes older data, and returns what it has seen. */
export const Renewal = workflow(class {
  cents = 500;
  #cents = 500;
  items = [1, 2].values();
  numbers = numbers();
  marks = new WeakMap();
  error = Object.assign(new Error("late"), { count: 0 });
  log = [];
  hash = createHash("sha256");
  query = new URLSearchParams();
  headers = new Headers({ tag: "a" });
  emitter = new EventEmitter();
  totals = {};
  queue = new Queue([1]);
  long = new Queue(Array.from({ length: 5000 }, (_, at) => at));
  client = new Client();
  counter = new Counter();
  limiter = new Limiter();

  clear() { this.cents = 0; }

  async run(form) {
    const changes = {
      taken: () => [this.cents, (this.cents = 0)],
      takenPrivately: () => [this.#cents, (this.#cents = 0)],
      iterator: () => this.items.next(),
      asyncGenerator: () => this.numbers.next(),
      weakEntry: () => void this.marks.set(this.totals, 1 + (this.marks.get(this.totals) ?? 0)),
      errorField: () => this.error.count++,
      longQueue: () => this.long.take(),
      fieldByPackage: () => add(this, "cents", 5),

      clearedByHelper: () => [this.cents, this.clear()],
      draft: () => [(this.log = []), this.log.push("a")],
      hash: () => this.hash.update("a").copy().digest("hex"),
      query: () => [this.query.append("a", "1"), String(this.query)],
      deletedHeader: () => [this.headers.get("tag"), this.headers.delete("tag")],
      expression: () => NUMBER.exec("1 2")[0],
      builtInCallback: () => Promise.resolve("paid").then(this.log.push.bind(this.log)),
      listener: () => this.emitter.on("paid", () => {}).listenerCount("paid"),
      packageFunction: () => [add(this.totals, "eur", 5), { ...this.totals }],
      packageLater: () => addLater(this.totals, "eur", 5).then(() => ({ ...this.totals })),
      moduleData: () => [add(TOTALS, "eur", 5), { ...TOTALS }],
      lastItem: () => this.queue.take(),
      client: () => this.client.track("paid"),
      moduleClient: () => analytics.track("paid"),
      lazyList: () => [this.client.note("paid"), [...this.client.notes]],
      linkedList: () => link("paid"),
      deduplication: () => isFirst("paid"),
      compiledField: () => this.counter.next(),
      limiter: () => this.limiter.run(() => rates().then(() => this.limiter.active)),
      ownObjects: () => new Counter().next(),
    };
    return step("pay", async () => {
      const seen = await changes[form]();
      await rates();
      return [seen, this.limiter.active];
    });
  }
});

/** Each form has work in a step, and other code that runs during its backoff or, in `replaced`, before it continues. */
export const Neighbours = workflow(class {
  client = new Client();
  totals = {};
  log = [];
  status = "";

  async run(form) {
    const later = work => () => sleep(50).then(work);
    const cart = sleep(10).then(() => ({ items: [] }));
    const ready = sleep("10m");
    const [inStep, beside] = {
      flushed: [() => this.client.track("paid"), later(() => this.client.flush())],
      added: [() => add(this.totals, "eur", 5), later(() => (this.totals.eur += 1))],
      appended: [() => this.client.note("paid"), later(() => this.client.notes.push("sent"))],
      replaced: [later(() => this.log.push("paid")), () => sleep(10).then(() => (this.log = []))],
      replacedForPackage: [later(() => this.client.track("paid")), () => sleep(10).then(() => (this.client.events = []))],
      swapped: [() => add(this.totals, "eur", 5), later(() => (this.totals = {}))],
      read: [() => this.client.note("paid"), () => sleep(50).then(async () => [this.client.notes, await ready])],
      promised: [async () => (await cart).items.push("tea"), () => cart],
      pendingCallback: [() => void ready.then(() => this.log.push("paid")), () => ready],
      overwritten: [() => (this.status = ""), later(() => (this.status = "stopped"))],
      appendedToDraft: [() => (this.log = []), later(() => this.log.push("mail"))],
      innerStep: [() => [(this.status = "unpaid"), step("charge", () => (this.status = "paid"))], () => {}],
      otherField: [() => (this.status = "paying"), later(() => [(this.totals = {}), this.client.flush()])],
      siblingResult: [() => {}, () => step("list", collect).then(list => (this.log = list))],
      unrelated: [() => link("paid"), later(() => [this.log.push({}), (this.status = "busy")])],
      nothingChanged: [() => new Counter().next(), later(() => this.client.track("sent"))],
    }[form];
    const paid = step("pay", async () => {
      await inStep();
      await rates();
    });
    await Promise.all([paid, beside()]);
    return this.client.flush();
  }
});

export const Batch = workflow(async () => {
  const client = new Client();
  await step("pay", () => [client.flushLater(), rates()][1]).catch(() => {});
});

export const InnerResult = workflow(() => step("pay", async () => {
  const cart = await step("cart", () => ({ items: [] }));
  cart.items.push("tea");
  await rates();
  return cart.items;
}));

export const Login = workflow(async ({ grant, isSignedIn }) => {
  const session = new Session(grant);
  if (!isSignedIn) session.token = undefined;
  return step("rates", () => session.get("rates"));
});

/** The first step fills a package's pool, and the second empties it, either during the first one's backoff or afterwards. */
export const Ids = workflow(async isConcurrent => {
  const first = step("first", async () => {
    const id = pooledId();
    await post("orders", { id });
    await rates();
    return id;
  });
  const second = (isConcurrent ? sleep(50) : first).then(() => step("second", () => Array.from({ length: 15 }, pooledId)));
  const ids = [await first, ...(await second), await step("third", pooledId)];
  return new Set(ids).size;
});
