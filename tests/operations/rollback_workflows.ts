// The workflow and the actor of rollback.py, which do the same as the workers in rollback_orders.js.

import { actor, FinalError, remote, saga, sleep, step, until, workflow } from "troupe";

const REVISION = 0;

async function post(url: string, order: number): Promise<void> {
  const response = await fetch(url, { method: "POST", body: String(order) });
  if (!response.ok) throw new Error(`${url} returned ${response.status}`);
}

export const Shelf = actor(class {
  reserved = new Map<number, number>();

  async reserve(order: number): Promise<void> {
    await sleep(5);
    if (order % 5 === 0) throw new FinalError(`order ${order} is out of stock`);
    this.reserved.set(order, REVISION);
  }
});

// Every fifth order is refunded.
export const Purchase = workflow(class {
  isShipped = false;

  async run({ url, order }: { url: string; order: number }): Promise<string> {
    try {
      await saga(async () => {
        await step("charge", () => post(`${url}/charge`, order), { undo: () => post(`${url}/refund`, order) });
        await until(() => this.isShipped);
        await remote(Shelf, `shelf-${order % 3}`).reserve(order);
        await step("ship", () => post(`${url}/ship`, order));
      });
      return `shipped by revision ${REVISION}`;
    } catch {
      return "refunded";
    }
  }

  ship(): void {
    this.isShipped = true;
  }
});
