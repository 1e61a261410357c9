// A service that the tools call. It is an ordinary Node.js program, so it can use your database and payment provider.

import { FinalError, context, service } from "@troupe/sdk";

const orders = new Map([
  ["1001", { item: "desk lamp", price: "$25.00" }],
  ["1002", { item: "office chair", price: "$180.00" }],
]);

/** The idempotency key of each order's refund. */
export const refunds = new Map<string, string>();

function lookUp(order: string): { item: string; price: string } {
  const found = orders.get(order);
  // The model sees this error. Any other exception would be retried.
  if (!found) throw new FinalError(`There is no order ${order}.`, { status: 404 });
  return found;
}

export const Shop = service("Shop", {
  find: (order: string) => ({ ...lookUp(order), status: refunds.has(order) ? "refunded" : "delivered" }),

  refund(order: string) {
    const { price } = lookUp(order);
    // A request can arrive twice, for example after a crash, but always with the same key.
    const { key } = context();
    if (!refunds.has(order)) {
      refunds.set(order, key);
      console.log(`shop: refunded ${price} for order ${order}`);
    }
    if (refunds.get(order) !== key) throw new FinalError(`Order ${order} has already been refunded.`, { status: 409 });
    return { refunded: price };
  },
});
