// In a project that declares edition 2, the imported functions have the types of that edition.

import { act, remote, saga, step } from "troupe";

export const Booking = act(async () => saga(async undo => {
  undo(() => {});
  // @ts-expect-error The step may have taken effect without finishing.
  await step("hotel", () => ({ id: "1" }), { undo: booking => booking.id });
  await step("flight", () => ({ id: "1" }), { retry: { backoff: "exponential", unless: error => error.final }, undo: it => it?.id });
  const text: string = await remote<{ now(): Date }>("Clock", "utc").now();
  return text;
}));
