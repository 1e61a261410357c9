// Runs the staged tests in Node.js or in a worker.

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { writeProgram } from "./stage.mjs";

const { PATH, TROUPE_RUNTIME_DIR } = process.env;
const env = { PATH, TZ: "UTC", LANG: "en_US.UTF-8", NO_COLOR: "1", ...(TROUPE_RUNTIME_DIR && { TROUPE_RUNTIME_DIR }) };

function execute(directory, program, ...args) {
  const options = { cwd: directory, env, encoding: "utf8", timeout: 900_000, maxBuffer: 1 << 28 };
  const { stdout, stderr, error } = spawnSync(program, args, options);
  const last = stdout?.trimEnd().split("\n").at(-1) ?? "";
  return { outcome: last.startsWith("{") ? JSON.parse(last) : {}, diagnostics: error?.message ?? stderr };
}

const REFERENCE = `
  import { runAll } from "suite";
  const { setTimeout } = globalThis;
  process.on("unhandledRejection", () => {});
  runAll(() => new Promise(resolve => setTimeout(resolve, 1))).then(results =>
    process.stdout.write("\\n" + JSON.stringify({ results }), () => process.exit(0)));`;

/** Node.js gets a bundle, because it loads neither TypeScript nor imports without extensions. */
function bundle(suite, directory) {
  const { buildSync } = createRequire(`${directory}/`)("esbuild");
  const prelude = 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);';
  const { outputFiles } = buildSync({
    stdin: { contents: REFERENCE, resolveDir: directory },
    // All code in an ES module is in strict mode, which would change the meaning of old CommonJS.
    ...(suite.sloppy ? { format: "cjs" } : { format: "esm", banner: { js: prelude } }),
    define: { __dirname: '"/"', "process.env.NODE_ENV": '"production"' },
    platform: "node",
    bundle: true,
    keepNames: true,
    ignoreAnnotations: true,
    write: false,
    logLevel: "error",
  });
  return outputFiles[0].text;
}

/** The results are cached next to `directory`, by the hash of the code that produced them. */
export function runInNode(suite, directory, paths) {
  writeProgram(suite, directory, paths);
  const code = bundle(suite, directory);
  const hash = createHash("sha256").update(process.version).update(code).digest("hex");
  const cached = join(directory, "../.results", `${suite.name}-${hash}.json`);
  if (existsSync(cached)) return JSON.parse(readFileSync(cached, "utf8"));
  const file = suite.sloppy ? "reference.cjs" : "reference.mjs";
  writeFileSync(join(directory, file), code);
  const { outcome, diagnostics } = execute(directory, process.execPath, file);
  if (!outcome.results) throw new Error(`the suite of ${suite.name} fails in Node.js:\n${diagnostics.slice(-2000)}`);
  mkdirSync(join(cached, ".."), { recursive: true });
  writeFileSync(cached, JSON.stringify(outcome.results));
  return outcome.results;
}

/** The titles are left out to keep the result within the size of a message. */
const WORKER = `import { sleep, workflow } from "troupe";
  import { runAll } from "suite";
  export const Suite = workflow(async () => {
    const results = await runAll(() => sleep(1));
    return JSON.stringify(results.map(({ id, error, observed }) => ({ id, error, observed })));
  }, { budget: 100 });`;

/** Files share a program to save compilations. If the worker fails as a whole, each half of the files runs again. */
export function runInWorker(binary, suite, directory, paths) {
  writeProgram(suite, directory, paths);
  writeFileSync(join(directory, "entry.js"), WORKER);
  // Tests assume that the present is later than the dates in them.
  const { outcome, diagnostics } = execute(directory, binary, "run", "entry.js", "--reload", "--now", new Date().toISOString());
  if (outcome.status === "completed") return JSON.parse(outcome.result);
  if (paths.length === 1) {
    const output = outcome.error ? JSON.stringify(outcome.error) : diagnostics.slice(Math.max(0, diagnostics.search(/^error/m)));
    return [{ id: paths[0], error: `the worker failed: ${(output || JSON.stringify(outcome)).replace(/\s+/g, " ").slice(0, 500)}` }];
  }
  const half = paths.length >> 1;
  return [paths.slice(0, half), paths.slice(half)].flatMap(part => runInWorker(binary, suite, directory, part));
}
