// The timers that packages set while the modules load. The compiler adds this file after it has seen such a timer.
//
// They fire before the run's next input instead of waking it, because every idle instance would otherwise take a turn
// for each tick of a cache's housekeeping.

type Callback = (...args: unknown[]) => void;
type Start = (callback: Callback, delay?: unknown, ...args: unknown[]) => unknown;

interface Timer {
  callback: Callback | undefined;
  args: unknown[];
  delay: number;
  repeats: boolean;
  /** Absent until the first turn. */
  due: number | undefined;
}

/**
 * A timer from deploy time and those that its callbacks have set. The object belongs to the statement that has set the
 * first timer, so a deploy which resets the package also drops the callbacks.
 */
interface Chain {
  timers: Timer[];
}

const isDeploying = native("isDeploying");
const durable = globalThis as unknown as Record<"setTimeout" | "setInterval", Start> & { clearTimeout(id: unknown): void };
const { setTimeout: startTimeout, setInterval: startInterval, clearTimeout: stop } = durable;

/** A migration pairs the items of an array only if its length is unchanged, so each calling file has its own. */
const chainsByFile: Record<string, Chain[]> = {};
/** The chain whose callback is running. */
let current: Chain | undefined;
/** The durable timer of a run that has had nothing else to wait for `since` some time. */
let wake: { id: unknown; at: number; since: number } | undefined;

/** Stands for a timer's id. A number could name another timer after a deploy. */
class Handle {
  /** A migration that keeps the timer's state through this handle must also keep that of its chain. */
  #chain: Chain;
  #timer: Timer;

  constructor(chain: Chain, timer: Timer) {
    this.#chain = chain;
    this.#timer = timer;
  }

  static clear(id: unknown): void {
    if (id instanceof Handle) remove(id.#chain, id.#timer);
    else stop(id);
  }

  // Packages call these on any timer that is an object.
  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

function remove(chain: Chain, timer: Timer): void {
  timer.callback = undefined;
  chain.timers = chain.timers.filter(other => other !== timer);
}

function newChain(): Chain {
  const chain: Chain = { timers: [] };
  const file = /npm:[^:]*/.exec(new Error().stack ?? "")?.[0] ?? "";
  (chainsByFile[file] ??= []).push(chain);
  return chain;
}

function set(start: Start, callback: Callback, delay: unknown, args: unknown[]): unknown {
  if (!current && !isDeploying()) return start(callback, delay, ...args);
  if (typeof callback !== "function") throw new TypeError("the callback of a timer must be a function");
  const repeats = start === startInterval;
  const timer: Timer = { callback, args, delay: Math.max(Number(delay) || 0, repeats ? 1 : 0), repeats, due: undefined };
  if (current) timer.due = Date.now() + timer.delay;
  // At deploy time, this only checks that the caller is a package.
  else start(callback, delay);
  const chain = current ?? newChain();
  chain.timers.push(timer);
  return new Handle(chain, timer);
}

function fire(chain: Chain, timer: Timer, now: number): void {
  const { callback } = timer;
  if (timer.repeats) timer.due = now + timer.delay;
  else remove(chain, timer);
  current = chain;
  try {
    callback?.(...timer.args);
  } catch (error) {
    // The scheduler treats the error of a job like that of a durable timer.
    queueMicrotask(() => {
      throw error;
    });
  }
  current = undefined;
}

function fireModuleTimers(): void {
  const now = Date.now();
  if (wake && (wake.id === undefined || now < wake.at)) {
    stop(wake.id);
    wake = undefined;
  }
  const ready: { chain: Chain; timer: Timer; due: number }[] = [];
  for (const chain of Object.values(chainsByFile).flat()) {
    for (const timer of chain.timers) {
      timer.due ??= now + timer.delay;
      if (timer.due <= now) ready.push({ chain, timer, due: timer.due });
    }
  }
  ready.sort((one, other) => one.due - other.due);
  for (const { chain, timer } of ready) fire(chain, timer, now);
}

function noteWake(): void {
  if (wake) wake.id = undefined;
}

function wakeForModuleTimers(): void {
  const now = Date.now();
  const pending = Object.values(chainsByFile).flat().flatMap(chain => chain.timers);
  const due = pending.reduce((first, timer) => Math.min(first, timer.due ?? now), Infinity);
  if (due === Infinity) return;
  // The run may be waiting for something else for months, so the pauses grow while only these timers wake it.
  const since = wake?.since ?? now;
  const delay = Math.ceil(Math.max(due - now, (now - since) / 4, 1));
  stop(wake?.id);
  wake = { id: startTimeout(noteWake, delay), at: now + delay, since };
}

Object.assign(runtime, { fireModuleTimers, wakeForModuleTimers });
Object.assign(globalThis, {
  setTimeout: (callback: Callback, delay?: unknown, ...args: unknown[]): unknown => set(startTimeout, callback, delay, args),
  setInterval: (callback: Callback, delay?: unknown, ...args: unknown[]): unknown => set(startInterval, callback, delay, args),
  clearTimeout: Handle.clear,
  clearInterval: Handle.clear,
});

export {};
