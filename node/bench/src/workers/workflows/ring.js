// A ring whose members count each token, and forward it until it has no hops left.
import { actor, remote } from "troupe";

// Counts the tokens that have made all their hops.
export const RingFinish = actor(class {
  total = 0;

  done() {
    this.total++;
  }
});

export const Ring = actor(class {
  next = "";
  total = 0;

  link(next) {
    this.next = next;
  }

  pass(left) {
    this.total++;
    if (left > 0) remote("Ring", this.next, { wait: false }).pass(left - 1);
    else remote(RingFinish, "default", { wait: false }).done();
  }
});
