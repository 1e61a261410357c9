// Fixtures for tests that need a `troupe dev` node of their own, such as for its test clock.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { test as base, expect } from "@playwright/test";
import { Api } from "./api.ts";
import { collectErrors, serveBuild } from "./browser.ts";
import { BINARY } from "./cluster.ts";
import { NODE_ENVIRONMENT } from "./processes.ts";

type Fixtures = {
  /** The source of the workers. Set it and `clock` with `test.use`. */
  script: string;
  clock: "real" | "manual" | "skipping";
  dev: Api;
};

export const test = base.extend<Fixtures>({
  script: ["", { option: true }],
  clock: ["manual", { option: true }],
  dev: async ({ script, clock }, provide) => {
    const cwd = mkdtempSync(path.join(tmpdir(), "troupe-console-"));
    writeFileSync(path.join(cwd, "workers.js"), script);
    const args = ["dev", "workers.js", "--clock", clock, "--http", "127.0.0.1:0", "--output", "json"];
    const node = spawn(BINARY, args, { cwd, env: NODE_ENVIRONMENT });
    const closed = once(node, "close");
    let log = "";
    node.stderr.on("data", (text) => (log += text));
    try {
      const line = await createInterface(node.stdout)[Symbol.asyncIterator]().next();
      const { event, url } = JSON.parse(line.value ?? "{}") as { event: string; url: string };
      if (event !== "ready") throw new Error(`troupe dev did not start:\n${log}`);
      await provide(new Api(url, "", "default"));
    } finally {
      node.kill("SIGKILL");
      await closed;
      rmSync(cwd, { recursive: true, force: true });
    }
  },
  baseURL: ({ dev }, provide) => provide(`${dev.url}/console/ns/default/`),
  page: async ({ context }, provide) => {
    const errors = await collectErrors(context);
    const page = await context.newPage();
    if (process.env.CONSOLE_DIST) await serveBuild(page, process.env.CONSOLE_DIST);
    await provide(page);
    expect(errors, "uncaught errors and CSP violations").toEqual([]);
  },
});
