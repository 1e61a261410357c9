// Live values: reactive functions, their sources, and the user who has called a method.

import { misuse } from "./errors.ts";
import { readKey, readOptions, requireFunction } from "./options.ts";
import { scheduler } from "./tasks.ts";

const api = runtime.api as unknown as Record<string, (...all: unknown[]) => Promise<unknown>>;

export const clock = api.clock;

export function reactive(compute: unknown, ...rest: unknown[]): unknown {
  requireFunction(compute, "reactive", "reactive((get, key) => …)");
  return api.reactive(compute, ...rest);
}

export function queryOf(worker: unknown, key: unknown, name: unknown, ...args: unknown[]): object {
  if (typeof name !== "string") misuse("E0206", '`queryOf` expects a worker, a key and a name, as in `queryOf(Account, "ann", "balance")`');
  const instance = readKey(key, "a key");
  while (args.length > 0 && args[args.length - 1] === undefined) args.pop();
  return {
    source: "query",
    // At the top level, a worker does not have its name yet.
    get of(): Address {
      return runtime.api.worker(worker, instance);
    },
    name,
    args,
  };
}

export async function waitForValue(source: unknown, test: unknown = () => true, options?: object): Promise<unknown> {
  const given = readOptions("waitForValue", options, ["timeout", "otherwise"]);
  const value = await api.waitForValue(source, test, given);
  const { otherwise } = given;
  return typeof otherwise === "function" && value === otherwise ? otherwise() : value;
}

export function currentUser(): unknown {
  const user = scheduler("user");
  return user === undefined ? undefined : JSON.parse(user);
}
