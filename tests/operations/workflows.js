// The workflows and the actor of workload.py.
import { actor, emit, send, sleep, spawn, step, until, workflow } from "troupe";

// Receives large messages and replies to its clients.
export const Archive = actor(class {
  total = 0;
  add(message) { return this.total += message.amount; }
}, { retention: "1m" });

export const Payment = workflow(async ({ url }) => {
  const pay = async () => (await fetch(url, { method: "POST", body: "{}" })).status;
  return step("pay", pay, { idempotent: true, timeout: "10s", retry: { attempts: 20 } });
}, { retention: "1m" });

// A timer, a child that makes an HTTP call, a wait that times out, and output.
export const Order = workflow(class {
  status = 0;
  isCancelled = false;

  async run(input) {
    await sleep(300);
    this.status = await spawn(Payment, input);
    await until(() => this.isCancelled, { timeout: "2s", otherwise: null });
    emit({ status: this.status });
    send("Counter/orders", { type: "add", amount: 1 });
  }

  cancel() { this.isCancelled = true; }
}, { retention: "1m", labels: order => ({ status: order.status }) });
