// `node:async_hooks`. The scheduler carries a context across waits; here it maps each storage to its store.

import { refusals, requireFunction, unsupported } from "./internal/errors.ts";
import type { Callback } from "./internal/host.ts";

type Context = Map<object, unknown>;

const currentContext = native("currentContext");
const runInContext = native("runInContext");

const EMPTY: Context = new Map();
const current = (): Context => (currentContext() as Context | undefined) ?? EMPTY;

class AsyncResource {
  #context = current();

  static bind(run: Callback, _type?: string, receiver?: unknown): Callback {
    return new AsyncResource().bind(run, receiver);
  }

  runInAsyncScope(run: Callback, receiver?: unknown, ...args: unknown[]): unknown {
    return runInContext(this.#context, () => run.apply(receiver, args));
  }

  bind(run: Callback, receiver?: unknown): Callback {
    requireFunction("fn", run);
    const context = this.#context;
    function bound(this: unknown, ...args: unknown[]): unknown {
      return runInContext(context, () => run.apply(receiver ?? this, args));
    }
    return Object.defineProperty(bound, "length", { value: run.length });
  }

  /** There are no hooks to notify. */
  emitDestroy(): this {
    return this;
  }
}

class AsyncLocalStorage {
  /** The key of the stores. `disable` replaces it, which makes all of them unreachable. */
  #key = {};
  #defaultValue: unknown;
  name: string;

  constructor(options?: { defaultValue?: unknown; name?: string }) {
    this.#defaultValue = options?.defaultValue;
    this.name = options?.name ?? "";
  }

  static bind(run: Callback): Callback {
    return AsyncResource.bind(run);
  }

  static snapshot(): Callback {
    return AsyncResource.bind((run: Callback, ...args: unknown[]): unknown => run(...args));
  }

  getStore(): unknown {
    const context = current();
    return context.has(this.#key) ? context.get(this.#key) : this.#defaultValue;
  }

  run(store: unknown, run: Callback, ...args: unknown[]): unknown {
    return runInContext(new Map(current()).set(this.#key, store), () => run(...args));
  }

  exit(run: Callback, ...args: unknown[]): unknown {
    return this.run(undefined, run, ...args);
  }

  disable(): void {
    this.#key = {};
  }

  enterWith(): never {
    throw unsupported("`enterWith` of `AsyncLocalStorage`", "use `run`");
  }
}

export default {
  AsyncLocalStorage,
  AsyncResource,
  ...refusals("async_hooks", "createHook executionAsyncId executionAsyncResource triggerAsyncId"),
};
