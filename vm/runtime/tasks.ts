// The functions of the script API that combine other waits: `remote`, `saga`, `attempt`, `race` and `forEach`.

type Options = Record<string, unknown>;

const CONCURRENCY_MAX = 1000;

function fail(code: string, message: string): never {
  throw Object.assign(new TypeError(message), { code });
}

function requireFunction(value: unknown, name: string, example: string): void {
  if (typeof value !== "function") fail("E0206", `\`${name}\` expects a function, as in \`${example}\``);
}

/** Calls a function in a scope, and turns a synchronous error into a rejection. */
function start<T>(scope: Scope, run: () => T | Promise<T>): Promise<T> {
  try {
    return Promise.resolve(runtime.runIn(scope, run));
  } catch (error) {
    return Promise.reject(error);
  }
}

interface Stub {
  target: unknown;
  key: unknown;
  options: Options;
  waits: boolean;
}

const STUB: ProxyHandler<Stub> = {
  get(stub: Stub, type: string | symbol): unknown {
    // Without these exceptions, awaiting or sending a stub would call the worker.
    if (typeof type !== "string" || type === "then" || type === "toJSON") return undefined;
    return (...args: unknown[]): unknown => {
      const to = runtime.api.worker(stub.target, stub.key);
      while (args.length > 0 && args[args.length - 1] === undefined) args.pop();
      return stub.waits ? runtime.api.call(to, { type, args }, stub.options) : runtime.api.send(to, { type, args }, stub.options);
    };
  },
};

runtime.api.remote = function remote(target: unknown, key?: unknown, options?: Options): unknown {
  if (typeof key === "object" && key !== null && options === undefined) return remote(target, undefined, key as Options);
  const { wait, ...rest } = options ?? {};
  return new Proxy({ target, key, options: rest, waits: wait !== false }, STUB);
};

async function runUndos(saga: Scope): Promise<void> {
  for (let undo = runtime.nextUndo(saga); undo !== undefined; undo = runtime.nextUndo(saga)) {
    try {
      await undo();
    } catch (error) {
      runtime.failUndo(saga, error);
    }
  }
}

runtime.saga = async function saga<T>(body: (undo: (step: () => unknown) => void) => T | Promise<T>): Promise<T> {
  requireFunction(body, "saga", "saga(async undo => …)");
  const scope = runtime.beginSaga();
  try {
    return await runtime.runIn(scope, () => body((step: () => unknown): void => runtime.addUndo(scope, step)));
  } catch (error) {
    // Steps that are still running, such as the rest of a `Promise.all`, must not overtake their undos.
    await runtime.runIn(runtime.beginUndos(scope), async (): Promise<void> => {
      await runtime.cancelScope(scope);
      await runUndos(scope);
    });
    throw error;
  } finally {
    runtime.endSaga(scope);
  }
};

runtime.attempt = async function attempt<T>(body: () => T | Promise<T>, options?: Options): Promise<T> {
  requireFunction(body, "attempt", "attempt(async () => …, { retry: { attempts: 5 } })");
  const scope = runtime.beginAttempt(options);
  try {
    for (;;) {
      const current = runtime.runIn(scope, (): Scope => runtime.newScope());
      try {
        return await runtime.runIn(current, body);
      } catch (error) {
        // Work that a failed try left running would take the keys of the next try, and repeat its steps.
        await runtime.cancelScope(current);
        const delay = runtime.retryDelay(scope, error);
        if (delay === undefined) throw error;
        await runtime.api.sleep(delay);
      }
    }
  } finally {
    runtime.endAttempt(scope);
  }
};

runtime.race = async function race<T>(branches: Iterable<() => T | Promise<T>>): Promise<T> {
  const functions = [...branches];
  if (functions.length === 0) fail("E0206", "`race` needs at least one function");
  for (const branch of functions) requireFunction(branch, "race", "race([() => receive(), () => sleep(1000)])");
  const scopes = functions.map((): Scope => runtime.newScope());
  const runs = functions.map((branch, at): Promise<T> => start(scopes[at], branch));
  const first = await Promise.race(runs.map((run, at): Promise<number> => run.then(() => at, () => at)));
  const losers = scopes.filter((_, at): boolean => at !== first).reverse();
  await Promise.all(losers.map((scope): Promise<void> => runtime.cancelScope(scope)));
  return runs[first];
};

runtime.forEach = async function forEach<T, R>(
  items: Iterable<T>,
  body: (item: T, index: number) => R | Promise<R>,
  options?: Options,
): Promise<R[]> {
  requireFunction(body, "forEach", "forEach(items, async item => …)");
  const { concurrency = 1, ...unknown } = options ?? {};
  for (const name in unknown) fail("E0207", `\`forEach\` has no option \`${name}\`; the valid option is \`concurrency\``);
  if (typeof concurrency !== "number" || !Number.isInteger(concurrency) || concurrency < 1 || concurrency > CONCURRENCY_MAX) {
    fail("E0207", `the option \`concurrency\` must be an integer from 1 to ${CONCURRENCY_MAX}`);
  }
  const list = [...items];
  const results: R[] = [];
  const scope = runtime.newScope();
  let next = 0;
  const lane = async (): Promise<void> => {
    try {
      while (next < list.length) {
        const at = next++;
        results[at] = await body(list[at], at);
      }
    } catch (error) {
      next = list.length;
      throw error;
    }
  };
  try {
    await Promise.all(list.slice(0, concurrency).map((): Promise<void> => start(scope, lane)));
  } catch (error) {
    await runtime.cancelScope(scope);
    throw error;
  }
  return results;
};

// Packages recognize the global object by `self.self === self`, or the same with `global`.
runtime.defineGlobals({ self: globalThis, global: globalThis });

runtime.process = { env: { NODE_ENV: "production" } };

runtime.performance = { now: Date.now, timeOrigin: 0 };

runtime.require = function require(name: unknown): never {
  const hint = "`require` needs a string literal that names an installed file; for Node's modules, use a service";
  throw Object.assign(new Error(`Cannot find module '${String(name)}'; ${hint}`), { code: "MODULE_NOT_FOUND" });
};

export {};
