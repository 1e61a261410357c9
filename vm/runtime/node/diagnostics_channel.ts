// `node:diagnostics_channel`. The runtime's own modules publish nothing.

import { requireFunction } from "./internal/errors.ts";
import type { Callback } from "./internal/host.ts";

type Name = string | symbol;
type Trace = { result?: unknown; error?: unknown };

interface Storage {
  run(store: unknown, run: () => unknown): unknown;
}

class Channel {
  name: Name;
  #subscribers: Callback[] = [];
  #stores = new Map<Storage, Callback>();

  constructor(name: Name) {
    this.name = name;
  }

  get hasSubscribers(): boolean {
    return this.#subscribers.length + this.#stores.size > 0;
  }

  subscribe(subscriber: Callback): void {
    requireFunction("subscription", subscriber);
    this.#subscribers = [...this.#subscribers, subscriber];
  }

  unsubscribe(subscriber: Callback): boolean {
    const at = this.#subscribers.indexOf(subscriber);
    if (at >= 0) this.#subscribers = this.#subscribers.toSpliced(at, 1);
    return at >= 0;
  }

  bindStore(storage: Storage, transform: Callback = (message: unknown): unknown => message): void {
    this.#stores.set(storage, transform);
  }

  unbindStore(storage: Storage): boolean {
    return this.#stores.delete(storage);
  }

  publish(message: unknown): void {
    for (const subscriber of this.#subscribers) {
      try {
        subscriber(message, this.name);
      } catch (error) {
        // The error is uncaught, but must not reach the publisher.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }

  runStores(message: unknown, body: Callback, receiver?: unknown, ...args: unknown[]): unknown {
    let run = (): unknown => {
      this.publish(message);
      return body.apply(receiver, args);
    };
    for (const [storage, transform] of this.#stores) {
      const inner = run;
      run = () => storage.run(transform(message), inner);
    }
    return run();
  }
}

const channels = new Map<Name, Channel>();

function channel(name: Name): Channel {
  if (!channels.has(name)) channels.set(name, new Channel(name));
  return channels.get(name)!;
}

const PHASES = ["start", "end", "asyncStart", "asyncEnd", "error"] as const;
type Phase = (typeof PHASES)[number];

class TracingChannel {
  declare start: Channel;
  declare end: Channel;
  declare asyncStart: Channel;
  declare asyncEnd: Channel;
  declare error: Channel;

  constructor(source: string | Record<Phase, Channel>) {
    for (const phase of PHASES) {
      this[phase] = typeof source === "string" ? channel(`tracing:${source}:${phase}`) : source[phase];
    }
  }

  get hasSubscribers(): boolean {
    return PHASES.some(phase => this[phase].hasSubscribers);
  }

  subscribe(handlers: Partial<Record<Phase, Callback>>): void {
    for (const phase of PHASES) if (handlers[phase]) this[phase].subscribe(handlers[phase]);
  }

  unsubscribe(handlers: Partial<Record<Phase, Callback>>): boolean {
    return PHASES.map(phase => !handlers[phase] || this[phase].unsubscribe(handlers[phase])).every(Boolean);
  }

  traceSync(body: Callback, trace: Trace = {}, receiver?: unknown, ...args: unknown[]): unknown {
    return this.#span(trace, () => (trace.result = body.apply(receiver, args)));
  }

  tracePromise(body: Callback, trace: Trace = {}, receiver?: unknown, ...args: unknown[]): unknown {
    const succeed = (result: unknown): unknown => this.#resume(Object.assign(trace, { result }), () => result);
    const fail = (error: unknown): unknown => this.#resume(this.#fail(trace, error), () => Promise.reject(error));
    return this.#span(trace, () => Promise.resolve(body.apply(receiver, args)).then(succeed, fail));
  }

  traceCallback(body: Callback, at: number = -1, trace: Trace = {}, receiver?: unknown, ...args: unknown[]): unknown {
    const callback = args.at(at) as Callback;
    requireFunction("callback", callback);
    const traced = (...outcome: unknown[]): unknown => {
      if (outcome[0]) this.#fail(trace, outcome[0]);
      else trace.result = outcome[1];
      return this.#resume(trace, () => callback(...outcome));
    };
    return this.#span(trace, () => body.apply(receiver, args.with(at, traced)));
  }

  #fail(trace: Trace, error: unknown): Trace {
    trace.error = error;
    this.error.publish(trace);
    return trace;
  }

  #span(trace: Trace, run: () => unknown): unknown {
    return this.start.runStores(trace, () => {
      try {
        return run();
      } catch (error) {
        this.#fail(trace, error);
        throw error;
      } finally {
        this.end.publish(trace);
      }
    });
  }

  #resume(trace: Trace, run: () => unknown): unknown {
    try {
      return this.asyncStart.runStores(trace, run);
    } finally {
      this.asyncEnd.publish(trace);
    }
  }
}

export default {
  Channel,
  channel,
  tracingChannel: (source: string | Record<Phase, Channel>): TracingChannel => new TracingChannel(source),
  hasSubscribers: (name: Name): boolean => channels.get(name)?.hasSubscribers ?? false,
  subscribe: (name: Name, subscriber: Callback): void => channel(name).subscribe(subscriber),
  unsubscribe: (name: Name, subscriber: Callback): boolean => channel(name).unsubscribe(subscriber),
};
