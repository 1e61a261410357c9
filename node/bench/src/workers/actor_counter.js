// The counter of counter.js as an actor.
import { actor } from "troupe";

export const ActorCounter = actor(class {
  total = 0;

  add(amount) {
    return this.total += amount;
  }
});
