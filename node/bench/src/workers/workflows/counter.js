// One of many counters. Each add is a message that is committed, applied and kept in history.
import { actor } from "troupe";

export const Counter = actor(class {
  total = 0;

  add(amount) {
    return this.total += amount;
  }
});
