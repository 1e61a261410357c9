import {
  FinalError, actor, deleteSelf, instanceKey, remote, saga, schedule, service, sleep, spawn, step, until, workflow,
} from "troupe";

const bank = service("Bank");

export const Hold = workflow(() => saga(async () => {
  await step("hold", () => bank.pay("hold"), { undo: () => bank.pay("release") });
  await sleep("1d");
}));

export const Cart = actor(class {
  items = [];

  get size() { return this.items.length; }
  add(item) { return this.items.push(item); }
  addNow(item) { this.items.push(item); }
  close() { deleteSelf(); return this.items; }
  closeNow() { deleteSelf(); }
  async closeSlowly() { deleteSelf(); await sleep("1m"); }
  closeLater() { setTimeout(deleteSelf, 60_000); }
  failAtOnce() { deleteSelf(); throw new FinalError("no"); }
  async failLater() { deleteSelf(); await bank.pay("fee"); throw new FinalError("no"); }
  notify() {
    deleteSelf();
    service("Bank", { wait: false }).pay("one-way");
    remote("Cart", instanceKey(), { wait: false }).add("own");
    void bank.pay("not awaited");
  }
  async paySlowly() { await sleep("1m"); await bank.pay("slow"); }
  payOnce() { return step("pay", () => bank.pay("once"), { key: 1 }); }
  async watch() { await until(() => this.items.length > 9, { timeout: "7d" }); }
  subscribe() { schedule.set("bill", { every: "10s" }); setInterval(() => this.items.push(0), 20_000); }
  async bill() { await bank.pay("bill"); }
  hold() { void spawn(Hold); }
}, { concurrent: ["addNow", "closeNow", "watch"] });

export const Checkout = workflow(() => remote(Cart, "a").close());
export const Misuse = workflow(async () => deleteSelf());
