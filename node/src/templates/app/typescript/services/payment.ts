// An ordinary Node.js program that workers call.
// A request can arrive twice, for example after a crash. `transaction` then returns the first result, and writes nothing.

import { FinalError, service, transaction } from "@troupe/sdk";
import { database } from "./database.ts";

const CARD_LIMIT_CENTS = 100_000;

export const Payment = service("Payment", {
  charge({ order, cents }: { order: string; cents: number }) {
    // Any other exception would be retried.
    if (cents > CARD_LIMIT_CENTS) throw new FinalError("the card was declined", { status: 402 });
    return transaction(database, async sql => {
      const id: string = crypto.randomUUID();
      await sql.query("INSERT INTO charges (id, order_id, cents) VALUES ($1, $2, $3)", [id, order, cents]);
      return { id };
    });
  },

  /** Returns whether the charge exists. */
  refund(id: string) {
    return transaction(database, async sql => {
      const { rows } = await sql.query("UPDATE charges SET refunded = true WHERE id = $1 RETURNING id", [id]);
      return rows.length > 0;
    });
  },
});
