// The workflows and the actor of upgrade_orders.py, which do the same as the workers in upgrade_stored.js.

import { actor, emit, FinalError, race, remote, saga, sleep, spawn, step, until, workflow } from "troupe";

const REVISION = 0;

interface Input {
  url: string;
  order: number;
}

async function post(url: string, order: number): Promise<void> {
  const response = await fetch(url, { method: "POST", body: String(order) });
  if (!response.ok) throw new Error(`${url} returned ${response.status}`);
}

export const Shelf = actor(class {
  reserved = new Map<number, { at: Date; revision: number }>();

  async reserve(order: number): Promise<string> {
    await sleep(5);
    if (order % 5 === 0) throw new FinalError(`order ${order} is out of stock`);
    this.reserved.set(order, { at: new Date(), revision: REVISION });
    return crypto.randomUUID();
  }
});

export const Delivery = workflow(async ({ url, order }: Input): Promise<number> => {
  await race([() => step("ship", () => post(`${url}/ship`, order), { idempotent: true }), () => sleep("1h")]);
  return Math.random();
});

// Every fifth order is refunded.
export const Purchase = workflow(class {
  isShipped = false;

  async run({ url, order }: Input): Promise<string> {
    try {
      await saga(async () => {
        await step("charge", () => post(`${url}/charge`, order), { undo: () => post(`${url}/refund`, order), idempotent: true });
        await Promise.race([sleep(200), sleep(20)]);
        await until(() => this.isShipped);
        emit(await remote(Shelf, `shelf-${order % 3}`).reserve(order));
        await spawn(Delivery, { url, order });
      });
      return `shipped by revision ${REVISION}`;
    } catch {
      return "refunded";
    }
  }

  ship(): void {
    this.isShipped = true;
  }
}, { labels: purchase => ({ shipped: purchase.isShipped }) });
