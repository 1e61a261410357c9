// The workers whose runs rollback.py starts during the hold. The old release must run them after the return.
import { actor, remote, step, until, workflow } from "troupe";

export const Till = actor(class {
  cents = 0;

  add(cents) { return this.cents += cents; }
});

export const Sale = workflow(class {
  isPaid = false;

  async run({ till, deposit, rest }) {
    await step("deposit", () => remote(Till, till).add(deposit));
    await until(() => this.isPaid);
    return step("rest", () => remote(Till, till).add(rest));
  }

  pay() { this.isPaid = true; }
});
