// The command line, the batches and the summary that both generators share.

import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";

const USAGE = "usage: run.mjs TROUPE [--first-seed=N] [--runs=N] [--sdk-runs=N] [--verdicts=FILE]";
const DEFAULT_RUNS = 250;

/** @typedef {ReturnType<typeof readOptions>} Options */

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

/** @type {(values: string[]) => string} */
export function tally(values) {
  return [...new Set(values)].sort().map(value => `${value}: ${values.filter(it => it === value).length}`).join(", ") || "none";
}

/** @type {<T>(count: number, size: number, options: Options, runBatch: (seeds: number[]) => Promise<T[]>) => Promise<T[]>} */
export async function inBatches(count, size, { firstSeed, deadline }, runBatch) {
  const results = [];
  do {
    const length = Math.min(size, count - results.length);
    results.push(...await runBatch(Array.from({ length }, (_, offset) => firstSeed + results.length + offset)));
  } while (results.length < count && Date.now() < deadline);
  return results;
}

/** @param {(set: "plain" | "sdk", options: Options) => Promise<void>} runSet */
export async function main(runSet) {
  try {
    const options = readOptions();
    if (options.verdicts) writeFileSync(options.verdicts, "");
    for (const [set, count] of Object.entries(options.runs)) {
      if (count > 0) await runSet(set, options);
    }
  } catch (error) {
    console.error(error.message);
    process.exitCode = 2;
  }
}
