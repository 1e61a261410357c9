// Runs `troupe dev` as a child process with temporary data.

import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { clearTimeout, setTimeout } from "../clock.js";
import { TroupeError, messageOf } from "../errors.js";

const START_MS = 60_000;
const LOG_LENGTH = 1024 * 1024;

// Reads the node's current process id until its input closes, which also happens if the test process is killed and
// runs no exit handler. It then kills the node and removes the data.
const GUARD = `while read -r line; do pid=$line; done
if [ -n "$pid" ]; then kill -9 "$pid"; sleep 1; fi
rm -rf "$1"`;

export class DevNode {
  url = "";
  /** The end of the node's standard error. */
  log = "";
  readonly #binary: string;
  readonly #args: readonly string[];
  readonly #data = mkdtempSync(join(tmpdir(), "troupe-test-"));
  readonly #guard = spawn("/bin/sh", ["-c", GUARD, "sh", this.#data], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  #process: { child: ChildProcess; exited: Promise<void> } | undefined;

  constructor(binary: string, args: readonly string[]) {
    this.#binary = binary;
    this.#args = args;
    // The guard is only a fallback, so its failure does not fail the test.
    this.#guard.on("error", () => {}).unref();
    this.#guard.stdin.on("error", () => {});
  }

  /** Starts the node, on its previous port if it had one, and waits until the scripts are deployed. */
  async start(): Promise<void> {
    const address = this.url ? new URL(this.url).host : "127.0.0.1:0";
    const args = ["dev", "--http", address, "--data", this.#data, "--output", "json", ...this.#args];
    // Settings for the developer's own cluster must not apply to this node.
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^TROUPE_(?!LOG$)/.test(name)));
    const child = spawn(this.#binary, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    this.#guard.stdin.write(`${child.pid ?? ""}\n`);
    child.on("exit", () => this.#guard.stdin.write("\n"));
    child.stderr.setEncoding("utf8").on("data", text => (this.log = (this.log + text).slice(-LOG_LENGTH)));
    const exited = new Promise<void>(resolve => child.on("close", () => resolve()));
    this.#process = { child, exited };

    let timer: NodeJS.Timeout | undefined;
    const outcome = await new Promise<{ url: string } | { code: string; problem: string }>(resolve => {
      const fail = (code: string, problem: string) => resolve({ code, problem });
      timer = setTimeout(fail, START_MS, "E-not-ready", `the node was not ready after ${START_MS} ms`);
      child.on("error", error => fail("E-setting", `cannot run Troupe (${messageOf(error)}); set TROUPE_BINARY`));
      void exited.then(() => fail("E-not-ready", "the node exited during its start"));
      createInterface(child.stdout).on("line", line => {
        const { event, url = "" } = parseEvent(line);
        if (event === "ready") resolve({ url });
        if (event === "failed") fail("E-script", "the scripts were not deployed");
      });
    });
    clearTimeout(timer);
    if ("url" in outcome) {
      this.url = outcome.url;
      return;
    }
    // The log is complete only after the process has ended.
    await this.kill();
    throw new TroupeError(outcome.code, `${outcome.problem}\n${this.log.slice(-8000)}`.trim());
  }

  async kill(): Promise<void> {
    if (this.#process?.child.pid === undefined) return;
    this.#process.child.kill("SIGKILL");
    await this.#process.exited;
  }

  async remove(): Promise<void> {
    await this.kill();
    rmSync(this.#data, { recursive: true, force: true });
    this.#guard.stdin.end();
  }
}

function parseEvent(line: string): { event?: string; url?: string } {
  try {
    return JSON.parse(line) ?? {};
  } catch {
    return {};
  }
}
