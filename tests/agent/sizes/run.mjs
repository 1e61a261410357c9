#!/usr/bin/env node
// Runs long answers, large tool arguments, photos and long conversations with four libraries, on a node with default
// settings. Each result must equal that of Node.js. Prints the CPU time and the bytes written at each size.
//
//   tests/agent/sizes/run.mjs [--only PATTERN] TROUPE_BINARY
//
// PATTERN selects among names such as `ai answer burst full`. Exit code: 0 if all pass, 1 if not, 2 for invalid usage.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const LIBRARIES = ["openai", "anthropic", "ai", "langgraph"];
/** The name, the tokens in each write of the model, and the divisor of the size. */
const VARIANTS = [["burst tenth", 1e9, 10], ["burst full", 1e9, 1], ["paced full", 20, 1]];
const RUN_MS_MAX = 900_000;

const { values: options, positionals } = parseArgs({ options: { only: { type: "string" } }, allowPositionals: true });
if (positionals.length !== 1) {
  console.error("usage: tests/agent/sizes/run.mjs [--only PATTERN] TROUPE_BINARY");
  process.exit(2);
}
const troupe = resolve(positionals[0]), data = mkdtempSync(join(tmpdir(), "troupe-sizes-")), children = [];
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(data, { recursive: true, force: true, maxRetries: 5 });
});

// The directory is kept, so that later runs find the packages.
const work = fileURLToPath(new URL("../../.cache/agent-sizes", import.meta.url));
cpSync(fileURLToPath(new URL(".", import.meta.url)), work, { recursive: true });
execFileSync("npm", ["install", "--ignore-scripts", "--no-audit", "--no-fund", "--silent"], { cwd: work, stdio: "inherit" });
const { converse, scenarios } = await import(join(work, "scenarios.js"));

function start(command, ...args) {
  children.push(spawn(command, args, { cwd: work, stdio: ["ignore", "pipe", "ignore"] }));
  return children.at(-1);
}

async function freeAddress() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return `127.0.0.1:${port}`;
}

async function until(what, condition) {
  for (const deadline = Date.now() + RUN_MS_MAX; Date.now() < deadline; await sleep(250)) {
    const value = await condition();
    if (value) return value;
  }
  assert.fail(`TIMEOUT: waited for ${what}`);
}

const host = `127.0.0.1:${Number(await once(start(process.execPath, "model.js").stdout, "data"))}`, address = await freeAddress();
const node = start(troupe, "node", "--bus", "embedded", "--data", data, "--http", address, "--http-allow", host);
const cli = (...args) => execFileSync(troupe, [...args, "--url", `http://${address}`], { cwd: work, encoding: "utf8", stdio: "pipe" });
const get = async path => (await fetch(`http://${address}${path}`)).json();
await until("the node", () => fetch(`http://${address}/v1/programs`).then(it => it.ok, () => false));

// The reference must reach only the mock, whatever a library tries.
const { fetch: anyFetch } = globalThis;
globalThis.fetch = (url, init) =>
  new URL(url.url ?? url).hostname === "127.0.0.1" ? anyFetch(url, init) : Promise.reject(new TypeError(`${url} is not the mock`));

function usage() {
  const read = file => readFileSync(`/proc/${node.pid}/${file}`, "utf8");
  const [user, system] = read("stat").split(") ")[1].split(" ").slice(11, 13).map(Number);
  return [10 * (user + system), read("io").match(/^wchar: (\d+)/m)[1] / 1000];
}

/** Returns a row of the table, and whether the run was correct. */
async function measure(library, ask, config, key) {
  const started = process.cpuUsage();
  const expected = await converse(ask, { ...config, perWrite: 1e9 }, () => {});
  const { user, system } = process.cpuUsage(started), before = usage();
  cli("start", library, "--key", key, "--input", JSON.stringify(config));
  // Unlike a request for the instance, this does not decode it.
  await until(key, async () => (await get(`/v1/workers/${library}/instances?status=waiting`)).instances.length === 0);
  const instance = await get(`/v1/workers/${library}/instances/${key}`);
  const isCorrect = JSON.stringify(instance.result) === JSON.stringify(expected);
  const costs = [(user + system) / 1000, ...usage().map((after, at) => after - before[at])].map(Math.round);
  return [[...costs, isCorrect ? "equal" : `${instance.status}: ${JSON.stringify(instance.error?.message ?? instance.result)}`], isCorrect];
}

console.log("| Case | Node.js, CPU ms | Troupe, CPU ms | Written, kB | Result |\n| --- | --- | --- | --- | --- |");
let failures = 0, count = 0;
for (const library of LIBRARIES) {
  const cases = Object.entries(scenarios).flatMap(([scenario, { size }]) => VARIANTS.map(([variant, perWrite, divisor]) =>
    [`${library} ${scenario} ${variant}`, { api: `http://${host}`, scenario, size: size / divisor, perWrite }]));
  const chosen = cases.filter(([name]) => name.match(options.only ?? ""));
  if (chosen.length === 0) continue;
  writeFileSync(join(work, `${library}-worker.js`), `import { emit, workflow } from "troupe";
    import { ask } from "./libraries/${library}.js";
    import { converse } from "./scenarios.js";
    export const ${library} = workflow(async input => converse(ask, input, text => emit({ text })));`);
  cli("deploy", `${library}-worker.js`);
  const { ask } = await import(join(work, "libraries", `${library}.js`));
  for (const [name, config] of chosen) {
    const [row, isCorrect] = await measure(library, ask, config, String(++count));
    console.log(`| ${[name, ...row].join(" | ")} |`);
    failures += !isCorrect;
  }
}
assert.ok(count > 0, "no case matches");
assert.equal(cli("dead-letters", "list").match(/\w+\/\d+/g), null, "a finished stream has left a dead letter");
process.exit(failures > 0 ? 1 : 0);
