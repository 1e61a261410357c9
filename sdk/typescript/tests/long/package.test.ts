// Installs the package into new projects, in both ways that the manual describes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

const PROGRAM = `
import { service } from "@troupe/sdk";
import { startTroupe } from "@troupe/sdk/testing";
import type * as workers from "./worker.js";

export const Twice = service("Twice", { of: (n: number) => ({ twice: n * 2 }) });
await using env = await startTroupe<typeof workers>({ scripts: ["worker.ts"], services: [Twice] });
const result = await (await env.client.worker("Main").start()).result();
// @ts-expect-error: the reply has no such field
console.log(result.twice, result.twise);
`;
const WORKER = `
import { service, workflow } from "troupe";
const twice = service<typeof import("./main.js").Twice>("Twice");
export const Main = workflow(async () => twice.of(21));
`;

function run(cwd: string, command: string, ...args: string[]): string {
  return execFileSync(command, args, { cwd, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

function copySources(to: string): void {
  for (const name of ["package.json", "tsconfig.json", "README.md", "src"]) {
    cpSync(name, join(to, name), { recursive: true });
  }
}

function project(t: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), "troupe-sdk-"));
  t.after(() => rmSync(root, { recursive: true }));
  return root;
}

function installAndRun(root: string, source: string): string {
  const dependencies = { "@troupe/sdk": `file:${source}`, "@types/node": "^26.6.13", typescript: "^5.9.3" };
  writeFileSync(join(root, "package.json"), JSON.stringify({ type: "module", dependencies }));
  writeFileSync(join(root, "main.ts"), PROGRAM);
  writeFileSync(join(root, "worker.ts"), WORKER);
  cpSync("../../vm/compiler/types/troupe.d.ts", join(root, "troupe.d.ts"));
  run(root, "npm", "install", "--no-audit", "--no-fund");
  const options = "--strict --module NodeNext --target ES2022 --lib ES2024 --types node --outDir out";
  run(root, "node_modules/.bin/tsc", ...options.split(" "), "main.ts", "troupe.d.ts");
  return run(root, process.execPath, "out/main.js");
}

test("the packed archive works", t => {
  const root = project(t);
  run(".", "npm", "pack", "--silent", "--pack-destination", root);
  assert.equal(installAndRun(root, run(root, "ls").trim()), "42 undefined\n");
});

const JEST = `
const { context, service } = require("@troupe/sdk");
const { startTroupe } = require("@troupe/sdk/testing");

test("a worker calls mocks under fake timers, also after a crash", async () => {
  jest.useFakeTimers();
  const of = jest.fn((n, exact = true) => ({ twice: n * 2, exact, attempt: context().attempt }));
  const env = await startTroupe({ scripts: ["worker.ts"], services: [service("Twice", { of })] });
  try {
    await env.crash();
    expect(await (await env.client.worker("Main").start()).result()).toStrictEqual({ twice: 42, exact: true, attempt: 1 });
    expect(of.mock.calls).toStrictEqual([[21]]);
    expect(env.requests("Twice")[0].args).toStrictEqual([21]);
    await expect(env.client.worker("Main").start({ a: new Response() })).rejects.toThrow("Response");
    await env.client.worker("Main").start(structuredClone({ a: [new Date()] }));
  } finally {
    await env.close();
  }
}, 120000);
`;
const TYPED = `
import { context, service } from "@troupe/sdk";
import { startTroupe } from "@troupe/sdk/testing";

export const start = () => startTroupe({ services: [service("S", () => context().key)] });
// @ts-expect-error: there is no such option
export const wrong = () => startTroupe({ servces: [] });
`;

test("the packed archive works in CommonJS, in default Jest, and with every module resolution", t => {
  const root = project(t);
  run(".", "npm", "pack", "--silent", "--pack-destination", root);
  const archive = `./${run(root, "ls").trim()}`;
  for (const [name, text] of Object.entries({ "package.json": "{}", "a.test.js": JEST, "typed.ts": TYPED, "worker.ts": WORKER })) {
    writeFileSync(join(root, name), text);
  }
  run(root, "npm", "install", "--no-audit", "--no-fund", archive, "jest@30", "typescript@5.9.3", "@types/node@26");
  run(root, "node_modules/.bin/jest");
  for (const [module, resolution] of [["CommonJS", "node10"], ["Node16", "node16"], ["ES2022", "bundler"]]) {
    const options = `--noEmit --strict --skipLibCheck --target ES2022 --types node --module ${module} --moduleResolution ${resolution}`;
    run(root, "node_modules/.bin/tsc", ...options.split(" "), "typed.ts");
  }
});

test("a vendored copy of the sources works after one npm install", t => {
  const root = project(t);
  copySources(join(root, "vendor/troupe-sdk"));
  assert.equal(installAndRun(root, "vendor/troupe-sdk"), "42 undefined\n");
});
