#!/usr/bin/env node
// Builds small TypeScript projects, and compares `troupe run` with the output of `tsc` run by Node.js.
//
//   tests/platform/projects.mjs BINARY [WORD…]     the words select projects by their names
//
// The `main.ts` of a project exports `work(pause)`, as a sample of `run.mjs` does. A project that Node.js cannot run
// states its `expected` result, or the patterns that Troupe's `diagnostics` must match.

import { deepStrictEqual, match, ok } from "node:assert";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { classes } from "./projects/classes.mjs";
import { environment } from "./projects/environment.mjs";
import { modules } from "./projects/modules.mjs";
import { syntax } from "./projects/syntax.mjs";

const [binary, ...words] = process.argv.slice(2);
const projects = Object.entries({ ...modules, ...classes, ...syntax, ...environment })
  .filter(([name]) => words.length === 0 || words.some(word => name.includes(word)));
if (!binary || projects.length === 0) {
  console.error("usage: tests/platform/projects.mjs BINARY [WORD…], with words that match a project");
  process.exit(2);
}

// One process compiles all projects, because starting `tsc` takes longer than any of them.
const tsc = realpathSync(fileURLToPath(new URL("../.cache/bin/tsc", import.meta.url)));
const ts = createRequire(tsc)("../lib/typescript.js");
const { PATH, TROUPE_RUNTIME_DIR } = process.env;
const env = { PATH, NO_COLOR: "1", ...(TROUPE_RUNTIME_DIR && { TROUPE_RUNTIME_DIR }) };
const ENTRY = `import { sleep, workflow } from "troupe";
  import { work } from "./main.js";
  export const Sample = workflow(async () => JSON.stringify(await work(() => sleep(1))));`;
const REFERENCE = `const { work } = await import("./out/main.js");
  console.log(JSON.stringify(await work(() => new Promise(resolve => setTimeout(resolve, 1)))));`;

const run = (cwd, program, ...args) => spawnSync(program, args, { cwd, env, encoding: "utf8", timeout: 60_000 });
const lastLine = ({ stdout }) => JSON.parse(stdout.trimEnd().split("\n").at(-1));

const libraries = new Map();

function reference(directory) {
  const output = { outDir: join(directory, "out"), module: ts.ModuleKind.ES2022, types: [], lib: ["lib.es5.d.ts"] };
  const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic: ({ messageText }) => ok(false, messageText) };
  const { options } = ts.getParsedCommandLineOfConfigFile(join(directory, "tsconfig.json"), output, host);
  const compiler = ts.createCompilerHost(options);
  const read = compiler.getSourceFile;
  compiler.getSourceFile = (path, ...rest) => libraries.get(path) ?? libraries.set(path, read(path, ...rest)).get(path);
  ts.createProgram([join(directory, "main.ts")], options, compiler).emit();
  const outcome = run(directory, process.execPath, "--input-type=module", "-e", REFERENCE);
  ok(outcome.status === 0, `Node.js: ${outcome.stderr}`);
  return lastLine(outcome);
}

function check(directory, { files, options, command = "run", args = [], expected, diagnostics, fails }) {
  const defaults = {
    "package.json": '{ "type": "module" }',
    "tsconfig.json": JSON.stringify({ compilerOptions: { target: "ES2022", strict: true, ...options } }),
    "entry.ts": ENTRY,
  };
  for (const [path, text] of Object.entries({ ...defaults, ...files })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  const outcome = run(directory, resolve(binary), command, "entry.ts", ...args);
  const text = outcome.stdout + outcome.stderr;
  ok(fails ? outcome.status > 0 : outcome.status === 0, `exit code ${outcome.status}\n${text}`);
  if (diagnostics) return diagnostics.forEach(pattern => match(text, pattern));
  deepStrictEqual(JSON.parse(lastLine(outcome).result), expected ?? reference(directory));
}

const root = mkdtempSync(join(tmpdir(), "troupe-projects-"));
let failed = 0;
for (const [index, [name, project]] of projects.entries()) {
  try {
    check(join(root, String(index)), project);
    console.log(`ok   ${name}`);
  } catch (error) {
    console.log(`FAIL ${name}\n${error.message}`);
    failed++;
  }
}
rmSync(root, { recursive: true });
console.log(`${projects.length - failed} of ${projects.length} projects behave as expected`);
process.exit(failed === 0 ? 0 : 1);
