// `node:events`.

import { DISPOSE } from "./internal/dispose.ts";
import { EventEmitter, type EventName } from "./internal/emitter.ts";
import { abortError, invalidType, refusals } from "./internal/errors.ts";
import type { Callback } from "./internal/host.ts";

export { EventEmitter };

interface Target {
  addEventListener(name: EventName, listener: Callback): void;
  removeEventListener(name: EventName, listener: Callback): void;
}

type Source = EventEmitter | Target;

interface Options {
  signal?: AbortSignal;
  close?: string[];
  highWaterMark?: number;
  lowWaterMark?: number;
}

const isEmitter = (source: Source): source is EventEmitter => typeof (source as EventEmitter)?.on === "function";

/** Adds a listener, and returns the function that removes it. */
function listen(source: Source, name: EventName, listener: Callback): () => void {
  if (isEmitter(source)) {
    source.on(name, listener);
    return () => source.removeListener(name, listener);
  }
  if (typeof source?.addEventListener !== "function") throw invalidType("emitter", "an EventEmitter", source);
  source.addEventListener(name, listener);
  return () => source.removeEventListener(name, listener);
}

/** Listens for an event, and for the errors and the signal that end the wait. Returns the function that stops. */
function watch(source: Source, name: EventName, signal: Options["signal"], next: Callback, fail: Callback): () => void {
  if (signal?.aborted) throw abortError(signal);
  const removers = [listen(source, name, (...args: unknown[]) => next(args))];
  if (name !== "error" && isEmitter(source)) removers.push(listen(source, "error", fail));
  if (signal) removers.push(listen(signal as Target, "abort", () => fail(abortError(signal))));
  return () => removers.forEach(remove => remove());
}

function once(source: Source, name: EventName, options?: Options): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const ending = (settle: Callback) => (value: unknown) => {
      stop();
      settle(value);
    };
    const stop = watch(source, name, options?.signal, ending(resolve), ending(reject));
  });
}

function on(source: Source, name: EventName, options: Options = {}): AsyncIterableIterator<unknown[]> {
  const { signal, close = [], highWaterMark = Infinity, lowWaterMark = 1 } = options;
  const flow = source as unknown as { pause(): void; resume(): void };
  const events: unknown[][] = [];
  const readers: PromiseWithResolvers<IteratorResult<unknown[]>>[] = [];
  let failure: [unknown] | undefined;
  let [isDone, isPaused] = [false, false];

  function receive(value: unknown[]): void {
    if (readers.length > 0) return readers.shift()!.resolve({ value, done: false });
    if (events.push(value) <= highWaterMark || isPaused) return;
    isPaused = true;
    flow.pause();
  }
  async function finish(): Promise<IteratorResult<unknown[]>> {
    isDone = true;
    for (const remove of removers) remove();
    for (const reader of readers.splice(0)) reader.resolve({ value: undefined, done: true });
    return { value: undefined, done: true };
  }
  function fail(error: unknown): Promise<IteratorResult<unknown[]>> {
    if (readers.length > 0) readers.shift()!.reject(error);
    else failure = [error];
    return finish();
  }
  async function next(): Promise<IteratorResult<unknown[]>> {
    const value = events.shift();
    if (isPaused && events.length < lowWaterMark) {
      isPaused = false;
      flow.resume();
    }
    if (value) return { value, done: false };
    if (failure?.length) throw failure.pop();
    if (isDone) return finish();
    readers.push(Promise.withResolvers());
    return readers.at(-1)!.promise;
  }

  const removers = [watch(source, name, signal, receive, fail), ...close.map(end => listen(source, end, finish))];
  const iterator = { next, return: finish, throw: fail, [Symbol.asyncIterator]: () => iterator };
  return iterator;
}

function addAbortListener(signal: AbortSignal, listener: Callback): object {
  if (signal.aborted) queueMicrotask(listener);
  else signal.addEventListener("abort", listener, { once: true });
  return { [DISPOSE]: () => signal.removeEventListener("abort", listener) };
}

/** The limit of an `EventTarget`. Exceeding a limit has no effect, because Node.js only warns. */
const LIMIT = Symbol("maxListeners");

function setMaxListeners(count: number = EventEmitter.defaultMaxListeners, ...sources: Source[]): void {
  if (sources.length === 0) EventEmitter.defaultMaxListeners = count;
  for (const source of sources) {
    if (isEmitter(source)) source.setMaxListeners(count);
    else Reflect.set(source, LIMIT, count);
  }
}

function getMaxListeners(source: Source): number {
  if (isEmitter(source)) return source.getMaxListeners();
  return Reflect.get(source, LIMIT) ?? EventEmitter.defaultMaxListeners;
}

function getEventListeners(source: Source, name: EventName): Callback[] {
  if (isEmitter(source)) return source.listeners(name);
  throw invalidType("emitter", "an EventEmitter, because an EventTarget does not list its listeners", source);
}

export default Object.assign(EventEmitter, {
  EventEmitter,
  once,
  on,
  addAbortListener,
  setMaxListeners,
  getMaxListeners,
  getEventListeners,
  listenerCount: (emitter: EventEmitter, name: EventName): number => emitter.listenerCount(name),
  ...refusals("events", "EventEmitterAsyncResource", "bind the listeners with `AsyncResource.bind`"),
});
