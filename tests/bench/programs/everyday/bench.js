// Runs app.js on Troupe and on Restate, checks every result, and prints the ratios. Start it through everyday.sh.
import assert from "node:assert";
import fs from "node:fs";
import http from "node:http";
import { addToCart, workflows } from "./app.js";
import { chat } from "./chat.js";
import { lines, order } from "./data.js";
import { retry, start, systems, usage } from "./systems.js";

const { SECS = 4, ROUNDS = 3, SYSTEMS = "Restate Troupe" } = process.env;
const compared = SYSTEMS.split(" ");
const nodes = Array.from({ length: Number(process.argv[2] ?? 1) }, (_, i) => i + 1), chosen = process.argv.slice(3);
const api = "http://127.0.0.1:19090";
const workloads = [
  { name: "cart", worker: "Cart", input: lines[1], clients: 64 },
  { name: "checkout", worker: "Checkout", input: { api, order }, clients: 64 },
  { name: "slow-api", worker: "Checkout", input: { api: `${api}/slow`, order }, clients: 256 },
  { name: "import", worker: "Import", input: { api }, clients: 16 },
  { name: "agent", worker: "Agent", input: { api }, clients: 16 },
  { name: "mail", worker: "Mail", input: { api, order }, clients: 64 },
  { name: "chat", worker: "Chat", input: { api }, clients: 64 },
  { name: "chat-service", worker: "ServiceChat", input: { api }, clients: 64 },
].filter(({ name }) => !chosen.length || chosen.includes(name));
assert(nodes.length > 0 && workloads.length > 0, "expected a number of nodes, and then names of workloads");

let serial = 0;
const cart = [], cartResults = lines.map(() => addToCart(cart, lines[1]));
// Clients start requests for `seconds`. The clock stops when the last one has its result.
async function load({ processes, call }, { worker, input, clients, expected }, seconds) {
  const before = usage(processes), began = performance.now();
  let done = 0;
  // Under callgrind, more clients would exceed the deadline of a request.
  await Promise.all(Array.from({ length: process.env.INSTRUCTIONS ? 8 : clients }, async (_, client) => {
    while (performance.now() - began < seconds * 1000) {
      const result = await call(18101 + client % nodes.length, worker, `k${worker === "Cart" ? serial++ % 100 : serial++}`, input);
      assert.deepStrictEqual(result, expected ?? cartResults[result.count - 1]);
      done++;
    }
  }));
  const after = usage(processes);
  return { rate: done / (performance.now() - began) * 1000, cpu: (after.cpu - before.cpu) / done, disk: (after.disk - before.disk) / done };
}

start(process.execPath, "api.js");
// A collector that discards its spans, so that the cost is that of the node.
let exportedBytes = 0;
http.createServer((request, response) => request.on("data", part => exportedBytes += part.length).on("end", () => response.end())).listen(19091, "127.0.0.1");
for (const work of workloads) work.expected = await retry(() => ({ ...workflows, Chat: chat, ServiceChat: chat })[work.worker]?.(work.input, (_name, f) => f(), () => {}));
const results = [];
for (let round = 0; round < ROUNDS; round++) {
  for (const name of round % 2 ? compared.toReversed() : compared) {
    const data = fs.mkdtempSync("data-"), system = await systems[name](data, nodes);
    for (const i of nodes) await retry(() => system.call(18100 + i, "Cart", "first", lines[1]));
    for (const work of workloads) {
      if (work.name !== "slow-api") await load(system, work, 3);
      results.push({ system: name, work: work.name, ...await load(system, work, SECS) });
      console.error(JSON.stringify(results.at(-1)));
    }
    await Promise.all(system.processes.map(child => new Promise(resolve => child.on("exit", resolve).kill("SIGKILL"))));
    fs.rmSync(data, { recursive: true });
  }
}

function median(system, work, field) {
  const values = results.filter(row => row.system === system && row.work === work).map(row => row[field]).sort((a, b) => a - b);
  return (values[values.length >> 1] + values[values.length - 1 >> 1]) / 2;
}
assert.equal(exportedBytes > 0, compared.includes("Traced"), "only the system Traced exports spans");
const columns = ["/s", process.env.INSTRUCTIONS ? " M instructions" : " CPU ms", " disk kB"].flatMap(unit => compared.map(system => system + unit));
console.log(`| workload | ${columns.join(" | ")} |\n|${" --- |".repeat(columns.length + 1)}`);
for (const { name } of workloads) {
  console.log(`| ${name} | ${["rate", "cpu", "disk"].flatMap(field => compared.map(s => median(s, name, field).toFixed(field === "cpu" ? 2 : 1))).join(" | ")} |`);
}
for (const system of compared.slice(1)) {
  const ratios = workloads.map(({ name }) => `${name} ${(median(system, name, "rate") / median(compared[0], name, "rate")).toFixed(2)}`);
  console.log(`${system} / ${compared[0]}: ${ratios.join(", ")}`);
}
process.exit(0);
