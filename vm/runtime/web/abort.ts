// `AbortController` and `AbortSignal`.
//
// A heap has no weak references to rely on, so a signal is linked from its sources only while something listens to it.
// A loop that derives signals from a long-lived one therefore does not grow.

import { Event, EventTarget, HandlerSlot, fire, hasListeners } from "./event-target.ts";
import type { Callback, Handler, ListenerOptions } from "./event-target.ts";
import { DOMException } from "./exceptions.ts";
import { INTERNAL } from "./idl.ts";

/** Why a signal was aborted. A combined signal takes the reason with the lowest `order`. */
interface Abort {
  reason: unknown;
  order: number;
}

let abortCount = 0;
let abortSignal: (signal: AbortSignal, reason: unknown) => void;

export class AbortSignal extends EventTarget {
  #abort: Abort | undefined;
  #hasFired = false;
  #deadline: number | Deadline | undefined;
  #timer: number | undefined;
  /** The signals that `any` has combined into this one. */
  #sources: AbortSignal[] | undefined;
  /** The combined signals that have listeners. */
  #dependents: Set<AbortSignal> | undefined;
  #onabort: HandlerSlot | undefined;

  static {
    abortSignal = (signal, reason) => {
      if (signal.#abort) return;
      if (reason === undefined) reason = new DOMException("This operation was aborted", "AbortError");
      signal.#abort = { reason, order: ++abortCount };
      signal.#fire();
    };
  }

  constructor(token: symbol) {
    if (token !== INTERNAL) throw new TypeError("a signal has no constructor; use `new AbortController().signal`");
    super();
  }

  static abort(reason?: unknown): AbortSignal {
    const signal = new AbortSignal(INTERNAL);
    abortSignal(signal, reason);
    return signal;
  }

  static timeout(milliseconds: number): AbortSignal {
    if (typeof milliseconds !== "number" || !(milliseconds >= 0 && milliseconds <= Number.MAX_SAFE_INTEGER)) {
      throw new TypeError("`AbortSignal.timeout` requires a number of milliseconds that is not negative");
    }
    const signal = new AbortSignal(INTERNAL);
    // Time stands still within a turn, and the signal must not begin aborted.
    const delay = Math.max(1, Math.floor(milliseconds));
    signal.#deadline = runtime.deadlineIn?.(delay) ?? Date.now() + delay;
    signal.#attach();
    return signal;
  }

  static any(signals: Iterable<AbortSignal>): AbortSignal {
    const given = [...signals];
    if (!given.every(source => source instanceof AbortSignal)) throw new TypeError("`any` requires AbortSignals");
    const signal = new AbortSignal(INTERNAL);
    signal.#abort = given.map(source => source.#currentAbort()).find(abort => abort);
    if (!signal.#abort) signal.#sources = [...new Set(given.flatMap(source => source.#sources ?? [source]))];
    return signal;
  }

  get aborted(): boolean {
    return this.#currentAbort() !== undefined;
  }

  get reason(): unknown {
    return this.#currentAbort()?.reason;
  }

  get onabort(): Handler {
    return this.#onabort?.handler ?? null;
  }

  set onabort(handler: Handler) {
    (this.#onabort ??= new HandlerSlot()).set(this, "abort", handler);
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  override addEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    super.addEventListener(type, callback, options);
    if (hasListeners(this, "abort")) this.#attach();
  }

  override removeEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    super.removeEventListener(type, callback, options);
    this.#detachIfUnused();
  }

  /** Returns the abort, including one that a detached signal has not been told about. */
  #currentAbort(): Abort | undefined {
    if (this.#abort) return this.#abort;
    const deadline = this.#deadline;
    if (typeof deadline === "number" ? Date.now() >= deadline : deadline?.hasPassed()) this.#expire();
    if (this.#sources) {
      const aborts = this.#sources.flatMap(source => source.#currentAbort() ?? []);
      this.#abort = aborts.sort((left, right) => left.order - right.order)[0];
    }
    return this.#abort;
  }

  #expire(): void {
    const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
    this.#abort ??= { reason, order: ++abortCount };
  }

  /** Starts the timer, or links the signal from its sources. */
  #attach(): void {
    if (this.#currentAbort()) return;
    const deadline = this.#deadline;
    if (deadline !== undefined) {
      // Cancellation clears timers without notice, so an earlier timer may be gone.
      if (this.#timer !== undefined) clearTimeout(this.#timer);
      this.#timer = typeof deadline === "number"
        ? setTimeout(() => {
          this.#expire();
          this.#fire();
        }, deadline - Date.now())
        : deadline.setTimer(() => {
          this.#expire();
          this.#fire();
        });
    }
    for (const source of this.#sources ?? []) {
      (source.#dependents ??= new Set()).add(this);
      source.#attach();
    }
  }

  #detachIfUnused(): void {
    if (!this.#hasFired && (hasListeners(this, "abort") || this.#dependents?.size)) return;
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const source of this.#sources ?? []) {
      if (source.#dependents?.delete(this)) source.#detachIfUnused();
    }
  }

  #fire(): void {
    if (this.#hasFired) return;
    this.#hasFired = true;
    this.#currentAbort();
    const dependents = [...(this.#dependents ?? [])];
    this.#detachIfUnused();
    fire(this, new Event("abort"));
    for (const dependent of dependents) dependent.#fire();
  }
}

export class AbortController {
  #signal = new AbortSignal(INTERNAL);

  get signal(): AbortSignal {
    return this.#signal;
  }

  abort(reason?: unknown): void {
    abortSignal(this.#signal, reason);
  }
}
