// Adds 1, 2, … `steps` to `start`, each with a call to the service `Step`.
export const Flow = act(async (_self, { config: { start, steps } }) => {
  let sum = start;
  for (let add = 1; add <= steps; add++) sum = await remote("Step").add({ sum, add });
  return { start, sum };
});
