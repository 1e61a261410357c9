// `performance`. An instance has no process whose start could be the origin, so the clock is that of `Date.now()`.
// @globals Performance performance

import { EventTarget } from "./event-target.ts";
import { INTERNAL, defineInterfaces } from "./idl.ts";

class Performance extends EventTarget {
  constructor(token: symbol) {
    if (token !== INTERNAL) throw new TypeError("`Performance` has no constructor; use `performance`");
    super();
  }

  get timeOrigin(): number {
    return 0;
  }

  toJSON(): { timeOrigin: number } {
    return { timeOrigin: 0 };
  }
}

// It is the built-in function itself, so that it also works at deploy time wherever `Date.now` does.
Object.assign(Performance.prototype, { now: Date.now });

export const performance = new Performance(INTERNAL) as Performance & { now(): number };

runtime.performance = performance;
defineInterfaces({ Performance });
runtime.defineGlobals({ performance });
