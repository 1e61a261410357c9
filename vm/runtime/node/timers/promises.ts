// `node:timers/promises`.

import { abortError } from "../internal/errors.ts";

interface Options {
  signal?: AbortSignal;
}

function wait<Value>(delay: number = 1, value?: Value, { signal }: Options = {}): Promise<Value | undefined> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw abortError(signal);
    const timer = setTimeout(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    }, delay);
    function abort(): void {
      clearTimeout(timer);
      reject(abortError(signal!));
    }
    signal?.addEventListener("abort", abort, { once: true });
  });
}

/** Holds a timer only while the consumer waits. A slow consumer receives the missed ticks without a delay. */
async function* ticks<Value>(delay: number = 1, value?: Value, options?: Options): AsyncGenerator<Value | undefined> {
  for (let due = Date.now() + delay; ; due += delay) yield await wait(Math.max(due - Date.now(), 0), value, options);
}

export default {
  setTimeout: wait,
  setInterval: ticks,
  setImmediate: (value?: unknown, options?: Options): Promise<unknown> => wait(0, value, options),
  scheduler: {
    wait: (delay: number, options?: Options): Promise<unknown> => wait(delay, undefined, options),
    yield: (): Promise<unknown> => wait(0),
  },
};
