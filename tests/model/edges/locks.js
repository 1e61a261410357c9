import { actor, saga, step, workflow } from "troupe";
import { post } from "../client.js";

/** Each returns a function that runs one task at a time. Neither uses `finally`. */
const LOCKS = {
  limiter() {
    const waiting = [];
    const work = async () => {
      try {
        waiting[0].resolve(await waiting[0].task());
      } catch (error) {
        waiting[0].reject(error);
      }
      waiting.shift();
      if (waiting.length > 0) void work();
    };
    return task => new Promise((resolve, reject) => {
      if (waiting.push({ task, resolve, reject }) === 1) void work();
    });
  },
  leaking() {
    let last = Promise.resolve();
    return async task => {
      const previous = last;
      const { promise, resolve } = Promise.withResolvers();
      last = promise;
      await previous;
      const result = await task();
      resolve();
      return result;
    };
  },
};

function ship(kind) {
  const lock = LOCKS[kind]();
  return saga(async () => {
    await step("charge", () => post("charges"), { undo: () => lock(() => post("refunds")) });
    if (kind === "limiter") await step("label", () => lock(() => post("labels")), { undo: () => post("voids") });
    else await step("label", () => lock(() => post("labels")));
  });
}

export const Shipment = workflow(kind => ship(kind));
export const Shipper = actor(class {
  async ship(kind) { await ship(kind); }
});

export const Mailing = workflow(async () => {
  const limit = LOCKS.limiter();
  await Promise.all(["ann", "bob"].map(name => limit(() => step(name, () => post(name)))));
});
