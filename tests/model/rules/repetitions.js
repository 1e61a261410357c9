import { createHash } from "node:crypto";
import { saga, service, sleep, step, workflow } from "troupe";
import { Client, Queue, add, addLater, parse } from "forge";
import { bearer, get, post, soon } from "../client.js";

const charge = () => step("charge", () => post("charges"));
const deadline = () => sleep("5s").then(() => Promise.reject(new Error("late")));

async function loop(work) {
  for (;;) {
    try {
      return await work();
    } catch {
      await sleep("1s");
    }
  }
}

const LOOPS = {
  bareRead: () => loop(() => charge().then(() => get("slow", soon()))),
  racedRead: () => loop(() => charge().then(() => Promise.race([step("look", () => get("slow")), deadline()]))),
  racedWrite: () => loop(() => charge().then(() => Promise.race([step("book", () => post("slow")), deadline()]))),
  innerStep: () => step("all", () => loop(() => charge().then(() => get("slow", soon())))),
};

export const Loop = workflow(form => LOOPS[form]());

export const Fallback = workflow(() => step("pay", async () => {
  const first = fetch("https://forge.example/slow", { method: "POST" });
  return (await Promise.race([first, sleep("5s")])) ?? post("charges");
}));

const TOTALS = {};

/** Each form changes older data before a request whose token expires. */
export const Renewal = workflow(class {
  cents = 500;
  #cents = 500;
  hash = createHash("sha256");
  query = new URLSearchParams();
  items = [1, 2].values();
  totals = {};
  queue = new Queue();
  client = new Client();
  clients = new Queue([new Client(), new Client()]);

  async run(form) {
    const changes = {
      taken: () => [this.cents, (this.cents = 0)],
      takenPrivately: () => [this.#cents, (this.#cents = 0)],
      hash: () => this.hash.update("a"),
      query: () => this.query.append("a", "1"),
      iterator: () => this.items.next(),
      packageFunction: () => add(this.totals, "eur", 5),
      packageObject: () => this.queue.take(),
      queueOfClients: () => this.clients.take(),
      moduleData: () => add(TOTALS, "eur", 5),
      objectLater: () => Promise.resolve().then(this.queue.take.bind(this.queue)),
      packageLater: () => addLater(this.totals, "eur", 5),
      bookkeeping: () => this.client.ping(),
      cache: () => parse("1"),
    };
    await step("pay", async () => {
      await changes[form]();
      await get("rates", bearer("a"));
    });
  }
});

export const Throttled = workflow(() => saga(() => step("charge", () => post("charges"), { undo: () => post("refunds") })));

export const Mailing = workflow(() => step("all", () => void sleep(100).then(() => post("mails"))));

/** Pays in two batches, and repeats the second if one of its payments is refused. */
export const Batches = workflow(async ([middle, end]) => {
  const pay = async (from, to) => {
    for (let id = from; id < to; id++) await service("Bank").pay(id);
  };
  await service("Bank").pay("first").catch(() => {});
  await pay(0, middle);
  await pay(middle, end).catch(() => pay(middle, end));
});
