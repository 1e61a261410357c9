#!/usr/bin/env node
// Runs generated programs under faults, and compares each with itself in Node.js. ../README.md describes the options.

import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inBatches, main, tally } from "../command.mjs";
import { inProject, printedBy } from "../stage.mjs";
import { intendedOutcomes } from "./oracle.mjs";
import { generate, moduleOf } from "./programs.mjs";
import { judge } from "./verdicts.mjs";

const BATCH_SIZES = { plain: 50, sdk: 20 };

/** @param {import("./programs.mjs").Program[]} programs */
const testFile = programs => `
import { ${programs.map(({ seed }) => `Main${seed}`).join(", ")} } from "./programs.js";
import { simulate } from "./simulation.js";

test("programs", () => {
${programs.map(({ seed, faults }) => `  console.log(JSON.stringify(simulate(Main${seed}, ${JSON.stringify({ seed, faults })})));`).join("\n")}
});
`;

/** @type {(program: import("./programs.mjs").Program, trace: import("./verdicts.mjs").Trace) => void} */
function printRun({ source }, { requests, stops, unresolved }) {
  console.log(source);
  for (const { at, key, intent, fault, id } of requests) {
    console.log(`  ${[`${at} ms`, `key ${key.slice(-8)}`, intent, fault, id].filter(Boolean).join("  ")}`);
  }
  for (const line of [...stops.map(({ code, message }) => `${code}: ${message}`), ...unresolved]) console.log(`  ${line}`);
}

/** @type {(programs: import("./programs.mjs").Program[], set: "plain" | "sdk", options: import("../command.mjs").Options) => Promise<object[]>} */
function runBatch(programs, set, options) {
  return inProject(new URL("project", import.meta.url), set, async project => {
    writeFileSync(join(project, "programs.js"), moduleOf(programs, { api: "troupe", clients: `./${set}.js` }));
    const traces = printedBy(options.troupe, project, testFile(programs), programs);
    const outcomes = await intendedOutcomes(programs, set, project);
    return programs.map((program, index) => {
      const trace = traces[index];
      const { verdict, violations } = judge(trace, outcomes[index], program.background);
      const kinds = [...new Set(violations.map(({ kind }) => kind))];
      const isOnlyRun = options.runs[set] === 1;
      if (verdict === "wrong" || isOnlyRun) console.log(`${set} seed ${program.seed} is ${verdict} (${trace.status}): ${program.forms.join(" ")}`);
      for (const { kind, text } of violations) console.log(`  ${kind}: ${text}`);
      if (isOnlyRun) printRun(program, trace);
      const columns = [set, program.seed, verdict, kinds.join() || "-", program.forms.join(" ")];
      if (options.verdicts) appendFileSync(options.verdicts, `${columns.join("\t")}\n`);
      return { verdict, kinds };
    });
  });
}

/** @type {(set: "plain" | "sdk", options: import("../command.mjs").Options) => Promise<void>} */
async function runSet(set, options) {
  const results = await inBatches(options.runs[set], BATCH_SIZES[set], options, seeds =>
    runBatch(seeds.map(seed => generate(seed, set)), set, options));
  const counts = ["right", "rescued", "stopped", "wrong"].map(verdict => `${results.filter(it => it.verdict === verdict).length} ${verdict}`);
  console.log(`${results.length} ${set} programs from seed ${options.firstSeed}: ${counts.join(", ")}`);
  console.log(`  wrong runs by kind: ${tally(results.flatMap(({ kinds }) => kinds))}`);
  if (results.some(({ verdict }) => verdict === "wrong")) process.exitCode = 1;
}

await main(runSet);
