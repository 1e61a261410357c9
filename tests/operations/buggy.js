"use edition 2";

// A worker whose runs are suspended by a bug, if they start without a configuration.
export const Buggy = act(async (self, { config }) => {
  await sleep(1);
  return config.order.total;
});
