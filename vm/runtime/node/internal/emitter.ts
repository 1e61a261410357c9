// The class `EventEmitter`. Packages read `_events` directly, so it has the same form as in Node.js.

import { coded, outOfRange, requireFunction } from "./errors.ts";
import { type Callback, legacyClass } from "./host.ts";

export type EventName = string | symbol;
type Listener = Callback & { listener?: Callback };

const CAPTURES = Symbol("captureRejections");

const settings = {
  defaultMaxListeners: 10,
  captureRejections: false,
  errorMonitor: Symbol("events.errorMonitor"),
  captureRejectionSymbol: Symbol.for("nodejs.rejection"),
};

function listenersOf(emitter: Emitter, name: EventName): Listener[] {
  const entry = emitter._events?.[name];
  return typeof entry === "function" ? [entry] : (entry ?? []);
}

/** Replaces the list instead of changing it, so that a running `emit` is unaffected. */
function store(emitter: Emitter, name: EventName, listeners: Listener[]): void {
  const events = (emitter._events ??= Object.create(null));
  emitter._eventsCount = (emitter._eventsCount ?? 0) + Number(listeners.length > 0) - Number(name in events);
  if (listeners.length === 0) delete events[name];
  else events[name] = listeners.length === 1 ? listeners[0] : listeners;
}

function add<Target extends Emitter>(emitter: Target, name: EventName, listener: Listener, isFirst: boolean): Target {
  requireFunction("listener", listener);
  if (emitter._events?.newListener) emitter.emit("newListener", name, listener.listener ?? listener);
  const others = listenersOf(emitter, name);
  store(emitter, name, isFirst ? [listener].concat(others) : others.concat(listener));
  return emitter;
}

function onlyOnce(emitter: Emitter, name: EventName, listener: Callback): Listener {
  requireFunction("listener", listener);
  let hasFired = false;
  function wrapper(...args: unknown[]): unknown {
    if (hasFired) return undefined;
    hasFired = true;
    emitter.removeListener(name, wrapper);
    return listener.apply(emitter, args);
  }
  wrapper.listener = listener;
  return wrapper;
}

function reportRejection(emitter: Emitter, error: unknown, name: EventName, args: unknown[]): void {
  const handler = Reflect.get(emitter, settings.captureRejectionSymbol);
  if (typeof handler === "function") handler.call(emitter, error, name, ...args);
  else emitter.emit("error", error);
}

function unhandled(error: unknown): Error {
  if (error instanceof Error) return error;
  const shown = typeof error === "string" ? `'${error}'` : String(error);
  return Object.assign(coded(new Error(`Unhandled error. (${shown})`), "ERR_UNHANDLED_ERROR"), { context: error });
}

class Emitter {
  declare _events: Record<EventName, Listener | Listener[] | undefined> | undefined;
  declare _eventsCount: number | undefined;
  declare _maxListeners: number | undefined;
  declare [CAPTURES]?: boolean;
  declare addListener: this["on"];
  declare off: this["removeListener"];

  on(name: EventName, listener: Callback): this {
    return add(this, name, listener, false);
  }

  prependListener(name: EventName, listener: Callback): this {
    return add(this, name, listener, true);
  }

  once(name: EventName, listener: Callback): this {
    this.on(name, onlyOnce(this, name, listener));
    return this;
  }

  prependOnceListener(name: EventName, listener: Callback): this {
    this.prependListener(name, onlyOnce(this, name, listener));
    return this;
  }

  removeListener(name: EventName, listener: Callback): this {
    requireFunction("listener", listener);
    const listeners = listenersOf(this, name);
    const at = listeners.findLastIndex(other => other === listener || other.listener === listener);
    if (at < 0) return this;
    store(this, name, listeners.toSpliced(at, 1));
    if (this._events?.removeListener) this.emit("removeListener", name, listeners[at].listener ?? listener);
    return this;
  }

  removeAllListeners(name?: EventName): this {
    if (name === undefined) {
      for (const other of Reflect.ownKeys(this._events ?? {})) {
        if (other !== "removeListener") this.removeAllListeners(other);
      }
      return this.removeAllListeners("removeListener");
    }
    if (!this._events?.removeListener) store(this, name, []);
    else for (const listener of listenersOf(this, name).toReversed()) this.removeListener(name, listener);
    return this;
  }

  emit(name: EventName, ...args: unknown[]): boolean {
    if (name === "error" && this._events?.[settings.errorMonitor]) this.emit(settings.errorMonitor, ...args);
    const listeners = listenersOf(this, name);
    if (name === "error" && listeners.length === 0) throw unhandled(args[0]);
    for (let at = 0; at < listeners.length; at++) {
      const result = listeners[at].apply(this, args);
      if (result && this[CAPTURES] && name !== "error" && typeof result.then === "function") {
        result.then(undefined, (error: unknown) => queueMicrotask(() => reportRejection(this, error, name, args)));
      }
    }
    return listeners.length > 0;
  }

  listeners(name: EventName): Callback[] {
    return listenersOf(this, name).map(listener => listener.listener ?? listener);
  }

  rawListeners(name: EventName): Callback[] {
    return listenersOf(this, name).slice();
  }

  listenerCount(name: EventName, listener?: Callback): number {
    const all = listenersOf(this, name);
    return (listener ? all.filter(other => other === listener || other.listener === listener) : all).length;
  }

  eventNames(): EventName[] {
    return Reflect.ownKeys(this._events ?? {});
  }

  setMaxListeners(count: number): this {
    if (!(typeof count === "number" && count >= 0)) throw outOfRange("n", ">= 0", count);
    this._maxListeners = count;
    return this;
  }

  getMaxListeners(): number {
    return this._maxListeners ?? EventEmitter.defaultMaxListeners;
  }
}

Object.assign(Emitter.prototype, { addListener: Emitter.prototype.on, off: Emitter.prototype.removeListener });

function initialize(emitter: Emitter, options?: { captureRejections?: boolean }): void {
  if (!emitter._events || emitter._events === Object.getPrototypeOf(emitter)?._events) {
    emitter._events = Object.create(null);
    emitter._eventsCount = 0;
  }
  emitter._maxListeners ??= undefined;
  if (options?.captureRejections || EventEmitter.captureRejections) emitter[CAPTURES] = true;
}

const constructor: new (options?: object) => Emitter = legacyClass(
  Emitter,
  function EventEmitter(this: Emitter, options?: object): void {
    initialize(this, options);
  },
);

export type EventEmitter = Emitter;
export const EventEmitter = Object.assign(constructor, settings);
