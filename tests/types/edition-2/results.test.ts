// In edition 2, the stub of a class returns the types of its methods, and that of a service their JSON forms.

declare global {
  namespace Troupe {
    interface Project { edition: 2 }
  }
}

export const Calendar = act(class {
  due(): Map<string, Date> { return new Map(); }
});

export const Reader = act(async () => {
  const plain: Map<string, Date> = await remote(Calendar, "a").due();
  const timed: Map<string, Date> = await remote(Calendar, "a", { timeout: "1s" }).due();
  // @ts-expect-error The fallback is a possible result.
  const optional: Map<string, Date> = await remote(Calendar, { otherwise: null }).due();
  const sent: void = remote(Calendar, "a", { wait: false }).due();
  const text: string = await remote<{ now(): Date }>("Clock").now();
  return [plain.size, timed.size, optional.size, sent, text];
});
