// The service `Tools`: what the model can do. The maps stand in for a shop's database.

import { FinalError, context, service } from "@troupe/sdk";
import { z } from "zod";

const orders = new Map([["1001", { item: "lamp", cents: 2500 }]]);

/** The refunds by idempotency key. */
export const refunds = new Map<string, { order: string; cents: number }>();

const FindInput = z.object({ order: z.string() });
const RefundInput = FindInput.extend({ cents: z.int().positive() });

const TOOLS = [
  {
    name: "find_order",
    description: "Returns the item, price and refunded amount of an order.",
    schema: FindInput,
    needsApproval: false,
    run: (input: unknown) => find(FindInput.parse(input).order),
  },
  {
    name: "refund_order",
    description: "Pays money back to the customer. This cannot be undone.",
    schema: RefundInput,
    needsApproval: true,
    run: (input: unknown, key: string) => refund(RefundInput.parse(input), key),
  },
];

export const Tools = service("Tools", {
  list: () => TOOLS.map(({ name, description, schema, needsApproval }) => ({
    definition: { name, description, parameters: z.toJSONSchema(schema) },
    needsApproval,
  })),

  run(request: { name: string; arguments: string }) {
    const tool = TOOLS.find(tool => tool.name === request.name);
    if (!tool) throw new FinalError(`there is no tool ${request.name}`);
    try {
      return tool.run(JSON.parse(request.arguments), context().key);
    } catch (error) {
      if (error instanceof z.ZodError) throw new FinalError(z.prettifyError(error));
      if (error instanceof SyntaxError) throw new FinalError(`the arguments are not JSON: ${error.message}`);
      throw error;
    }
  },
});

function find(id: string) {
  const order = orders.get(id);
  if (!order) throw new FinalError(`there is no order ${id}`);
  const refunded = [...refunds.values()].reduce((sum, { order, cents }) => sum + (order === id ? cents : 0), 0);
  return { ...order, refunded };
}

function refund(request: z.infer<typeof RefundInput>, key: string) {
  // A repeated request has the same key, and must not pay again.
  if (!refunds.has(key)) {
    const { cents, refunded } = find(request.order);
    if (request.cents > cents - refunded) throw new FinalError(`at most ${cents - refunded} cents can be refunded`);
    refunds.set(key, request);
  }
  return { refunded: request.cents };
}
