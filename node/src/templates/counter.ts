// A durable counter. Each key, such as `Counter/apples`, has its own object, created by the first call.

import { actor } from "troupe";

export const Counter = actor(class {
  total = 0;

  add(amount: number): number {
    this.total += amount;
    return this.total;
  }
});
