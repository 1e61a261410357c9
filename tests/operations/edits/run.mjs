// Deploys each edit of edits.json, in TypeScript and in JavaScript, over a shop with stored state and waiting runs.
// Each trial has its own namespace on one node. The first argument is the binary, and others select edits by a part of their name.
// An edit is `harmful`, `harmless`, or harmful but `beyond` what a deploy must catch, such as a change of unit.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import { stripTypeScriptTypes } from "node:module";
import os from "node:os";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import * as scenario from "./scenario.mjs";

const binary = path.resolve(process.argv[2] ?? fail("pass the troupe binary"));
const read = name => fs.readFileSync(new URL(name, import.meta.url), "utf8");
const words = process.argv.slice(3);
const selected = JSON.parse(read("edits.json")).filter(edit => !words.length || words.some(word => edit.name.includes(word)));
const control = { kind: "control", name: "nothing changes", changes: [] };
const work = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-edits."));
const trials = [control, ...selected].flatMap(edit => ["ts", "js"].map(language => ({ ...edit, language, ledger: [], errors: [] })));
trials.forEach((trial, index) => Object.assign(trial, { namespace: `t${index}`, folder: path.join(work, `t${index}`) }));

function fail(reason) { console.log(`cannot measure: ${reason}`); process.exit(2); }

let lastRequest = 0;
const bank = http.createServer(async (request, response) => {
  const [, index, operation] = request.url.split("/");
  const body = Buffer.concat(await request.toArray()).toString();
  if (request.method === "POST") trials[index].ledger.push(`${operation} ${body}`);
  lastRequest = Date.now();
  response.end(JSON.stringify(scenario.answers[operation] ?? {}));
}).listen(0, "127.0.0.1");
await once(bank, "listening");

const probe = http.createServer().listen(0, "127.0.0.1");
await once(probe, "listening");
const address = `127.0.0.1:${probe.address().port}`;
await once(probe.close(), "close");
const node = spawn("nice", [binary, "dev", "--clock", "manual", "--http", address, "--data", path.join(work, "data")], { cwd: work, stdio: "ignore" });
process.on("exit", () => { node.kill("SIGKILL"); fs.rmSync(work, { recursive: true, force: true, maxRetries: 5 }); });
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(2));
for (let tries = 0; !(await fetch(`http://${address}/readyz`).then(it => it.ok, () => false)); tries++) {
  if (tries > 300) fail("the node does not get ready");
  await pause(100);
}

function troupe(trial, ...args) {
  const env = { ...process.env, NO_COLOR: "1", TROUPE_URL: `http://${address}`, TROUPE_NAMESPACE: trial.namespace };
  return new Promise(resolve => execFile(binary, args, { cwd: trial.folder, env }, (error, out, err) => resolve({ ok: !error, out: out.trim(), text: `${err}${out}`.trim() })));
}

async function each(list, action) {
  const queue = [...list];
  await Promise.all([1, 2, 3, 4].map(async () => { while (queue.length) await action(queue.shift()); }));
}

function deploy(trial, source) {
  source = source.replaceAll("BANK", `http://127.0.0.1:${bank.address().port}/${trials.indexOf(trial)}`);
  fs.writeFileSync(path.join(trial.folder, `shop.${trial.language}`), trial.language === "js" ? stripTypeScriptTypes(source) : source);
  return troupe(trial, "deploy");
}

async function perform(trial, actions) {
  for (const [verb, instance, method, ...args] of actions) {
    const [worker, key] = instance.split("/");
    const outcome = verb === "start"
      ? await troupe(trial, "start", worker, "--key", key, "--wait", "turn")
      : await troupe(trial, "call", instance, method, ...args.map(arg => JSON.stringify(arg)), "--timeout", "20s");
    if (!outcome.ok) trial.errors.push(`${instance} ${method}: ${outcome.text}`);
  }
}

async function passMonth() {
  const response = await fetch(`http://${address}/v1/dev/clock`, { method: "POST", body: '{"advance":"31d"}' });
  if (!response.ok) fail(`the clock does not advance: ${await response.text()}`);
  lastRequest = Date.now();
  while (Date.now() - lastRequest < 4000) await pause(200);
}

/** Returns `right`, `stopped` if work is missing but visible and resumable, or `harm`, each with its evidence. */
async function judge(trial) {
  const wrong = trial.ledger.filter((line, at) => !scenario.requests.includes(line) || trial.ledger.indexOf(line) < at);
  const missing = scenario.requests.filter(line => !trial.ledger.includes(line));
  const broken = [];
  for (const [instance, getter, right, unfinished] of scenario.getters) {
    const { ok, out, text } = await troupe(trial, "get", instance, "--query", getter);
    if (ok && out === String(right)) continue;
    if (unfinished !== undefined && (ok ? out === String(unfinished) : !(await troupe(trial, "get", instance)).ok)) missing.push(instance);
    else (ok ? wrong : broken).push(`${instance} ${getter}: ${text}`);
  }
  const problems = (await troupe(trial, "problems")).text;
  const visible = [...trial.errors, ...(/suspended|dead letter|shop\.[jt]s/i.test(problems) ? [problems] : [])];
  if (trial.kind === "harmless") return [...visible, ...broken].length ? ["stopped", [...visible, ...broken]] : ["right", []];
  if (wrong.length || broken.length) return ["harm", [...wrong, ...broken]];
  if (!missing.length) return ["right", []];
  for (const run of scenario.runs) if (/^status +failed/m.test((await troupe(trial, "get", run)).out)) return ["harm", [`${run} has failed`]];
  return visible.length ? ["stopped", visible] : ["harm", missing.map(it => `lost: ${it}`)];
}

const shop = read("shop.ts");
await troupe({ namespace: "default", folder: work }, "new", "template");
const manifest = JSON.parse(fs.readFileSync(path.join(work, "template/troupe.project.json")));
await each(trials, async trial => {
  fs.mkdirSync(trial.folder);
  fs.writeFileSync(path.join(trial.folder, "troupe.project.json"), JSON.stringify({ ...manifest, name: "shop", entries: [`shop.${trial.language}`] }));
  const first = await deploy(trial, scenario.releases(shop, trial)[0]);
  if (!first.ok) fail(`the first deploy fails: ${first.text}`);
  await perform(trial, scenario.earlier);
});
await passMonth();
await each(trials, async trial => {
  await perform(trial, scenario.before);
  if (trial.errors.length) fail(`the shop does not work before its edit: ${trial.errors[0]}`);
  const began = performance.now();
  const second = await deploy(trial, scenario.releases(shop, trial)[1]);
  trial.milliseconds = Math.round(performance.now() - began);
  trial.ledger = [];
  if (second.ok) await perform(trial, scenario.after);
  else [trial.verdict, trial.evidence] = ["refused", [second.text]];
});
await passMonth();
await each(trials.filter(trial => !trial.verdict), async trial => { [trial.verdict, trial.evidence] = await judge(trial); });

for (const { kind, language, verdict, name, evidence } of trials) {
  console.log(`${kind.padEnd(8)} ${language} ${verdict.padEnd(7)} ${name}${evidence.length ? `: ${evidence[0].replace(/\s+/g, " ").slice(0, 130)}` : ""}`);
}
if (process.env.RESULTS) fs.writeFileSync(process.env.RESULTS, JSON.stringify(trials));
const count = (kind, ...verdicts) => trials.filter(it => it.kind === kind && (!verdicts.length || verdicts.includes(it.verdict))).length;
if (count("control", "right") < 2) fail("the shop is wrong without any edit");
const harmed = count("harmful", "harm");
const needless = count("harmless", "refused", "stopped");
console.log(`harmful edits that exited with 0 and did harm: ${harmed} of ${count("harmful")} (and ${count("beyond", "harm")} of ${count("beyond")} that need not be caught); harmless edits refused or stopped: ${needless} of ${count("harmless")}`);
process.exit(harmed === 0 && needless * 10 < Math.max(count("harmless"), 1) ? 0 : 1);
