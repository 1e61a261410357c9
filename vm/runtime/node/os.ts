// `node:os`. Every node must compute the same results, so the values describe no actual machine.

import { refusals } from "./internal/errors.ts";

export default {
  EOL: "\n",
  devNull: "/dev/null",
  constants: { signals: {}, errno: {}, priority: {} },
  platform: (): string => "linux",
  type: (): string => "Linux",
  arch: (): string => "x64",
  machine: (): string => "x86_64",
  release: (): string => "0.0.0",
  version: (): string => "Troupe",
  endianness: (): string => "LE",
  hostname: (): string => "localhost",
  homedir: (): string => "/",
  tmpdir: (): string => "/tmp",
  availableParallelism: (): number => 1,
  // Node.js also returns empty collections if it has no information.
  cpus: (): never[] => [],
  networkInterfaces: (): object => ({}),
  ...refusals("os", "totalmem freemem loadavg uptime userInfo getPriority setPriority"),
};
