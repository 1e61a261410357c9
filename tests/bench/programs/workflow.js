// Adds 1, 2, … `steps` to `start`, each with a call to the service `Step`.
import { service, step, workflow } from "troupe";

const adder = service("Step");

export const Flow = workflow(async ({ start, steps }) => {
  let sum = start;
  for (let add = 1; add <= steps; add++) sum = await step(`add ${add}`, () => adder.add({ sum, add }));
  return { start, sum };
});
