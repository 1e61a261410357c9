// Explicit resource management: the helper that `using` compiles to, and the classes that belong to it.
// @globals AsyncDisposableStack DisposableStack SuppressedError
// @triggers using()

import { defineMethods, isObject } from "./define.ts";
import "./dispose-iterators.ts";

type Method = (this: unknown, value?: unknown) => unknown;

const DISPOSE: symbol = Reflect.get(Symbol, "dispose");
const ASYNC_DISPOSE: symbol = Reflect.get(Symbol, "asyncDispose");

// A function, because unlike a class it can be called without `new`.
function SuppressedError(error: unknown, suppressed: unknown, message?: unknown): Error {
  const created: Error = Reflect.construct(Error, [message], new.target ?? SuppressedError);
  defineMethods(created, { error, suppressed });
  return created;
}
Object.setPrototypeOf(SuppressedError, Error);
Object.setPrototypeOf(SuppressedError.prototype, Error.prototype);
Object.defineProperty(SuppressedError, "prototype", { writable: false });
defineMethods(SuppressedError.prototype, { name: "SuppressedError", message: "" });
defineMethods(globalThis, { SuppressedError });

function methodOf(value: unknown, key: PropertyKey): Method | undefined {
  const method: unknown = Reflect.get(Object(value), key, value);
  return method === undefined || method === null ? undefined : checkFunction(method, String(key));
}

function checkFunction(value: unknown, name: string): Method {
  if (typeof value !== "function") throw new TypeError(`\`${name}\` must be a function`);
  return value as Method;
}

function notDisposable(symbols: string): TypeError {
  return new TypeError(`the value is not disposable; it must be an object with a method ${symbols}`);
}

/** One entry of a stack of resources. `await using x = null` has no function, but still awaits. */
interface Disposal {
  run?: () => unknown;
  isAsync: boolean;
}

/** The resources of a block or a stack. They are disposed of in reverse order, each even if an earlier one has failed. */
class Resources {
  /** The value that must be awaited when `disposeNext` has returned true. */
  result: unknown;
  #stack: Disposal[] = [];
  #error?: [unknown];
  #cancellation: unknown;
  #mustThrow = false;
  #mustAwait = false;
  #hasAwaited = false;

  push(run: Disposal["run"], isAsync: boolean): void {
    this.#stack[this.#stack.length] = { run, isAsync };
  }

  add<T>(value: T): T {
    if (value === undefined || value === null) return value;
    const method = isObject(value) && methodOf(value, DISPOSE);
    if (!method) throw notDisposable("`[Symbol.dispose]`");
    this.push(() => method.call(value), false);
    return value;
  }

  addAsync<T>(value: T): T {
    if (value === undefined || value === null) {
      this.push(undefined, true);
      return value;
    }
    const method = isObject(value) && methodOf(value, ASYNC_DISPOSE);
    const fallback = !method && isObject(value) && methodOf(value, DISPOSE);
    if (method) this.push(() => method.call(value), true);
    else if (fallback) this.push(async () => void fallback.call(value), true);
    else throw notDisposable("`[Symbol.asyncDispose]` or `[Symbol.dispose]`");
    return value;
  }

  blockFailed(error: unknown): unknown {
    this.#error = [error];
    return error;
  }

  disposalFailed(error: unknown): void {
    const message = "an error was suppressed during disposal";
    this.#error = [this.#error ? SuppressedError(error, this.#error[0], message) : error];
    this.#mustThrow = true;
  }

  /** A cancellation must reach the caller as it is, not inside a `SuppressedError`. */
  noteCancellation(cancellation: unknown): void {
    this.#cancellation ??= cancellation;
  }

  /** Disposes of resources until `result` must be awaited, and returns whether it must. */
  disposeNext(): boolean {
    for (;;) {
      const next: Disposal | undefined = this.#stack[this.#stack.length - 1];
      if (this.#mustAwait && !this.#hasAwaited && !next?.isAsync) {
        this.#mustAwait = false;
        this.result = undefined;
        return true;
      }
      if (!next) break;
      this.#stack.length--;
      this.#mustAwait ||= !next.run;
      try {
        this.result = next.run?.();
        if (next.run && next.isAsync) return (this.#hasAwaited = true);
      } catch (error) {
        this.disposalFailed(error);
      }
    }
    if (this.#mustThrow) throw this.#cancellation ?? this.#error![0];
    return false;
  }
}

export function openResources(): Resources {
  return new Resources();
}

function open(resources: Resources | undefined): Resources {
  if (!resources) throw new ReferenceError("the stack has already been disposed of");
  return resources;
}

class DisposableStack {
  #resources?: Resources = new Resources();

  get disposed(): boolean {
    return !this.#resources;
  }

  use<T>(value: T): T {
    return open(this.#resources).add(value);
  }

  adopt<T>(value: T, onDispose: unknown): T {
    const resources = open(this.#resources), callback = checkFunction(onDispose, "onDispose");
    resources.push(() => callback(value), false);
    return value;
  }

  defer(onDispose: unknown): void {
    const resources = open(this.#resources), callback = checkFunction(onDispose, "onDispose");
    resources.push(() => callback(), false);
  }

  move(): DisposableStack {
    const moved = new DisposableStack();
    moved.#resources = open(this.#resources);
    this.#resources = undefined;
    return moved;
  }

  dispose(): void {
    const resources = this.#resources;
    this.#resources = undefined;
    resources?.disposeNext();
  }
}

class AsyncDisposableStack {
  #resources?: Resources = new Resources();

  get disposed(): boolean {
    return !this.#resources;
  }

  use<T>(value: T): T {
    return open(this.#resources).addAsync(value);
  }

  adopt<T>(value: T, onDisposeAsync: unknown): T {
    const resources = open(this.#resources), callback = checkFunction(onDisposeAsync, "onDisposeAsync");
    resources.push(() => callback(value), true);
    return value;
  }

  defer(onDisposeAsync: unknown): void {
    const resources = open(this.#resources), callback = checkFunction(onDisposeAsync, "onDisposeAsync");
    resources.push(() => callback(), true);
  }

  move(): AsyncDisposableStack {
    const moved = new AsyncDisposableStack();
    moved.#resources = open(this.#resources);
    this.#resources = undefined;
    return moved;
  }

  async disposeAsync(): Promise<void> {
    const resources = this.#resources;
    this.#resources = undefined;
    while (resources?.disposeNext()) {
      try {
        await resources.result;
      } catch (error) {
        resources.disposalFailed(error);
      }
    }
  }
}

defineMethods(DisposableStack.prototype, { [DISPOSE]: DisposableStack.prototype.dispose });
defineMethods(AsyncDisposableStack.prototype, { [ASYNC_DISPOSE]: AsyncDisposableStack.prototype.disposeAsync });
runtime.defineGlobals({ AsyncDisposableStack, DisposableStack });
