import { actor, forEach, remote, saga, sleep, spawn, step, workflow } from "troupe";
import { post } from "../client.js";

const flight = () => step("flight", () => post("flights"), { undo: () => post("refunds") });
const hotel = () => step("hotel", () => post("hotels"));

async function withLock(work) {
  try {
    return await work();
  } finally {
    await post("unlock");
  }
}

async function withRetries(work) {
  let last;
  for (let attempt = 0; attempt < 3; attempt++) {
    try {
      return await work();
    } catch (error) {
      last = error;
      await sleep("1s");
    }
  }
  throw last;
}

const afterFlight = work => () => saga(() => flight().then(work));
const longTrip = () => saga(() => flight().then(() => sleep("1h")));

export const Desk = actor(class {
  async book() {
    await sleep("1s");
    await hotel();
  }

  async bookLocked() {
    await withLock(hotel);
  }
});

const Booking = workflow(() => sleep("1s").then(hotel));

const FORMS = {
  childBeforeEffect: () => saga(() => Promise.all([spawn(Booking), flight()])),
  methodBeforeEffect: () => saga(() => Promise.all([remote(Desk, "a").book(), flight()])),
  bareWithFinally: afterFlight(() => withLock(() => post("hotels"))),
  bareWithRetries: afterFlight(() => withRetries(() => post("hotels"))),
  besideSaga: () => Promise.all([longTrip(), sleep("1s").then(hotel)]),
  otherItem: () => forEach([longTrip, () => sleep("1s").then(hotel)], work => work(), { concurrency: 2 }),
  otherSaga: () => forEach([longTrip, () => saga(() => sleep("1s").then(hotel))], work => work(), { concurrency: 2 }),
  methodWithFinally: afterFlight(() => remote(Desk, "a").bookLocked()),
  stepWithFinally: () => saga(async () => {
    await flight();
    await step("hotel", () => withLock(() => post("hotels")));
  }),
  stepWithRetries: () => saga(async () => {
    await flight();
    await step("hotel", () => withRetries(() => post("hotels")));
  }),
};

export const Trip = workflow(form => FORMS[form]());
