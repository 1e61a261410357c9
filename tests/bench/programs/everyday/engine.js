// Compares the CPU time of Troupe's engine with that of this process, which everyday.sh starts with `--jitless`.
import assert from "node:assert";
import fs from "node:fs";
import { computations, repeat } from "./computations.js";
import { post, systems, usage } from "./systems.js";

const { SECS = 4 } = process.env;
const { processes } = await systems.Troupe(fs.mkdtempSync("data-"), [1], "engine-on-troupe.js");
const ownCpu = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000;

async function millisecondsPerCall(call, cpu) {
  await call();
  const before = cpu(), end = performance.now() + SECS * 1000;
  let calls = 0;
  for (; performance.now() < end; calls++) await call();
  return (cpu() - before) / calls;
}

console.log("| computation | node --jitless, ms | Troupe, ms | ratio |\n| --- | --- | --- | --- |");
for (const [name, { times }] of Object.entries(computations)) {
  const onTroupe = () => post(18101, `/v1/workers/Engine/instances/${name}/messages?wait=reply`, { type: "repeat", args: [name] });
  assert.deepStrictEqual(await onTroupe(), await repeat(name));
  const theirs = await millisecondsPerCall(() => repeat(name), ownCpu) / times;
  const ours = await millisecondsPerCall(onTroupe, () => usage(processes).cpu) / times;
  console.log(`| ${name} | ${theirs.toFixed(3)} | ${ours.toFixed(3)} | ${(ours / theirs).toFixed(2)} |`);
}
process.exit(0);
