// The agent's tools. Each is an ordinary async function, which can wait for as long as it needs to.

import { tool } from "ai";
import { step } from "troupe";
import { z } from "zod";
import { Shop } from "../server/shop.ts";

const Order = z.object({ order: z.string().describe("The order number") });

// The AI SDK passes the error of a tool to the model. In a step of its own, a request has its own attempts, and outlasts an outage.
const find = (order: string) => step("find", () => Shop.find(order));

export const createTools = (askPerson: (question: string) => Promise<boolean>) => ({
  findOrder: tool({
    description: "Look up an order",
    inputSchema: Order,
    execute: ({ order }) => find(order),
  }),

  refund: tool({
    description: "Refund an order. A person is asked for approval first.",
    inputSchema: Order,
    async execute({ order }) {
      const { item, price } = await find(order);
      if (!await askPerson(`Refund ${price} for order ${order} (${item})?`)) return { refused: "The refund was not approved." };
      // With the key, a conversation refunds an order once, however often the model asks.
      return step("refund", () => Shop.refund(order), { key: order });
    },
  }),
});
