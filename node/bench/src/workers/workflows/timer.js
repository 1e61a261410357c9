// Waits for the given delay, and completes with its lateness in milliseconds of shard time.
import { sleep, workflow } from "troupe";

export const Timer = workflow(async ({ ms }) => {
  const began = Date.now();
  await sleep(ms);
  return Date.now() - began - ms;
});
