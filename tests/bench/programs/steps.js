// A workflow of five steps, for instructions.py.
import { actor, remote, step, workflow } from "troupe";

export const Adder = actor(class {
  add(sum, count) { return sum + count; }
});

export const Steps = workflow(async key => {
  let sum = 0;
  for (let count = 1; count <= 5; count++) sum = await step(`add ${count}`, () => remote(Adder, key).add(sum, count));
  return sum;
});
