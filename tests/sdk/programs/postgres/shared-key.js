// Sends one explicit key to several services, which only editions 1 and 2 can do.
"use edition 2";

export const SharedKey = act(async (self, { config }) => {
  const lines = [];
  for (const name of config) lines.push((await call(worker(name), { type: "save", args: [-2] }, { key: "same" })).line);
  return lines;
});
