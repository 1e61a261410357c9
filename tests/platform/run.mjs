#!/usr/bin/env node
// Runs the samples in this directory in Node.js and as workers, and compares their results.
//
//   tests/platform/run.mjs BINARY [WORD…]     the words select samples by their paths
//
// A sample is a file AREA/NAME.js that exports `work(pause)`. `pause()` ends the worker's turn and reloads its heap.
// A sample whose result Node.js cannot provide also exports `expected`, and one that reads `process.env` exports
// the `variables` of its manifest.

import { deepStrictEqual } from "node:assert";
import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const [binary, ...words] = process.argv.slice(2);
const here = fileURLToPath(new URL(".", import.meta.url));
const samples = readdirSync(here, { recursive: true })
  .filter(path => /^[^/]+\/[^/]+\.js$/.test(path) && (words.length === 0 || words.some(word => path.includes(word))))
  .sort();
if (!binary || samples.length === 0) {
  console.error("usage: tests/platform/run.mjs BINARY [WORD…], with words that match a sample");
  process.exit(2);
}

const directory = mkdtempSync(join(tmpdir(), "troupe-platform-"));
cpSync(here, directory, { recursive: true });
writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
const { PATH, TROUPE_RUNTIME_DIR } = process.env;
const env = { PATH, TZ: "UTC", LANG: "en_US.UTF-8", NO_COLOR: "1", ...(TROUPE_RUNTIME_DIR && { TROUPE_RUNTIME_DIR }) };

/** Runs a program, and parses the last line of its output. */
async function output(program, ...args) {
  const { stdout } = await promisify(execFile)(program, args, { cwd: directory, env, timeout: 300_000, maxBuffer: 1 << 26 });
  return JSON.parse(stdout.trimEnd().split("\n").at(-1));
}

async function compare(path) {
  const reference = `
    const { work, expected, variables } = await import("./${path}");
    const result = expected ?? await work(() => new Promise(resolve => setTimeout(resolve, 1)));
    process.stdout.write("\\n" + JSON.stringify({ result, variables }), () => process.exit(0));`;
  const { result, variables } = await output(process.execPath, "--input-type=module", "-e", reference);
  const worker = `import { sleep, workflow } from "troupe";
    import { work } from "./${path}";
    export const Sample = workflow(async () => JSON.stringify(await work(() => sleep(1))), { budget: 50 });`;
  writeFileSync(join(directory, "entry.js"), worker);
  writeFileSync(join(directory, "troupe.project.json"), JSON.stringify({ variables }));
  const outcome = await output(resolve(binary), "run", "entry.js", "--reload");
  if (outcome.status !== "completed") throw new Error(JSON.stringify(outcome));
  deepStrictEqual(JSON.parse(outcome.result), result);
}

let failed = 0;
for (const path of samples) {
  const error = await compare(path).catch(reason => reason);
  console.log(error ? `FAIL ${path}\n${error.message}\n${error.stdout ?? ""}` : `ok   ${path}`);
  if (error) failed++;
}
rmSync(directory, { recursive: true });
console.log(`${samples.length - failed} of ${samples.length} samples agree with Node.js`);
process.exit(failed === 0 ? 0 : 1);
