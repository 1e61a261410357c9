// An ordinary Node.js program that workers call. Replace the map with your database or payment provider.

import { randomUUID } from "node:crypto";
import { FinalError, context, service } from "@troupe/sdk";

const CARD_LIMIT_CENTS = 100_000;

/** The charges by idempotency key. */
export const charges = new Map<string, { id: string; order: string; cents: number; refunded: boolean }>();

export const Payment = service("Payment", {
  charge({ order, cents }: { order: string; cents: number }) {
    // Any other exception would be retried.
    if (cents > CARD_LIMIT_CENTS) throw new FinalError("the card was declined", { status: 402 });
    // A request can arrive twice, for example after a crash, but always with the same key.
    const { key } = context();
    const charge = charges.get(key) ?? { id: randomUUID(), order, cents, refunded: false };
    charges.set(key, charge);
    return { id: charge.id };
  },

  /** Returns whether the order had been charged. */
  refund(order: string) {
    const charge = [...charges.values()].find(charge => charge.order === order);
    if (charge) charge.refunded = true;
    return charge !== undefined;
  },
});
