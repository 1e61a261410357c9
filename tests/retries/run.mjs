#!/usr/bin/env node
// Runs generated payment programs under faults, and checks the invariants of retries. README.md describes the options.

import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { judge } from "./invariants.mjs";
import { describe, generate, withPayments } from "./scenarios.mjs";
import { runScenarios } from "./stage.mjs";

const USAGE = "usage: run.mjs TROUPE [--first-seed=N] [--runs=N] [--sdk-runs=N] [--verdicts=FILE]";
const DEFAULT_RUNS = 250;
/** Each batch compiles the program once, and keeps all of its workers in memory. */
const BATCH_SIZES = { plain: 400, sdk: 40 };

/** @param {string} text */
function wholeNumber(text) {
  if (!/^\d+$/.test(text)) throw new Error(`invalid number \`${text}\`\n${USAGE}`);
  return Number(text);
}

function readOptions() {
  const names = ["first-seed", "runs", "sdk-runs", "verdicts"];
  const options = Object.fromEntries(names.map(name => [name, { type: "string" }]));
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { verdicts } = values;
  if (positionals.length !== 1) throw new Error(USAGE);
  const { TROUPE_TEST_SEED: onlySeed, TROUPE_TEST_FIRST_SEED: firstSeed, TROUPE_TEST_SECONDS: seconds } = process.env;
  const runs = values.runs ?? (onlySeed && "1");
  const isTimed = runs === undefined && seconds !== undefined;
  return {
    troupe: positionals[0],
    verdicts,
    firstSeed: wholeNumber(values["first-seed"] ?? onlySeed ?? firstSeed ?? "1"),
    runs: { sdk: wholeNumber(values["sdk-runs"] ?? "0"), plain: isTimed ? Infinity : wholeNumber(runs ?? String(DEFAULT_RUNS)) },
    deadline: isTimed ? Date.now() + 1000 * wholeNumber(seconds) : Infinity,
  };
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

/** @type {(values: string[]) => string} */
function tally(values) {
  return [...new Set(values)].sort().map(value => `${value}: ${values.filter(it => it === value).length}`).join(", ") || "none";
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

/** @type {(set: "plain" | "sdk", options: ReturnType<typeof readOptions>) => void} */
function runSet(set, options) {
  const results = [];
  do {
    const length = Math.min(BATCH_SIZES[set], options.runs[set] - results.length);
    const scenarios = Array.from({ length }, (_, offset) => generate(options.firstSeed + results.length + offset, set === "sdk"));
    const traces = runScenarios(scenarios, { ...options, set });
    results.push(...scenarios.map((scenario, index) => report({ set, scenario, trace: traces[index], options })));
  } while (results.length < options.runs[set] && Date.now() < options.deadline);
  const having = verdict => results.filter(result => result.verdict === verdict);
  const counts = ["right", "stopped", "wrong"].map(verdict => `${having(verdict).length} ${verdict}`);
  console.log(`${results.length} ${set} runs from seed ${options.firstSeed}: ${counts.join(", ")}`);
  console.log(`  stops by code: ${tally(having("stopped").flatMap(({ reasons }) => reasons))}`);
  console.log(`  wrong runs by invariant: ${tally(having("wrong").flatMap(({ reasons }) => reasons))}`);
  if (having("wrong").length > 0) process.exitCode = 1;
}

/** @type {(set: "plain" | "sdk", options: ReturnType<typeof readOptions>) => void} Runs the scenarios that few seeds generate. */
function runRareScenarios(set, options) {
  const lines = readFileSync(new URL(`rare-${set}.jsonl`, import.meta.url), "utf8").trim().split("\n");
  const scenarios = lines.map(line => withPayments(JSON.parse(line)));
  const traces = runScenarios(scenarios, { ...options, set });
  const results = scenarios.map((scenario, index) => report({ set: "rare", scenario, trace: traces[index], options }));
  console.log(`${results.length} rare scenarios: ${tally(results.map(({ verdict }) => verdict))}`);
  if (results.some(({ verdict }) => verdict === "wrong")) process.exitCode = 1;
}

try {
  const options = readOptions();
  if (options.verdicts) writeFileSync(options.verdicts, "");
  for (const [set, count] of Object.entries(options.runs)) {
    if (count > 0) runSet(set, options);
    if (count > 1) runRareScenarios(set, options);
  }
} catch (error) {
  console.error(error.message);
  process.exitCode = 2;
}
