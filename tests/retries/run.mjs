#!/usr/bin/env node
// Runs generated payment programs under faults, and checks the invariants of retries. README.md describes the options.

import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inBatches, main, tally } from "./command.mjs";
import { judge } from "./invariants.mjs";
import { describe, generate, withPayments } from "./scenarios.mjs";
import { inProject, printedBy } from "./stage.mjs";

/** Each batch compiles the program once, and keeps all of its workers in memory. */
const BATCH_SIZES = { plain: 400, sdk: 40 };

/** @param {string} set The file has one test, because the runner inspects all earlier workers after each. */
const testFile = set => `
import { Payments } from "./${set}.js";
import { simulate } from "./simulation.js";
import scenarios from "./scenarios.json";

test("payments", () => {
  for (const scenario of scenarios) console.log(JSON.stringify(simulate(Payments, scenario)));
});
`;

/** @type {(scenarios: import("./scenarios.mjs").Scenario[], options: { troupe: string, set: "plain" | "sdk" }) => Promise<object[]>} */
function runScenarios(scenarios, { troupe, set }) {
  return inProject(new URL("project", import.meta.url), set, project => {
    writeFileSync(join(project, "scenarios.json"), JSON.stringify(scenarios));
    return printedBy(troupe, project, testFile(set), scenarios);
  });
}

/** @param {import("./invariants.mjs").Trace} trace */
function printTrace({ requests, abandonments, receipts, runs }) {
  for (const { at, key, intent, stamp, nonce, fault, status, id } of requests) {
    const parts = [`${at} ms`, `key ${key.slice(-8)}`, `"${intent}"`, stamp, nonce && `nonce ${nonce}`, fault, status, id];
    console.log(`  ${parts.filter(Boolean).join("  ")}`);
  }
  for (const { at, abandoned, cause } of abandonments) console.log(`  ${at} ms  payments ${abandoned} abandoned after ${cause}`);
  console.log(`  receipts: ${JSON.stringify(receipts)}\n  runs of functions: ${JSON.stringify(runs)}`);
}

/** Judges and prints one run. Returns its verdict, with the violated invariants or the code of the suspension as `reasons`. */
function report({ set, scenario, trace, options }) {
  const { verdict, violations } = judge(trace, scenario);
  const reasons = verdict === "stopped" ? [trace.error.code] : [...new Set(violations.map(({ invariant }) => invariant))];
  const isOnlyRun = options.runs[set] === 1;
  if (verdict === "wrong" || isOnlyRun) {
    console.log(`${set} seed ${scenario.seed} is ${verdict} (${trace.status}): ${describe(scenario)}`);
    for (const { invariant, text } of violations) console.log(`  invariant ${invariant}: ${text}`);
    if (trace.error) console.log(`  ${trace.error.code}: ${trace.error.message}`);
  }
  if (isOnlyRun) printTrace(trace);
  const columns = [set, scenario.seed, verdict, reasons.join() || "-", describe(scenario)];
  if (options.verdicts) appendFileSync(options.verdicts, `${columns.join("\t")}\n`);
  return { verdict, reasons };
}

/** @type {(set: "plain" | "sdk", options: import("./command.mjs").Options) => Promise<void>} */
async function runSet(set, options) {
  const results = await inBatches(options.runs[set], BATCH_SIZES[set], options, async seeds => {
    const scenarios = seeds.map(seed => generate(seed, set === "sdk"));
    const traces = await runScenarios(scenarios, { ...options, set });
    return scenarios.map((scenario, index) => report({ set, scenario, trace: traces[index], options }));
  });
  const having = verdict => results.filter(result => result.verdict === verdict);
  const counts = ["right", "stopped", "wrong"].map(verdict => `${having(verdict).length} ${verdict}`);
  console.log(`${results.length} ${set} runs from seed ${options.firstSeed}: ${counts.join(", ")}`);
  console.log(`  stops by code: ${tally(having("stopped").flatMap(({ reasons }) => reasons))}`);
  console.log(`  wrong runs by invariant: ${tally(having("wrong").flatMap(({ reasons }) => reasons))}`);
  if (having("wrong").length > 0) process.exitCode = 1;
}

/** @type {(set: "plain" | "sdk", options: import("./command.mjs").Options) => Promise<void>} Runs what few seeds generate. */
async function runRareScenarios(set, options) {
  const lines = readFileSync(new URL(`rare-${set}.jsonl`, import.meta.url), "utf8").trim().split("\n");
  const scenarios = lines.map(line => withPayments(JSON.parse(line)));
  const traces = await runScenarios(scenarios, { ...options, set });
  const results = scenarios.map((scenario, index) => report({ set: "rare", scenario, trace: traces[index], options }));
  console.log(`${results.length} rare scenarios: ${tally(results.map(({ verdict }) => verdict))}`);
  if (results.some(({ verdict }) => verdict === "wrong")) process.exitCode = 1;
}

await main(async (set, options) => {
  await runSet(set, options);
  if (options.runs[set] > 1) await runRareScenarios(set, options);
});
