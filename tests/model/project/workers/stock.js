import { FinalError, actor } from "troupe";

export const Stock = actor(class {
  count = 0;

  add(count) {
    if (this.count + count < 0) throw new FinalError("sold out");
    return this.count += count;
  }
});
