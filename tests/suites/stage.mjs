// Copies a checkout into a `node_modules` directory, so that Troupe compiles it by its rules for packages, and connects
// its tests to the adapter. The package's own source is copied unchanged.

import { cpSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

const TEST_CODE = /(^|\/)(tests?|spec|__tests__)\/.*\.[cm]?[jt]s$|(^|[/.])(test|spec)\.[cm]?[jt]s$/;
/** The modules that the adapter replaces in tests. */
const REPLACED = {
  "node:test": "node-test.mjs",
  mocha: "mocha.mjs",
  vitest: "vitest.mjs",
  tape: "tape.cjs",
  tap: "tape.cjs",
  ava: "ava.mjs",
  fs: "fs.cjs",
  sinon: "sinon.cjs",
};

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

function adapt(source, edits = []) {
  const redirected = source.replace(/(\bfrom |\brequire\()["']([\w:]+)["']/g, (whole, keyword, name) =>
    Object.hasOwn(REPLACED, name) ? `${keyword}"suite-adapter/${REPLACED[name]}"` : whole,
  );
  return edits.reduce((text, [pattern, replacement]) => text.replaceAll(pattern, replacement), redirected);
}

/** Copies the scripts and data of a package. Its manifest is replaced, because it names the results of a build. */
function copyPackage(from, to, manifest, edits) {
  const paths = readdirSync(from, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name).slice(from.length + 1))
    .filter(path => !/(^|\/)(node_modules|\.git)\//.test(path));
  for (const path of paths.filter(path => /\.([cm]?[jt]s|json)$/.test(path) && basename(path) !== "package.json")) {
    const source = readFileSync(join(from, path), "utf8");
    write(join(to, path), TEST_CODE.test(path) ? adapt(source, edits) : source);
  }
  write(join(to, "package.json"), JSON.stringify(manifest));
  return paths.sort();
}

/** Prepares a suite in `directory`, whose parent has the checkouts and dependencies. Returns the paths of its tests. */
export function stage(suite, directory) {
  const modules = join(directory, "node_modules");
  const root = join(dirname(directory), suite.name, suite.root ?? "");
  rmSync(directory, { recursive: true, force: true });
  cpSync(new URL("adapter", import.meta.url), join(modules, "suite-adapter"), { recursive: true });
  write(join(modules, "suite-adapter/package.json"), '{ "name": "suite-adapter" }');

  const paths = copyPackage(root, join(modules, suite.name), { name: suite.name, ...suite.manifest }, suite.edits);
  for (const [name, { path, main }] of Object.entries(suite.siblings ?? {})) {
    copyPackage(join(root, path), join(modules, name), { name, main });
  }
  for (const name of suite.readers ?? []) {
    cpSync(join(directory, "../node_modules", name), join(modules, name), { recursive: true });
    const main = join(modules, name, "index.js");
    write(main, adapt(readFileSync(main, "utf8")));
  }
  write(join(directory, "troupe.project.json"), JSON.stringify({ locales: suite.locales ?? [] }));
  const fixtures = paths.filter(path => suite.fixtures?.test(path));
  const contents = fixtures.map(path => [basename(path), readFileSync(join(root, path), "utf8")]);
  write(join(modules, "suite-adapter/fixtures.json"), JSON.stringify(Object.fromEntries(contents)));
  return paths.filter(path => suite.tests.test(path) && !suite.except?.test(path));
}

/** Writes the package `suite`, which loads the given test files and exports `runAll`. */
export function writeProgram(suite, directory, paths) {
  const at = name => join(directory, "node_modules/suite", name);
  const steps = suite.globals ? [`import "suite-adapter/${suite.globals}.mjs";`] : [];
  if (suite.setup) {
    write(at("setup.cjs"), suite.setup);
    steps.push('import "./setup.cjs";');
  }
  for (const path of paths) {
    steps.push(`import { beginFile } from "suite-adapter/runner.mjs"; beginFile("${path}");`);
    steps.push(`import "${suite.name}/${path}";`);
  }
  // Imports run before the body of their module, so each step is a module of its own.
  for (const [index, step] of steps.entries()) write(at(`${index}.mjs`), step);
  const lines = [...steps.map((_, index) => `import "./${index}.mjs";`), 'export { runAll } from "suite-adapter/runner.mjs";'];
  write(at("index.mjs"), lines.join("\n"));
  write(at("package.json"), '{ "name": "suite", "main": "index.mjs" }');
}
