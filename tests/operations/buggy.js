import { sleep, workflow } from "troupe";

// A workflow whose runs are suspended by a bug, if they start without an input.
export const Buggy = workflow(async input => {
  await sleep(1);
  return input.order.total;
});
