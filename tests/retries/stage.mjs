// Runs `troupe test` in a temporary copy of a project.

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const here = dirname(fileURLToPath(import.meta.url));

function installedPackages() {
  const list = process.env.TROUPE_TEST_PACKAGES ?? execFileSync(join(here, "../services/packages.sh"), { encoding: "utf8" });
  return resolve(dirname(list.trim().split("\n").at(-1)), "node_modules");
}

/** @type {<T>(template: URL, set: "plain" | "sdk", use: (project: string) => T | Promise<T>) => Promise<T>} */
export async function inProject(template, set, use) {
  const project = mkdtempSync(join(tmpdir(), "troupe-retries-"));
  try {
    cpSync(template, project, { recursive: true });
    if (set === "sdk") symlinkSync(installedPackages(), join(project, "node_modules"));
    return await use(project);
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}

/** @type {(troupe: string, project: string, source: string, runs: { seed: number }[]) => object[]} Returns the trace that a test prints for each run. */
export function printedBy(troupe, project, source, runs) {
  const file = join(project, "runs.test.js");
  writeFileSync(file, source);
  const command = ["test", file, "--timeout=1200000", "--output=json"];
  const { error, stdout, stderr } = spawnSync(troupe, command, { encoding: "utf8", maxBuffer: 1 << 28 });
  if (error) throw error;
  const test = stdout.startsWith("{") ? JSON.parse(stdout).results?.[0]?.tests[0] : undefined;
  if (!test) throw new Error(`\`troupe test\` did not run the programs:\n${stdout}${stderr}`);
  // The test can also fail over an unhandled rejection, which is no wrong effect, so only a missing trace is an error.
  const traces = (test.output ?? []).filter(line => line.startsWith("{")).map(line => JSON.parse(line));
  const unfinished = runs[traces.length];
  if (unfinished) throw new Error(`seed ${unfinished.seed} did not finish: ${JSON.stringify(test.failure)}`);
  return traces;
}
