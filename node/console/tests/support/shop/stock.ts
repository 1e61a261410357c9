// The stock of each SKU.

import { FinalError, actor } from "troupe";

export const Stock = actor(
  class {
    available = 0;
    reservations = 0;

    get low(): boolean {
      return this.available < 5;
    }

    /** Returns the quantity that is left. */
    reserve(quantity: number): number {
      if (quantity > this.available) throw new FinalError("sold out");
      this.reservations++;
      return (this.available -= quantity);
    }

    restock(quantity: number): number {
      return (this.available += quantity);
    }

    count(): number {
      return this.available;
    }
  },
  { labels: (stock) => ({ soldOut: stock.available === 0 }) },
);
