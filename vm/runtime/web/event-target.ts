// `Event` and `EventTarget`. Targets have no parents, so an event has only one phase.

import type { AbortSignal } from "./abort.ts";
import { timeStamp } from "./clock.ts";
import { DOMException } from "./exceptions.ts";
import { defineConstants, isObject, requireArguments, toOptions } from "./idl.ts";

export type Callback = ((event: Event) => unknown) | { handleEvent(event: Event): unknown };
export type ListenerOptions = boolean | { capture?: boolean; once?: boolean; passive?: boolean; signal?: AbortSignal };
export type EventOptions = { bubbles?: boolean; cancelable?: boolean; composed?: boolean };
export type Handler = ((event: Event) => unknown) | null;

interface Listener {
  type: string;
  callback: Callback;
  capture: boolean;
  once: boolean;
  passive: boolean;
  /** Detaches the listener from the signal that would remove it. */
  isRemoved?: boolean;
  release?: () => void;
}

// The flags of an event.
const BUBBLES = 1;
const CANCELABLE = 2;
const COMPOSED = 4;
const TRUSTED = 8;
const DISPATCHING = 16;
const STOPPED = 32;
const STOPPED_IMMEDIATELY = 64;
const PREVENTED = 128;
const PASSIVE = 256;

const NO_LISTENERS: Listener[] = [];

let stateOf: (event: Event) => { type: string; flags: number; target: EventTarget | null };
let listenersOf: (target: EventTarget) => Listener[];
let dispatch: (target: EventTarget, event: Event, trust: number) => boolean;

/** The number of listeners up to which a search reads them all. */
const UNINDEXED_MAX = 32;
/** The callbacks that a long list has had. It is kept beside the list, because stored targets have only that. */
const callbacksOf = new WeakMap<Listener[], WeakSet<object>>();

/** Saves a search for each new listener, because a signal that the tasks of a queue share can have thousands. */
function mayHaveCallback(listeners: Listener[], callback: Callback | null): boolean {
  if (listeners.length <= UNINDEXED_MAX) return true;
  if (!callbacksOf.has(listeners)) callbacksOf.set(listeners, new WeakSet(listeners.map(it => it.callback)));
  return callback !== null && callbacksOf.get(listeners)!.has(callback);
}

/** Makes an error uncaught without interrupting the current code. */
export function reportError(error: unknown): void {
  requireArguments(arguments.length, 1, "reportError");
  queueMicrotask(() => {
    throw error;
  });
}

export function hasListeners(target: EventTarget, type: string): boolean {
  return listenersOf(target).some(listener => listener.type === type);
}

/** Dispatches an event of the runtime itself. */
export function fire(target: EventTarget, event: Event): void {
  dispatch(target, event, TRUSTED);
}

export class Event {
  #state: ReturnType<typeof stateOf>;
  #timeStamp = timeStamp();

  static {
    stateOf = event => event.#state;
    defineConstants(this, { NONE: 0, CAPTURING_PHASE: 1, AT_TARGET: 2, BUBBLING_PHASE: 3 });
  }

  constructor(type: unknown, options?: EventOptions) {
    requireArguments(arguments.length, 1, "Event");
    const name = `${type}`;
    const { bubbles, cancelable, composed } = toOptions(options);
    const flags = (bubbles ? BUBBLES : 0) | (cancelable ? CANCELABLE : 0) | (composed ? COMPOSED : 0);
    this.#state = { type: name, flags, target: null };
  }

  get type(): string {
    return this.#state.type;
  }

  get target(): EventTarget | null {
    return this.#state.target;
  }

  get srcElement(): EventTarget | null {
    return this.#state.target;
  }

  get currentTarget(): EventTarget | null {
    return this.#has(DISPATCHING) ? this.#state.target : null;
  }

  get eventPhase(): number {
    return this.#has(DISPATCHING) ? 2 : 0;
  }

  get bubbles(): boolean {
    return this.#has(BUBBLES);
  }

  get cancelable(): boolean {
    return this.#has(CANCELABLE);
  }

  get composed(): boolean {
    return this.#has(COMPOSED);
  }

  get isTrusted(): boolean {
    return this.#has(TRUSTED);
  }

  get timeStamp(): number {
    return this.#timeStamp;
  }

  get defaultPrevented(): boolean {
    return this.#has(PREVENTED);
  }

  get returnValue(): boolean {
    return !this.#has(PREVENTED);
  }

  set returnValue(value: boolean) {
    if (!value) this.#prevent();
  }

  get cancelBubble(): boolean {
    return this.#has(STOPPED);
  }

  set cancelBubble(value: boolean) {
    if (value) this.#state.flags |= STOPPED;
  }

  composedPath(): EventTarget[] {
    return this.#has(DISPATCHING) ? [this.#state.target!] : [];
  }

  preventDefault(): void {
    this.#prevent();
  }

  stopPropagation(): void {
    this.#state.flags |= STOPPED;
  }

  stopImmediatePropagation(): void {
    this.#state.flags |= STOPPED | STOPPED_IMMEDIATELY;
  }

  initEvent(type: unknown, bubbles: boolean = false, cancelable: boolean = false): void {
    requireArguments(arguments.length, 1, "initEvent");
    if (this.#has(DISPATCHING)) return;
    const flags = (this.#state.flags & COMPOSED) | (bubbles ? BUBBLES : 0) | (cancelable ? CANCELABLE : 0);
    this.#state = { type: `${type}`, flags, target: null };
  }

  #has(flag: number): boolean {
    return (this.#state.flags & flag) !== 0;
  }

  #prevent(): void {
    if (this.#has(CANCELABLE) && !this.#has(PASSIVE)) this.#state.flags |= PREVENTED;
  }
}

function listenerOptions(options: ListenerOptions | undefined): Exclude<ListenerOptions, boolean> {
  return isObject(options) ? options : { capture: options };
}

export class EventTarget {
  #listeners = NO_LISTENERS;

  static {
    listenersOf = target => target.#listeners;
    dispatch = (target, event, trust) => {
      const state = stateOf(event);
      if (state.flags & DISPATCHING) throw new DOMException("the event is being dispatched", "InvalidStateError");
      state.target = target;
      state.flags = (state.flags & ~TRUSTED) | DISPATCHING | trust;
      // A listener that is added during the dispatch does not receive the event.
      for (const listener of state.flags & STOPPED ? NO_LISTENERS : target.#listeners.slice()) {
        if (state.flags & STOPPED_IMMEDIATELY) break;
        if (listener.type !== state.type || listener.isRemoved) continue;
        if (listener.once) target.#remove(listener);
        state.flags = listener.passive ? state.flags | PASSIVE : state.flags & ~PASSIVE;
        try {
          if (typeof listener.callback === "function") listener.callback.call(target, event);
          else listener.callback.handleEvent(event);
        } catch (error) {
          reportError(error);
        }
      }
      state.flags &= ~(DISPATCHING | STOPPED | STOPPED_IMMEDIATELY | PASSIVE);
      return !(state.flags & PREVENTED);
    };
  }

  addEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    const { capture, once, passive, signal } = listenerOptions(options);
    if (signal !== undefined && typeof signal?.aborted !== "boolean") {
      throw new TypeError("`signal` must be an AbortSignal");
    }
    if (callback === null || callback === undefined) return;
    if (!isObject(callback)) throw new TypeError("a listener must be a function or have `handleEvent`");
    if (signal?.aborted || this.#find(`${type}`, callback, !!capture)) return;
    const listener: Listener = { type: `${type}`, callback, capture: !!capture, once: !!once, passive: !!passive };
    if (this.#listeners.length === 0) this.#listeners = [];
    this.#listeners.push(listener);
    callbacksOf.get(this.#listeners)?.add(callback);
    if (!signal) return;
    const remove = (): void => this.removeEventListener(type, callback, listener.capture);
    signal.addEventListener("abort", remove);
    listener.release = () => signal.removeEventListener("abort", remove);
  }

  removeEventListener(type: string, callback: Callback | null, options?: ListenerOptions): void {
    const listener = this.#find(`${type}`, callback, !!listenerOptions(options).capture);
    if (listener) this.#remove(listener);
  }

  dispatchEvent(event: Event): boolean {
    if (!(event instanceof Event)) throw new TypeError("`dispatchEvent` requires an Event");
    return dispatch(this, event, 0);
  }

  #find(type: string, callback: Callback | null, capture: boolean): Listener | undefined {
    if (!mayHaveCallback(this.#listeners, callback)) return undefined;
    return this.#listeners.find(it => it.callback === callback && it.type === type && it.capture === capture);
  }

  #remove(listener: Listener): void {
    this.#listeners.splice(this.#listeners.indexOf(listener), 1);
    listener.isRemoved = true;
    listener.release?.();
  }
}

/** The listener behind a property such as `onabort`. It keeps its position when the function is replaced. */
export class HandlerSlot {
  handler: Handler = null;

  set(target: EventTarget, type: string, handler: unknown): void {
    this.handler = typeof handler === "function" ? (handler as Handler) : null;
    if (this.handler) target.addEventListener(type, this);
    else target.removeEventListener(type, this);
  }

  handleEvent(event: Event): void {
    this.handler?.call(event.currentTarget, event);
  }
}
