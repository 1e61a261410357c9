// Starts Troupe and Restate with their default settings. The ports are fixed, because the network namespace is private.
import { execFileSync, spawn } from "node:child_process";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

// An import would load undici, which needs WebAssembly, and `--jitless` has none.
const http = process.getBuiltinModule("node:http");
const { TROUPE, BASELINE, NATS_SERVER, INSTRUCTIONS } = process.env;
const agent = new http.Agent({ keepAlive: true });

const children = [];
process.on("exit", () => children.forEach(child => child.kill("SIGKILL")));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
export function start(command, ...args) {
  const log = fs.openSync("servers.log", "a");
  children.push(spawn(command, args.map(String), { stdio: ["ignore", log, log] }));
  return children.at(-1);
}
export const post = (port, path, value) => new Promise((resolve, reject) => {
  const options = { host: "127.0.0.1", port, path, agent, method: "POST", headers: { "content-type": "application/json" }, timeout: 90_000 };
  const request = http.request(options, response => {
    let text = "";
    response.on("data", chunk => text += chunk).on("end", () =>
      [200, 201, 202].includes(response.statusCode) ? resolve(JSON.parse(text)) : reject(new Error(`${response.statusCode} ${text}`)));
  });
  request.on("error", reject).on("timeout", () => request.destroy()).end(JSON.stringify(value));
});
export async function retry(f) {
  for (let tries = 0; ; tries++) try { return await f(); } catch (error) { if (tries > 100) throw error; await sleep(300); }
}

export const systems = {
  async Restate(data, nodes) {
    const binary = `node_modules/@restatedev/restate-server-linux-${process.arch}/bin/restate-server`;
    const processes = nodes.map(i => {
      const cluster = nodes.length === 1 ? "" : `node-name = "n${i}"\nforce-node-id = ${i}\nauto-provision = ${i === 1}\ndefault-replication = 2
        metadata-client.addresses = ${JSON.stringify(nodes.map(n => `http://127.0.0.1:${15100 + n}`))}`;
      fs.writeFileSync(`${data}/${i}.toml`, `bind-ip = "127.0.0.1"\nbind-port = ${15100 + i}\nadvertised-host = "127.0.0.1"\nlisten-mode = "tcp"
        disable-telemetry = true\nlog-filter = "warn,restate=warn"\ningress.bind-address = "127.0.0.1:${18100 + i}"
        admin.bind-address = "127.0.0.1:${19100 + i}"\nadmin.disable-web-ui = true\n${cluster}`);
      return start(binary, "-c", `${data}/${i}.toml`, "--no-logo", "--base-dir", `${data}/${i}`);
    });
    processes.push(start(process.execPath, "on-restate.js"));
    await retry(() => post(19101, "/deployments", { uri: "http://127.0.0.1:19080" }));
    await sleep(nodes.length > 1 ? 8000 : 1000);
    return { processes, call: (port, worker, key, input) => post(port, `/${worker}/${key}/${worker === "Cart" ? "add" : "run"}`, input) };
  },
  Baseline: (data, nodes) => systems.Troupe(data, nodes, undefined, BASELINE),
  Traced: (data, nodes) => systems.Troupe(data, nodes, undefined, TROUPE, ["--otlp", "http://127.0.0.1:19091/v1/traces"]),
  async Troupe(data, nodes, script = "on-troupe.js", binary = TROUPE, flags = []) {
    const processes = nodes.length > 1 ? [start(NATS_SERVER, "-a", "127.0.0.1", "-p", 14222)] : [];
    const bus = nodes.length > 1 ? "nats://127.0.0.1:14222" : "embedded";
    const counter = INSTRUCTIONS ? ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=data-callgrind.%p"] : [];
    for (const i of nodes) processes.push(start(...counter, binary, "node", ...flags, "--bus", bus, "--expect", nodes.length, "--data", `${data}/${i}`,
      "--http", `127.0.0.1:${18100 + i}`, "--http-allow", "127.0.0.1:19090"));
    // The baseline resends requests only with these fields of its new projects. Later binaries write neither.
    execFileSync(binary, ["new", `${data}/project`]);
    const { edition, retries } = JSON.parse(fs.readFileSync(`${data}/project/troupe.project.json`, "utf8"));
    fs.rmSync(`${data}/project`, { recursive: true });
    fs.writeFileSync("troupe.project.json", JSON.stringify({ edition, retries }));
    await retry(() => execFileSync(binary, ["deploy", script, "--url", "http://127.0.0.1:18101"], { stdio: "pipe" }));
    if (script === "on-troupe.js") processes.push(start(process.execPath, "model-service.js", "http://127.0.0.1:18101"));
    const call = async (port, worker, key, input) => worker === "Cart"
      ? post(port, `/v1/workers/Cart/instances/${key}/messages?wait=reply`, { type: "add", args: [input] })
      : (await post(port, `/v1/workers/${worker}/instances?if_exists=attach&wait=outcome`, { key, config: input })).outcome.result;
    return { processes, call };
  },
};

// Millions of instructions since the first call.
function instructionsOf({ pid, spawnfile }) {
  if (spawnfile !== "valgrind") return 0;
  for (const command of ["--instr=on", "--dump"]) execFileSync("callgrind_control", [command, String(pid)], { stdio: "pipe" });
  const dumps = fs.readdirSync(".").filter(name => name.startsWith(`data-callgrind.${pid}.`));
  return dumps.reduce((total, name) => total + fs.readFileSync(name, "utf8").match(/^totals: (\d+)/m)[1] / 1e6, 0);
}

// CPU milliseconds and kilobytes written to disk, summed over the processes.
export function usage(processes) {
  const sum = (file, f) => processes.reduce((total, { pid }) => total + f(fs.readFileSync(`/proc/${pid}/${file}`, "utf8")), 0);
  return {
    cpu: INSTRUCTIONS ? processes.reduce((total, child) => total + instructionsOf(child), 0) : sum("stat", text => text.split(") ")[1].split(" ").slice(11, 13).reduce((a, b) => a + 10 * b, 0)),
    disk: sum("io", text => text.match(/^write_bytes: (\d+)/m)[1] / 1000),
  };
}
