// Adding, removing and calling a listener must not take time or memory in proportion to the number of listeners.

export async function work(pause) {
  const controller = new AbortController();
  const { signal } = controller;
  const called = [];
  const listeners = Array.from({ length: 10_000 }, (_, index) => () => called.push(index));
  for (const listener of listeners) signal.addEventListener("abort", listener, { once: true });
  signal.addEventListener("abort", listeners[1]);
  signal.addEventListener("other", listeners[0]);
  await pause();
  for (let index = 0; index < listeners.length; index += 2) signal.removeEventListener("abort", listeners[index]);
  controller.abort();
  signal.dispatchEvent(new Event("abort"));
  signal.dispatchEvent(new Event("other"));
  return { count: called.length, first: called.slice(0, 3), last: called.slice(-3) };
}
