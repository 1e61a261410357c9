// Events and abort signals.
//
// A heap has no weak references to rely on, so a signal is linked from its sources only while something listens to it.
// A loop that derives signals from a long-lived one therefore does not grow.

type Callback = ((event: Event) => unknown) | { handleEvent(event: Event): unknown };
type ListenerOptions = boolean | { capture?: boolean; once?: boolean; signal?: AbortSignal };
type EventOptions = { bubbles?: boolean; cancelable?: boolean; composed?: boolean };

interface Listener {
  type: string;
  callback: Callback;
  capture: boolean;
  once: boolean;
  /** Detaches the listener from the signal that would remove it. */
  release?: () => void;
}

interface EventState {
  target: EventTarget | null;
  isDispatching: boolean;
  isStopped: boolean;
  isPrevented: boolean;
}

/** Why a signal was aborted. A combined signal takes the reason with the lowest `order`. */
interface Abort {
  reason: unknown;
  order: number;
}

/** Proves that a constructor is called by this file. */
const INTERNAL = Symbol();

let abortCount = 0;
let stateOfEvent: (event: Event) => EventState;
let hasListeners: (target: EventTarget) => boolean;
let abortSignal: (signal: AbortSignal, reason: unknown) => void;

class Event {
  #type: string;
  #options: EventOptions;
  #state: EventState = { target: null, isDispatching: false, isStopped: false, isPrevented: false };

  static {
    stateOfEvent = event => event.#state;
  }

  constructor(type: unknown, options?: EventOptions) {
    if (arguments.length === 0) throw new TypeError("an event requires a type");
    this.#type = `${type}`;
    this.#options = { bubbles: options?.bubbles, cancelable: options?.cancelable, composed: options?.composed };
  }

  get type(): string {
    return this.#type;
  }

  get target(): EventTarget | null {
    return this.#state.target;
  }

  get currentTarget(): EventTarget | null {
    return this.#state.isDispatching ? this.#state.target : null;
  }

  get bubbles(): boolean {
    return !!this.#options.bubbles;
  }

  get cancelable(): boolean {
    return !!this.#options.cancelable;
  }

  get composed(): boolean {
    return !!this.#options.composed;
  }

  get defaultPrevented(): boolean {
    return this.#state.isPrevented;
  }

  preventDefault(): void {
    if (this.#options.cancelable) this.#state.isPrevented = true;
  }

  /** Has no effect, because targets have no parents. */
  stopPropagation(): void {}

  stopImmediatePropagation(): void {
    this.#state.isStopped = true;
  }
}

class EventTarget {
  /** Replaced on each change, so that a dispatch sees the listeners that existed when it began. */
  #listeners: Listener[] = [];

  static {
    hasListeners = target => target.#listeners.some(listener => listener.type === "abort");
  }

  addEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    if (callback === null || callback === undefined) return;
    if (Object(callback) !== callback) throw new TypeError("a listener must be a function or have `handleEvent`");
    const { capture, once, signal } = listenerOptions(options);
    if (signal?.aborted || this.#find(type, callback, !!capture)) return;
    const listener: Listener = { type: `${type}`, callback, capture: !!capture, once: !!once };
    this.#listeners = [...this.#listeners, listener];
    if (!signal) return;
    const remove = (): void => this.removeEventListener(type, callback, listener.capture);
    signal.addEventListener("abort", remove);
    listener.release = () => signal.removeEventListener("abort", remove);
  }

  removeEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    const listener = this.#find(type, callback, !!listenerOptions(options).capture);
    if (listener) this.#remove(listener);
  }

  dispatchEvent(event: Event): boolean {
    if (!(event instanceof Event)) throw new TypeError("`dispatchEvent` requires an Event");
    const state = stateOfEvent(event);
    if (state.isDispatching) throw new DOMException("the event is already being dispatched", "InvalidStateError");
    state.target = this;
    state.isDispatching = true;
    for (const listener of this.#listeners) {
      if (state.isStopped) break;
      if (listener.type !== event.type || !this.#listeners.includes(listener)) continue;
      if (listener.once) this.#remove(listener);
      try {
        if (typeof listener.callback === "function") listener.callback.call(this, event);
        else listener.callback.handleEvent(event);
      } catch (error) {
        // The error is uncaught, but must not keep the event from the other listeners.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
    state.isDispatching = state.isStopped = false;
    return !state.isPrevented;
  }

  #find(type: string, callback: Callback | null, capture: boolean): Listener | undefined {
    return this.#listeners.find(
      known => known.callback === callback && known.type === `${type}` && known.capture === capture,
    );
  }

  #remove(listener: Listener): void {
    this.#listeners = this.#listeners.filter(known => known !== listener);
    listener.release?.();
  }
}

function listenerOptions(options: ListenerOptions | undefined): Exclude<ListenerOptions, boolean> {
  return typeof options === "object" ? (options ?? {}) : { capture: options };
}

export class AbortSignal extends EventTarget {
  #abort: Abort | undefined;
  #hasFired = false;
  #deadline: number | undefined;
  #timer: number | undefined;
  /** The signals that `any` has combined into this one. */
  #sources: AbortSignal[] | undefined;
  /** The combined signals that have listeners. */
  #dependents: Set<AbortSignal> | undefined;
  #handler: ((event: Event) => unknown) | null = null;
  #callHandler: Callback | undefined;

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
    signal.#deadline = Date.now() + Math.max(1, Math.floor(milliseconds));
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

  get onabort(): ((event: Event) => unknown) | null {
    return this.#handler;
  }

  set onabort(handler: ((event: Event) => unknown) | null) {
    this.#handler = typeof handler === "function" ? handler : null;
    this.#callHandler ??= (event: Event) => this.#handler?.(event);
    if (this.#handler) this.addEventListener("abort", this.#callHandler);
    else this.removeEventListener("abort", this.#callHandler);
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  override addEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    super.addEventListener(type, callback, options);
    if (hasListeners(this)) this.#attach();
  }

  override removeEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    super.removeEventListener(type, callback, options);
    this.#detachIfUnused();
  }

  /** Returns the abort, including one that a detached signal has not been told about. */
  #currentAbort(): Abort | undefined {
    if (this.#abort) return this.#abort;
    if (this.#deadline !== undefined && Date.now() >= this.#deadline) this.#expire();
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
      this.#timer = setTimeout(() => {
        this.#expire();
        this.#fire();
      }, deadline - Date.now());
    }
    for (const source of this.#sources ?? []) {
      (source.#dependents ??= new Set()).add(this);
      source.#attach();
    }
  }

  #detachIfUnused(): void {
    if (!this.#hasFired && (hasListeners(this) || this.#dependents?.size)) return;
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
    this.dispatchEvent(new Event("abort"));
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

runtime.defineGlobals({ Event, EventTarget, AbortSignal, AbortController });
