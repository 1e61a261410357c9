// Timers as Node.js returns them: objects around the durable timers, which are numbers.

import { DISPOSE } from "./dispose.ts";
import { requireFunction } from "./errors.ts";
import { type Callback, host, PROMISIFY } from "./host.ts";

type Start = (callback: Callback, delay: unknown) => number;

const startTimeout = host.setTimeout as Start;
const startInterval = host.setInterval as Start;
const stop = host.clearTimeout as (id: unknown) => void;

/** No timer keeps a run from ending, so `ref` and `unref` only set what `hasRef` returns. */
class Timeout {
  #start: () => number;
  #id: number;
  #isCleared = false;
  #hasRef = true;

  constructor(start: Start, callback: Callback, delay: unknown, args: unknown[]) {
    requireFunction("callback", callback);
    this.#start = () => start(() => callback.apply(this, args), delay);
    this.#id = this.#start();
  }

  ref(): this {
    this.#hasRef = true;
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  refresh(): this {
    stop(this.#id);
    if (!this.#isCleared) this.#id = this.#start();
    return this;
  }

  close(): this {
    this.#isCleared = true;
    stop(this.#id);
    return this;
  }

  [Symbol.toPrimitive](): number {
    return this.#id;
  }

  /** A client that receives a timer gets its id, with which it can be cleared. */
  toJSON(): number {
    return this.#id;
  }

  [DISPOSE](): void {
    this.close();
  }
}

export function setTimeout(callback: Callback, delay?: unknown, ...args: unknown[]): Timeout {
  return new Timeout(startTimeout, callback, delay, args);
}

export function setInterval(callback: Callback, delay?: unknown, ...args: unknown[]): Timeout {
  return new Timeout(startInterval, callback, delay, args);
}

export function setImmediate(callback: Callback, ...args: unknown[]): Timeout {
  return new Timeout(startTimeout, callback, 0, args);
}

export function clear(timer: unknown): void {
  if (timer instanceof Timeout) timer.close();
  else stop(timer);
}

/** Lets the global functions clear the objects too. */
export function replaceClearFunctions(): void {
  Object.assign(host, { clearTimeout: clear, clearInterval: clear });
}

Object.assign(setTimeout, {
  [PROMISIFY]: (delay: unknown, value: unknown) => new Promise(resolve => setTimeout(resolve, delay, value)),
});
Object.assign(setImmediate, { [PROMISIFY]: (value: unknown) => new Promise(resolve => setImmediate(resolve, value)) });
