// Compares the CPU time of Troupe's engine with that of this process, which everyday.sh starts with `--jitless`.
import assert from "node:assert";
import fs from "node:fs";
import { computations, repeat } from "./computations.js";
import { operations } from "./operations.js";
import { post, systems, usage } from "./systems.js";

const [kind, pattern = ""] = process.argv.slice(2), { SECS = kind === "engine" ? 4 : 0.4 } = process.env;
const names = Object.keys(kind === "engine" ? computations : operations).filter(name => name.match(pattern));
/** The time in Node.js for which a call repeats its work, so that the cost of the request does not count. */
const CALL_MS = 15;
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
for (const [at, name] of names.entries()) {
  const theirs = await millisecondsPerCall(() => repeat(name, 10), ownCpu) / 10;
  let times = Math.ceil(CALL_MS / theirs);
  const onTroupe = () => post(18101, `/v1/workers/Engine/instances/${at}/messages?wait=reply`, { type: "repeat", args: [name, times] });
  // A slow operation reaches the limits of a turn earlier.
  while (times > 1 && await onTroupe().then(() => false, () => true)) times >>= 1;
  assert.deepStrictEqual(await onTroupe(), await repeat(name, times));
  const ours = await millisecondsPerCall(onTroupe, () => usage(processes).cpu) / times;
  console.log(`| ${name} | ${theirs.toPrecision(3)} | ${ours.toPrecision(3)} | ${(ours / theirs).toFixed(2)} |`);
}
process.exit(0);
