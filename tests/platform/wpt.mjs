#!/usr/bin/env node
// Runs the `.any.js` files of web-platform-tests as workers, and prints the pass rate of each area.
//
//   tests/platform/wpt.mjs BINARY DIRECTORY [WORD…]     the words select files by their paths
//
// DIRECTORY is a checkout of https://github.com/web-platform-tests/wpt. wpt-exclusions.txt lists what does not apply.
// The heap is loaded from its stored bytes between turns.
// With VERBOSE=1, up to 100 failed subtests of each file are printed instead of four.
// Exit code: 0 if every area passes at least 95%, 1 if not, 2 for invalid usage.

import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";

const REQUIRED_RATE = 0.95;
const PRINTED_MAX = process.env.VERBOSE ? 100 : 4;
/** Files share a program, because compiling the harness and the runtime takes longer than most of them. */
const BATCH_FILES_MAX = 20;
/** These files leave the built-ins modified. */
const ISOLATED = /patched-global/;

const [binary, suite, ...words] = process.argv.slice(2);
if (!binary || !suite || !existsSync(join(suite, "resources/testharness.js"))) {
  console.error("usage: tests/platform/wpt.mjs BINARY DIRECTORY [WORD…], with a checkout of web-platform-tests");
  process.exit(2);
}
const read = path => readFileSync(join(suite, path), "utf8");

/** Each has a pattern for paths, and one for the names of subtests unless it excludes whole files. */
const exclusions = readFileSync(new URL("wpt-exclusions.txt", import.meta.url), "utf8")
  .split("\n")
  .filter(line => line && !line.startsWith("#"))
  .map(line => {
    const [path, name] = line.split(" :: ");
    return { path: new RegExp(path), name };
  });

const selected = readdirSync(suite, { recursive: true })
  .filter(path => path.endsWith(".any.js") && (words.length === 0 || words.some(word => path.includes(word))))
  .sort();
const files = selected.filter(path => !exclusions.some(rule => !rule.name && rule.path.test(path)));

function locate(path, reference) {
  return reference.startsWith("/") ? reference.slice(1) : join(dirname(path), reference);
}

/** Returns the source of an object that describes a test to wpt-worker.cjs. */
function describe(path) {
  const text = read(path);
  const references = [...text.matchAll(/^\/\/ META: ?script=(\S+)/gm)];
  const scripts = [...new Set(references.map(match => locate(path, match[1])))];
  const source = [...scripts.filter(script => existsSync(join(suite, script))).map(read), text].join("\n;\n");
  const resources = [...source.matchAll(/["'`]([\w./-]+\.json)["'`]/g)]
    .map(match => locate(path, match[1]))
    .filter(resource => existsSync(join(suite, resource)));
  const settings = {
    path,
    resources: Object.fromEntries(resources.map(resource => [`/${resource}`, read(resource)])),
    excluded: exclusions.filter(rule => rule.name && rule.path.test(path)).map(rule => rule.name),
  };
  return `{ ...${JSON.stringify(settings)}, load() {\n${source}\n} }`;
}

const directory = mkdtempSync(join(tmpdir(), "troupe-wpt-"));
// In a package, undeclared names are globals, as they are in a browser.
const packaged = join(directory, "node_modules/suite");
mkdirSync(packaged, { recursive: true });
cpSync(new URL("wpt-worker.cjs", import.meta.url), join(packaged, "worker.cjs"));
writeFileSync(join(packaged, "package.json"), '{ "name": "suite", "main": "index.cjs" }');
writeFileSync(join(packaged, "harness.cjs"), `module.exports = function () {\n${read("resources/testharness.js")}\n};`);
writeFileSync(
  join(directory, "entry.js"),
  `import { workflow } from "troupe";
  import { runAll } from "suite";
  export const Suite = workflow(async () => JSON.stringify(await runAll()), { budget: 100 });`,
);

/** Returns a result for each file. If the worker fails as a whole, each half of the files runs again. */
async function run(paths) {
  const tests = paths.map(describe).join(",\n");
  writeFileSync(join(packaged, "index.cjs"), `exports.runAll = () => require("./worker.cjs").runAll([${tests}]);`);
  const options = { cwd: directory, timeout: 600_000, maxBuffer: 1 << 26 };
  const running = promisify(execFile)(resolve(binary), ["run", "entry.js", "--reload"], options);
  const { stdout, stderr } = await running.catch(error => error);
  const last = stdout.trimEnd().split("\n").at(-1);
  const outcome = last.startsWith("{") ? JSON.parse(last) : {};
  if (outcome.status === "completed") return JSON.parse(outcome.result);
  if (paths.length === 1) {
    const output = stderr.slice(Math.max(0, stderr.search(/^error/m))) || last;
    const message = (outcome.error ? JSON.stringify(outcome.error) : output).replace(/\s+/g, " ").slice(0, 400);
    return [{ path: paths[0], passed: 0, failed: 1, excluded: 0, failures: [`the worker failed: ${message}`] }];
  }
  const half = paths.length >> 1;
  return [...(await run(paths.slice(0, half))), ...(await run(paths.slice(half)))];
}

function batchesOf(paths) {
  const shared = paths.filter(path => !ISOLATED.test(path));
  const batches = paths.filter(path => ISOLATED.test(path)).map(path => [path]);
  while (shared.length > 0) batches.push(shared.splice(0, BATCH_FILES_MAX));
  return batches;
}

const areas = new Map();
for (const area of new Set(files.map(path => path.split("/")[0]))) {
  const total = { passed: 0, failed: 0, excluded: 0 };
  for (const batch of batchesOf(files.filter(path => path.startsWith(`${area}/`)))) {
    for (const result of await run(batch)) {
      for (const count of Object.keys(total)) total[count] += result[count];
      if (result.failed > 0) console.log(`FAIL ${result.path}: ${result.failed} of ${result.passed + result.failed}`);
      for (const failure of result.failures.slice(0, PRINTED_MAX)) console.log(`     ${failure}`);
    }
  }
  areas.set(area, total);
}
rmSync(directory, { recursive: true });

const rateOf = ({ passed, failed }) => passed / (passed + failed);
for (const [area, total] of areas) {
  const counts = `${total.passed} of ${total.passed + total.failed} subtests, ${total.excluded} excluded`;
  console.log(`${area.padEnd(14)} ${(100 * rateOf(total)).toFixed(1).padStart(5)}%  ${counts}`);
}
console.log(`${files.length} files ran, and ${selected.length - files.length} are excluded`);
process.exit(areas.size > 0 && [...areas.values()].every(total => rateOf(total) >= REQUIRED_RATE) ? 0 : 1);
