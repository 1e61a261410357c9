// Events and abort signals.
// @globals AbortController AbortSignal CustomEvent Event EventTarget reportError

import { AbortController, AbortSignal } from "./abort.ts";
import { Event, EventTarget, reportError } from "./event-target.ts";
import type { EventOptions } from "./event-target.ts";
import { defineInterfaces, requireArguments } from "./idl.ts";

export { AbortController, AbortSignal, Event, EventTarget, reportError };

export class CustomEvent extends Event {
  #detail: unknown;

  constructor(type: unknown, options?: EventOptions & { detail?: unknown }) {
    requireArguments(arguments.length, 1, "CustomEvent");
    super(type, options);
    this.#detail = options?.detail ?? null;
  }

  get detail(): unknown {
    return this.#detail;
  }

  initCustomEvent(type: unknown, bubbles?: boolean, cancelable?: boolean, detail: unknown = null): void {
    requireArguments(arguments.length, 1, "initCustomEvent");
    this.initEvent(type, bubbles, cancelable);
    if (this.eventPhase === 0) this.#detail = detail;
  }
}

defineInterfaces({ AbortController, AbortSignal, CustomEvent, Event, EventTarget });
Object.defineProperty(globalThis, "reportError", { value: reportError, writable: true, configurable: true });
