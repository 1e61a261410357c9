// A workflow of five steps in edition 2, for instructions.py.
"use edition 2";

export const Adder = act(class {
  add(sum, count) { return sum + count; }
});

export const Steps = act(async (self, { config }) => {
  let sum = 0;
  for (let count = 1; count <= 5; count++) {
    sum = await step(`add ${count}`, () => remote(Adder, config).add(sum, count), { retry: { attempts: 100 } });
  }
  return sum;
});
