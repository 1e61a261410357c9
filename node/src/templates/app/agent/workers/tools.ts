// The agent's tools. Each is an ordinary async function, which can wait for as long as it needs to.

import { tool } from "ai";
import { z } from "zod";
import type { Input, Publish } from "./protocol.ts";

// Failed requests are retried until the timeout, always with the same idempotency key.
const shop = remote(Shop, { timeout: "1d" });
const Order = z.object({ order: z.string().describe("The order number") });

export const createTools = (publish: Publish) => ({
  findOrder: tool({
    description: "Look up an order",
    inputSchema: Order,
    execute: ({ order }) => shop.find(order),
  }),

  refund: tool({
    description: "Refund an order. A person is asked for approval first.",
    inputSchema: Order,
    async execute({ order }) {
      const { item, price } = await shop.find(order);
      const approved = await askPerson(publish, `Refund ${price} for order ${order} (${item})?`);
      return approved ? shop.refund(order) : { refused: "The refund was not approved." };
    },
  }),
});

async function askPerson(publish: Publish, question: string): Promise<boolean> {
  // The id ties a decision to this question, so that a late one cannot approve the next.
  const id = crypto.randomUUID();
  publish({ type: "approval", id, question });
  const { approved } = await receive<Extract<Input, { type: "decide" }>, { approved: false }>(
    message => message.type === "decide" && message.id === id,
    { timeout: "7d", otherwise: { approved: false } },
  );
  publish({ type: "decision", id, approved });
  return approved;
}
