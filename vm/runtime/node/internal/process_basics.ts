// The properties of `process` that are plain values or small functions.
//
// Packages choose their code for Node.js by `versions.node`, `release.name` or the tag `[object process]`, and that
// code needs files and sockets, so none of them claims to be Node.js. `version` only tells them which APIs exist.
//
// @triggers .nextTick .hrtime process.cwd process.platform process.arch process.version process.versions
// @triggers process.argv process.execArgv process.pid process.release process.title process.uptime

import type { Callback } from "./host.ts";

export function nextTick(callback: Callback, ...args: unknown[]): void {
  queueMicrotask(args.length === 0 || typeof callback !== "function" ? callback : () => callback(...args));
}

function hrtime([seconds, nanoseconds]: number[] = [0, 0]): number[] {
  const now = Date.now();
  const rest = (now % 1000) * 1e6 - nanoseconds;
  const whole = Math.floor(now / 1000) - seconds;
  return rest < 0 ? [whole - 1, rest + 1e9] : [whole, rest];
}
hrtime.bigint = (): bigint => BigInt(Date.now()) * 1_000_000n;

export const process = Object.assign(runtime.process as { env: Record<string, string | undefined> }, {
  nextTick,
  hrtime,
  // Like `performance.now`, this counts from the epoch, because a run can outlive any process.
  uptime: (): number => Date.now() / 1000,
  cwd: (): string => "/",
  platform: "linux",
  arch: "x64",
  version: "v22.0.0",
  versions: {},
  release: { name: "troupe" },
  title: "troupe",
  argv: ["troupe"],
  execArgv: [],
  pid: 1,
});
