import { service, until, workflow } from "troupe";

// An export that is not a worker makes the test engine evaluate the top level of this script.
export const ITEM = "apples";

const prices = service("Prices");

export const Quote = workflow(async () => {
  await until(() => true);
  return prices.quote(ITEM);
});
