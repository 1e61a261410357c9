// Runs scenarios with `troupe test`, in a temporary copy of the project.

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

/** @param {string} set The file has one test, because the runner inspects all earlier workers after each. */
const testFile = set => `
import { Payments } from "./${set}.js";
import { simulate } from "./simulation.js";
import scenarios from "./scenarios.json";

test("payments", () => {
  for (const scenario of scenarios) console.log(JSON.stringify(simulate(Payments, scenario)));
});
`;

/**
 * @param {import("./scenarios.mjs").Scenario[]} scenarios
 * @param {{ troupe: string, set: "plain" | "sdk" }} options
 */
export function runScenarios(scenarios, { troupe, set }) {
  const directory = mkdtempSync(join(tmpdir(), "troupe-retries-"));
  try {
    cpSync(join(here, "project"), directory, { recursive: true });
    if (set === "sdk") symlinkSync(installedPackages(), join(directory, "node_modules"));
    writeFileSync(join(directory, "scenarios.json"), JSON.stringify(scenarios));
    const file = join(directory, "payments.test.js");
    writeFileSync(file, testFile(set));
    const command = ["test", file, "--timeout=1200000", "--output=json"];
    const { error, stdout, stderr } = spawnSync(troupe, command, { encoding: "utf8", maxBuffer: 1 << 28 });
    if (error) throw error;
    const test = stdout.startsWith("{") ? JSON.parse(stdout).results?.[0]?.tests[0] : undefined;
    if (!test) throw new Error(`\`troupe test\` did not run the scenarios:\n${stdout}${stderr}`);
    // The test can also fail over an unhandled rejection, which is no wrong effect, so only a missing trace is an error.
    const traces = (test.output ?? []).filter(line => line.startsWith("{")).map(line => JSON.parse(line));
    const unfinished = scenarios[traces.length];
    if (unfinished) throw new Error(`${set} seed ${unfinished.seed} did not finish: ${JSON.stringify(test.failure)}`);
    return traces;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
