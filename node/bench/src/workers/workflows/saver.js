// A counter that the benchmark migrates to `saver_next.js` while it runs.
import { actor } from "troupe";

export const Saver = actor(class {
  total = 0;

  add(amount) {
    return this.total += amount;
  }
});
