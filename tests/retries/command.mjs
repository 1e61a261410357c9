// The options and the summary that both generators share.

import { parseArgs } from "node:util";

const USAGE = "usage: run.mjs TROUPE [--first-seed=N] [--runs=N] [--sdk-runs=N] [--verdicts=FILE]";
const DEFAULT_RUNS = 250;

/** @param {string} text */
function wholeNumber(text) {
  if (!/^\d+$/.test(text)) throw new Error(`invalid number \`${text}\`\n${USAGE}`);
  return Number(text);
}

export function readOptions() {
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
