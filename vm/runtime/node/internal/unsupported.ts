// The modules of Node.js that need files, sockets, processes or threads.
//
// Packages often import them for a feature that the program does not use. They therefore load, and any path of
// properties can be read, extended or wrapped. Only a call throws.

import { unsupported } from "./errors.ts";

/** The answers that hold in a worker, which has no files and one thread. */
const FACTS: Record<string, object> = {
  fs: { existsSync: (): boolean => false },
  cluster: { isPrimary: true, isMaster: true, isWorker: false },
  worker_threads: { isMainThread: true, parentPort: null, workerData: null, threadId: 0 },
};

/** The properties by which other code recognizes promises, modules and serializable values. */
const PROBES = ["then", "toJSON", "__esModule"];

function withMembers<Target extends object>(target: Target, module: string, prefix: string): ProxyHandler<Target> {
  return {
    get(_: Target, key: string | symbol, receiver: unknown): unknown {
      const isMember = typeof key === "string" && !(key in target) && !PROBES.includes(key);
      return isMember ? member(module, prefix + key) : Reflect.get(target, key, receiver);
    },
  };
}

function member(module: string, path: string): unknown {
  function refuse(): never {
    throw unsupported(`\`${path}\` of \`node:${module}\``);
  }
  return new Proxy(refuse, withMembers(refuse, module, `${path}.`));
}

/** Returns a module of which only the members in `supported` work. */
export function unsupportedModule(name: string, supported: object = FACTS[name] ?? {}): object {
  // Interoperability helpers either keep a module that has `__esModule`, or copy it and retain its prototype.
  const shared = { __esModule: true, default: {} };
  const inherited = new Proxy(shared, withMembers(shared, name, ""));
  shared.default = Object.create(inherited, Object.getOwnPropertyDescriptors(supported));
  return shared.default;
}
