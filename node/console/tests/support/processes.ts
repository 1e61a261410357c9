// Finds programs, starts and stops child processes, and waits for conditions.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

export const REPOSITORY = fileURLToPath(new URL("../../../..", import.meta.url));

const running = new Set<ChildProcess>();

// A test worker that is interrupted exits without tearing down its fixtures.
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

/** Returns the path in the environment variable `setting`, or else the location of `name` on PATH. */
export function findProgram(setting: string, name: string): string {
  const directories = (process.env.PATH ?? "").split(path.delimiter);
  const program = process.env[setting] || directories.map((directory) => path.join(directory, name)).find(existsSync);
  if (!program) throw new Error(`cannot find ${name}; install it, or set ${setting} to its path`);
  return program;
}

/** Starts a program, and appends its output to the file `log`. */
export async function startProcess(program: string, args: string[], log: string): Promise<ChildProcess> {
  // The developer's own settings, such as TROUPE_CONFIG, must not reach the nodes under test.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(TROUPE|OTEL)_/.test(name)));
  const output = openSync(log, "a");
  const child = spawn(program, args, { env, stdio: ["ignore", output, output] });
  closeSync(output);
  await once(child, "spawn");
  running.add(child);
  child.once("exit", () => running.delete(child));
  return child;
}

/** Kills a process that `startProcess` started, and waits until it has exited. */
export async function killProcess(child: ChildProcess | undefined): Promise<void> {
  if (!child || !running.has(child)) return;
  child.kill("SIGKILL");
  await once(child, "exit");
}

/** Returns distinct loopback ports that are free at the moment. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/** Calls `probe` until it returns a truthy value without throwing, for at most 90 seconds. */
export async function waitUntil<T>(description: string, probe: () => Promise<T | false | undefined>): Promise<T> {
  const deadline = Date.now() + 90_000;
  let cause: unknown;
  for (let pause = 20; Date.now() < deadline; pause = Math.min(pause * 1.5, 250)) {
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      cause = error;
    }
    await sleep(pause);
  }
  throw new Error(`timed out waiting until ${description}`, { cause });
}
