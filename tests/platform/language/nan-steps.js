// A retry does not run a completed step again if it has returned NaN. One of the two results has its sign bit set,
// depending on the processor, and a reload clears that bit.

let runs = 0;

export const expected = 2;

export async function work() {
  let tries = 0;
  await attempt(async () => {
    await step("plain", async () => ++runs * Infinity - Infinity);
    await step("negated", async () => -(++runs * Infinity - Infinity));
    if (++tries < 2) throw new Error("try again");
  }, { retry: { attempts: 2 } });
  return runs;
}
