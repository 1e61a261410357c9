// Runs `troupe dev` in a temporary project, for the tests that need real connections.

import { deepStrictEqual } from "node:assert";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

/** Sends a request until the node admits it. On a slow machine, a burst of starts is answered with 429. */
async function admitted(send) {
  const deadline = Date.now() + 60_000;
  for (;;) {
    const response = await send();
    if (response.status !== 429 || Date.now() > deadline) return response;
    await response.body?.cancel();
    await new Promise(resolve => setTimeout(resolve, 200));
  }
}

/** Deploys `entry.js` of `files`, and calls `test` with functions that run a workflow and a command. */
export async function withDevNode({ binary, files, hosts, variables = {}, packages }, test) {
  const directory = mkdtempSync(join(tmpdir(), "troupe-dev-node-"));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  if (packages) symlinkSync(packages, join(directory, "node_modules"));
  const { PATH, TROUPE_RUNTIME_DIR } = process.env;
  const options = { cwd: directory, env: { PATH, ...(TROUPE_RUNTIME_DIR && { TROUPE_RUNTIME_DIR }), ...variables }, timeout: 900_000 };
  const flags = ["--http", "127.0.0.1:0", "--data", "data", "--output", "json", ...hosts.flatMap(host => ["--http-allow", host])];
  const node = spawn(resolve(binary), ["dev", "entry.js", ...flags], options);
  const [ended, log] = [once(node, "exit"), []];
  node.stderr.on("data", chunk => log.push(chunk));
  try {
    const { value: line = "{}" } = await createInterface(node.stdout)[Symbol.asyncIterator]().next();
    const { event, url } = JSON.parse(line);
    deepStrictEqual(event, "ready", log.join(""));
    options.env.TROUPE_URL = url;
    const run = async (name, key, config) => {
      const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ key, config }) };
      const started = await admitted(() => fetch(`${url}/v1/workers/${name}/instances`, request));
      deepStrictEqual(started.ok, true, `${await started.text()}\n${log.join("")}`);
      const outcome = await (await fetch(`${url}/v1/workers/${name}/instances/${key}/result?wait=60000`)).json();
      deepStrictEqual(outcome.status, "completed", `${name}/${key}: ${JSON.stringify(outcome)}\n${log.join("")}`);
      return outcome.result;
    };
    const command = async (...words) => (await promisify(execFile)(resolve(binary), words, { ...options, maxBuffer: 1 << 28 })).stdout;
    await test({ url, run, command, log: () => log.join("") });
  } finally {
    node.kill("SIGKILL");
    await ended;
    rmSync(directory, { recursive: true });
  }
}
