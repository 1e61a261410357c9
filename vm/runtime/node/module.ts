// `node:module`. Bundlers put `createRequire` at the top of their output, so only the function that it returns throws.

import { unsupportedModule } from "./internal/unsupported.ts";

const builtinModules = (
  "assert assert/strict async_hooks buffer child_process cluster console constants crypto dgram diagnostics_channel " +
  "dns dns/promises domain events fs fs/promises http http2 https inspector module net os path path/posix path/win32 " +
  "perf_hooks process punycode querystring readline readline/promises repl stream stream/consumers stream/promises " +
  "stream/web string_decoder sys timers timers/promises tls trace_events tty url util util/types v8 vm wasi " +
  "worker_threads zlib"
).split(" ");

function createRequire(): unknown {
  const require = (name: string): unknown => (runtime.require as (name: string) => never)(name);
  return Object.assign(require, { resolve: require, cache: {} });
}

function isBuiltin(name: string): boolean {
  return builtinModules.includes(name.replace(/^node:/, ""));
}

export default unsupportedModule("module", { builtinModules, createRequire, isBuiltin });
