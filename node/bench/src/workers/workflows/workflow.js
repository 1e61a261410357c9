// A workflow of durable steps, each of which calls an actor. Its input lists the keys of the actors.
import { actor, remote, step, workflow } from "troupe";

// Performs steps and counts them.
export const WorkflowStep = actor(class {
  total = 0;

  add(sum, amount) {
    this.total++;
    return sum + amount;
  }
});

export const Workflow = workflow(async keys => {
  let sum = 0;
  for (let amount = 1; amount <= keys.length; amount++) {
    sum = await step(`add ${amount}`, () => remote(WorkflowStep, keys[amount - 1]).add(sum, amount));
  }
  return sum;
});
