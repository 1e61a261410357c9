import { until } from "troupe";

// An export that is not a worker makes the test engine evaluate the top level of this script.
export const ITEM = "apples";

const prices = remote("Prices");

export const Quote = act(async () => {
  await until(() => true);
  return prices.quote(ITEM);
});
