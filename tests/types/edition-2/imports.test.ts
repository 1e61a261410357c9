// In a project that declares edition 2, the imported functions have the types of that edition.

import { act, forEach, remote, saga, send, step } from "troupe";

export const Booking = act(async () => saga(async undo => {
  undo(() => {});
  // @ts-expect-error The step may have taken effect without finishing.
  await step("hotel", () => ({ id: "1" }), { undo: booking => booking.id });
  await step("flight", () => ({ id: "1" }), { retry: { backoff: "exponential", unless: error => error.final }, undo: it => it?.id });
  const text: string = await remote<{ now(): Date }>("Clock", "utc").now();
  return text;
}));

export const Tree = act(() => sequence([
  forEach([1, 2], item => send(Log, item)),
  saga(() => compensate(send(Log, "done"), send(Log, "undone"))),
]));
