#!/usr/bin/env node
// Compares `fetch` in a workflow with that of Node.js: what a server receives, and what a script makes of a response.
//
//   tests/platform/web/wire/run.mjs BINARY

import { deepStrictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { createSecureServer } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { withDevNode } from "../../dev-node.mjs";
import { probe } from "./client.js";
import { probes, response } from "./probes.mjs";

/** The request headers that differ on purpose; see docs/reference/web-apis.md. */
const OWN_HEADERS = ["accept-language", "connection", "idempotency-key", "sec-fetch-mode", "traceparent", "user-agent", "cache-control", "pragma"];
/** More than one HTTP/2 connection to the server may carry. */
const STREAMS = 150;

async function answer(request) {
  const [, kind, number] = request.url.split("/");
  const body = (await buffer(request)).toString("hex");
  const headers = Object.entries(request.headers).filter(([name]) => !OWN_HEADERS.includes(name)).sort();
  const echo = response(200, [], Buffer.from(request.method === "HEAD" ? "" : JSON.stringify([request.method, headers, body])));
  if (kind === "chain" && number > 0) return request.socket.end(response(302, [`location: /chain/${number - 1}`]));
  request.socket.end((kind === "probe" && cases[number][1].response) || echo);
}

/** Starts a TLS server that answers `/together` only when all streams are open. */
function secureServer(directory) {
  const openssl = words => execFileSync("openssl", words.split(" "), { cwd: directory, stdio: "pipe" });
  openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test -keyout key -out cert -days 2 " +
    "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE");
  const [key, cert] = ["key", "cert"].map(name => readFileSync(join(directory, name)));
  const waiting = [];
  return createSecureServer({ key, cert, allowHTTP1: true, settings: { maxConcurrentStreams: 100 } }, (request, reply) => {
    if (request.url !== "/together") return reply.end(request.httpVersion);
    if (waiting.push(reply) === STREAMS) waiting.forEach(one => one.end("all"));
  });
}

const directory = mkdtempSync(join(tmpdir(), "troupe-wire-"));
const servers = [createServer(answer), createServer(answer), secureServer(directory)];
await Promise.all(servers.map(server => once(server.listen(0, "127.0.0.1"), "listening")));
const hosts = servers.map(server => `127.0.0.1:${server.address().port}`);
const cases = Object.entries(probes(`http://${hosts[1]}`));
// With `rerun`, the probe sees each failure, which Troupe would otherwise hide by resending the request.
const files = {
  "client.js": readFileSync(new URL("client.js", import.meta.url)),
  "entry.js": `import { step, workflow } from "troupe";
    import { probe } from "./client.js";
    export const Probe = workflow(async input => step("probe", () => probe(input), { rerun: true }));`,
};
try {
  await withDevNode({ binary: process.argv[2], files, hosts, variables: { SSL_CERT_FILE: join(directory, "cert") } }, async ({ run }) => {
    let differences = 0;
    for (const [number, [name, { init, upload, headers, expected }]] of cases.entries()) {
      const input = { url: `http://${hosts[0]}/probe/${number}`, init, upload, headers };
      const [ours, theirs] = await Promise.all([run("Probe", `${number}`, input), expected ?? probe(input)]);
      if (isDeepStrictEqual(ours, theirs)) continue;
      differences++;
      console.log(`${name}\n  Troupe:   ${JSON.stringify(ours).slice(0, 600)}\n  expected: ${JSON.stringify(theirs).slice(0, 600)}`);
    }
    deepStrictEqual(differences, 0);
    deepStrictEqual((await run("Probe", "version", { url: `https://${hosts[2]}/` })).body, "2.0");
    const together = Array.from({ length: STREAMS }, (_, key) => run("Probe", `s${key}`, { url: `https://${hosts[2]}/together` }));
    deepStrictEqual(new Set((await Promise.all(together)).map(one => one.body)), new Set(["all"]));
    const stricter = cases.filter(([, one]) => one.expected).length;
    console.log(`fetch agrees with Node.js in ${cases.length - stricter} probes, and rejects ${stricter} damaged bodies`);
  });
} finally {
  servers.forEach(server => server.close());
  rmSync(directory, { recursive: true });
}
