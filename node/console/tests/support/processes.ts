// Finds programs, starts and stops child processes, and waits for conditions.

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

export const REPOSITORY = fileURLToPath(new URL("../../../..", import.meta.url));

/** The developer's own settings, such as TROUPE_CONFIG, must not reach the nodes under test. */
export const NODE_ENVIRONMENT = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(TROUPE_(?!TEST_)|OTEL_)/.test(name)),
);

/** Returns the path in the environment variable `setting`, or else the location of `name` on PATH. */
export function findProgram(setting: string, name: string): string {
  const directories = (process.env.PATH ?? "").split(path.delimiter);
  const program = process.env[setting] || directories.map((directory) => path.join(directory, name)).find(existsSync);
  if (!program) throw new Error(`cannot find ${name}; install it, or set ${setting} to its path`);
  return program;
}

/** A client of `local-cluster` (in `tests/src/bin`), which kills its processes when it is closed or this one exits. */
export class Launcher {
  readonly #child = spawn(findLauncher(), {
    env: NODE_ENVIRONMENT,
    stdio: ["pipe", "pipe", "inherit"],
  });
  readonly #replies = createInterface(this.#child.stdout)[Symbol.asyncIterator]();

  /** Sends a request for the process in `directory`, and returns its URL. */
  async request(directory: string, action: string, fields: object = {}): Promise<string> {
    this.#child.stdin.write(`${JSON.stringify({ directory, action, ...fields })}\n`);
    const reply = await this.#replies.next();
    if (reply.done) throw new Error(`the launcher exited before it had finished "${action}" for ${directory}`);
    return (JSON.parse(reply.value) as { url: string }).url;
  }

  async close(): Promise<void> {
    this.#child.stdin.end();
    await this.#replies.next();
  }
}

function findLauncher(): string {
  const target = path.resolve(REPOSITORY, process.env.CARGO_TARGET_DIR ?? "target");
  const built = ["debug", "release"].map((profile) => path.join(target, profile, "local-cluster"));
  const program = process.env.TROUPE_TEST_LAUNCHER || built.find(existsSync);
  if (!program) throw new Error("run `cargo build -p troupe-tests --bin local-cluster`, or set TROUPE_TEST_LAUNCHER");
  return program;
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
