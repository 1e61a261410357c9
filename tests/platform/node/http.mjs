#!/usr/bin/env node
// Compares `node:http` in a worker with Node.js, on loopback, and checks what a package sees of `node:fs`.
//
//   tests/platform/node/http.mjs BINARY

import { deepStrictEqual, match } from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { buffer } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

const server = createServer(async (request, response) => {
  const { method, url, headers } = request;
  const body = (await buffer(request)).toString("hex");
  if (url === "/silent") return;
  if (url === "/broken") return request.socket.destroy();
  if (url === "/moved") return response.writeHead(302, { location: "/echo" }).end("moved");
  if (url === "/events") {
    response.writeHead(200, { "content-type": "text/event-stream" }).write("data: 1\n\n");
    return setTimeout(() => response.end("data: 2\n\n"), 100);
  }
  const seen = [method, url, body, headers.authorization, headers["x-note"], headers["content-type"]];
  response.writeHead(201, { "set-cookie": ["a=1", "b=2"] }).end(JSON.stringify(seen));
});
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = server.address();

const directory = mkdtempSync(join(tmpdir(), "troupe-node-http-"));
cpSync(new URL("http/client.js", import.meta.url), join(directory, "client.js"));
mkdirSync(join(directory, "node_modules/@acme/files"), { recursive: true });
const files = {
  "package.json": '{ "type": "module" }',
  "node_modules/@acme/files/package.json": '{ "name": "@acme/files" }',
  "node_modules/@acme/files/index.js": `
    const { existsSync, promises } = require("fs");
    exports.read = async path => existsSync(path) || await promises.readFile(path);`,
  "entry.js": `import { step, workflow } from "troupe";
    import { read } from "@acme/files";
    import { work } from "./client.js";
    export const Sample = workflow(async () => [
      // With rerun, the client sees each failure, which Troupe would otherwise hide by resending the request.
      await step("requests", () => work(${port}), { rerun: true }),
      await read("a").catch(error => error.message),
    ]);`,
};
for (const [path, text] of Object.entries(files)) writeFileSync(join(directory, path), text);

const options = ["--http", "127.0.0.1:0", "--data", "data", "--http-allow", `127.0.0.1:${port}`, "--output", "json"];
const { PATH, TROUPE_RUNTIME_DIR } = process.env;
const env = { PATH, ...(TROUPE_RUNTIME_DIR && { TROUPE_RUNTIME_DIR }) };
const start = (...words) => spawn(resolve(process.argv[2]), words, { cwd: directory, env, timeout: 120_000 });
const node = start("dev", "entry.js", ...options);
const ended = once(node, "exit");
const log = [];
node.stderr.on("data", chunk => log.push(chunk));
try {
  const { value: line = "{}" } = await createInterface(node.stdout)[Symbol.asyncIterator]().next();
  const { event, url } = JSON.parse(line);
  deepStrictEqual(event, "ready", log.join(""));
  env.TROUPE_URL = url;
  await once(start("start", "Sample", "--key", "1"), "exit");
  const outcome = await (await fetch(`${url}/v1/workers/Sample/instances/1/result?wait=45000`)).json();
  deepStrictEqual(outcome.status, "completed", JSON.stringify(outcome));
  const { work } = await import(pathToFileURL(join(directory, "client.js")));
  deepStrictEqual(outcome.result[0], await work(port));
  match(outcome.result[1], /^the package `@acme\/files` uses `promises.readFile` of `node:fs`, .* service$/);
  console.log("node:http agrees with Node.js");
} finally {
  node.kill("SIGKILL");
  await ended;
  server.close().closeAllConnections();
  rmSync(directory, { recursive: true });
}
