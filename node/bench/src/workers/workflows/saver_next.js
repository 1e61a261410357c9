// The next version of `saver.js`. Its extra field counts the adds since the migration.
import { actor } from "troupe";

export const Saver = actor(class {
  total = 0;
  counted = 0;

  add(amount) {
    this.counted++;
    return this.total += amount;
  }
});
