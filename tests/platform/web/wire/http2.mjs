#!/usr/bin/env node
// Tests `fetch` against the HTTP/2 servers of Node.js and nginx: short bodies, refused streams and dead connections.
//
//   tests/platform/web/wire/http2.mjs BINARY NGINX

import { deepStrictEqual, ok } from "node:assert";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { constants, createSecureServer } from "node:http2";
import { connect, createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { withDevNode } from "../../dev-node.mjs";

/** @typedef {(worker: string, input: object) => Promise<unknown>} Run */

const WORKERS = `import { step, workflow } from "troupe";
  export const Read = workflow(({ url, method, timeout }) => step("read", async () => {
    const response = await fetch(url, { method, signal: timeout && AbortSignal.timeout(timeout) });
    return (await response.text()).length;
  }, { retry: false, otherwise: () => "failed" }));
  export const Write = workflow(urls => Promise.all(urls.map(url => step(url, async () => {
    return (await fetch(url, { method: "POST", body: "text" })).status;
  }, { idempotent: false, retry: { backoff: 10 } }))));`;
const TEXT = Buffer.from("data: 500\n\n".repeat(100));

const [binary, nginxBinary] = process.argv.slice(2);
const directory = mkdtempSync(join(tmpdir(), "troupe-http2-"));
/** @type {string[]} The paths of the writes that have been processed. */
const processed = [];
/** @type {Map<string, number>} */
const arrivals = new Map();
/** @type {import("node:net").Socket[]} */
const balanced = [];
/** @type {import("node:child_process").ChildProcess | undefined} */
let nginx;

/** @param {import("node:http2").ServerHttp2Stream} stream @param {URLSearchParams} query */
function sendBody(stream, query) {
  // The first member of the compressed body is valid by itself.
  const half = query.has("gzip") ? gzipSync(TEXT) : TEXT;
  stream.respond({
    ":status": Number(query.get("status") ?? 200),
    "content-type": query.has("events") ? "text/event-stream" : "text/plain",
    ...(query.has("length") && { "content-length": 2 * half.length }),
    ...(query.has("gzip") && { "content-encoding": "gzip" }),
  }, { waitForTrailers: query.has("trailers") });
  stream.on("wantTrailers", () => stream.sendTrailers({ checksum: "1" }));
  if (stream.writableEnded) return;
  if (query.has("short")) stream.write(half, () => stream.session.ping(() => stream.destroy()));
  else stream.end(Buffer.concat([half, half]));
}

/** @param {import("node:http2").ServerHttp2Stream} stream @param {import("node:http2").IncomingHttpHeaders} headers */
function serve(stream, headers) {
  const { pathname, searchParams } = new URL(headers[":path"], "https://test");
  stream.on("error", () => {}).resume();
  if (pathname === "/body") return sendBody(stream, searchParams);
  const count = (arrivals.get(pathname) ?? 0) + 1;
  arrivals.set(pathname, count);
  if (count <= Number(searchParams.get("refusals"))) return stream.close(constants.NGHTTP2_REFUSED_STREAM);
  if (pathname === "/above" && count === 1) return stream.session.goaway(0, stream.id - 2);
  processed.push(pathname);
  if (pathname === "/crash") return stream.session.destroy(constants.NGHTTP2_INTERNAL_ERROR);
  if (pathname === "/last") stream.session.goaway(0, stream.id);
  stream.respond({ ":status": 200 }, { endStream: true });
}

/** @param {import("node:net").Server} server @returns {Promise<number>} */
async function listen(server) {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return server.address().port;
}

/** @param {number} upstream @returns {Promise<number>} */
async function startNginx(upstream) {
  const placeholder = createTcpServer();
  const port = await listen(placeholder);
  await once(placeholder.close(), "close");
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(name => `${name}_temp_path ${directory}/${name};`);
  writeFileSync(join(directory, "nginx.conf"), `${process.getuid() === 0 ? "user root;" : ""} daemon off; pid ${directory}/pid; events {}
    http { access_log off; ${paths.join(" ")}
      server { listen 127.0.0.1:${port} ssl; http2 on; ssl_certificate cert; ssl_certificate_key key; keepalive_requests 5;
        location / { proxy_pass http://127.0.0.1:${upstream}; proxy_buffering off; proxy_set_header protocol $server_protocol; } } }`);
  nginx = spawn(nginxBinary, ["-p", directory, "-c", join(directory, "nginx.conf"), "-e", join(directory, "log")], { stdio: "inherit" });
  while (!existsSync(join(directory, "pid"))) {
    ok(nginx.exitCode === null, "nginx does not start");
    await sleep(20);
  }
  return port;
}

/** @param {Run} run @param {string} origin */
async function testBodies(run, origin) {
  for (const query of ["", "length", "events", "events&length", "gzip", "gzip&length", "trailers"]) {
    deepStrictEqual([query, await run("Read", { url: `${origin}/body?${query}` })], [query, 2 * TEXT.length]);
    deepStrictEqual([query, await run("Read", { url: `${origin}/body?${query}&short` })], [query, "failed"]);
  }
  for (const [method, query] of [["HEAD", "length&gzip"], ["GET", "status=204"], ["GET", "status=304&length&gzip"]]) {
    deepStrictEqual([query, await run("Read", { url: `${origin}/body?${query}`, method })], [query, 0]);
  }
}

/** @param {Run} run @param {string} origin */
async function testRefusals(run, origin) {
  for (const path of ["/first", "/above", "/last", "/once?refusals=1", "/often?refusals=4"]) {
    deepStrictEqual(await run("Write", [origin + path]), [200]);
  }
  // The GOAWAY of a crash covers the request, so it is no refusal.
  deepStrictEqual(await run("Read", { url: `${origin}/crash`, method: "POST" }), "failed");
  deepStrictEqual(processed.splice(0), ["/first", "/above", "/last", "/once", "/often", "/crash"]);
}

/** @param {Run} run @param {string} origin */
async function testDeadConnection(run, origin) {
  const url = `${origin}/body`;
  deepStrictEqual(await run("Read", { url }), 2 * TEXT.length);
  balanced.forEach(socket => socket.unpipe());
  await run("Read", { url, timeout: 1000 });
  deepStrictEqual(await run("Read", { url, timeout: 15_000 }), 2 * TEXT.length);
}

/** @param {Run} run @param {string} origin */
async function testNginx(run, origin) {
  const paths = Array.from({ length: 40 }, (_, number) => `/${number}`);
  deepStrictEqual(await run("Write", paths.map(path => origin + path)), paths.map(() => 200));
  deepStrictEqual(processed.splice(0).sort(), paths.sort());
  deepStrictEqual(await run("Read", { url: `${origin}/short` }), "failed");
}

try {
  const words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test -keyout key -out cert -days 2 " +
    "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
  execFileSync("openssl", words.split(" "), { cwd: directory, stdio: "pipe" });
  const [key, cert] = ["key", "cert"].map(name => readFileSync(join(directory, name)));
  const direct = await listen(createSecureServer({ key, cert }).on("stream", serve).on("connection", socket => socket.unref()));
  const balancer = await listen(createTcpServer(client => {
    const backend = connect(direct, "127.0.0.1");
    for (const socket of [client, backend]) balanced.push(socket.on("error", () => {}));
    client.pipe(backend).pipe(client);
  }));
  const proxy = await startNginx(await listen(createServer((request, response) => {
    deepStrictEqual(request.headers.protocol, "HTTP/2.0");
    if (request.url === "/short") return response.writeHead(200, { "content-length": 2 * TEXT.length }).write(TEXT, () => response.destroy());
    if (processed.push(request.url) === 3) nginx.kill("SIGHUP");
    response.end();
  })));
  const hosts = [direct, balancer, proxy].map(port => `127.0.0.1:${port}`);
  await withDevNode({ binary, files: { "entry.js": WORKERS }, hosts, variables: { SSL_CERT_FILE: join(directory, "cert") } }, async node => {
    let runs = 0;
    /** @type {Run} */
    const run = (worker, input) => node.run(worker, String(++runs), input);
    await testBodies(run, `https://${hosts[0]}`);
    await testRefusals(run, `https://${hosts[0]}`);
    await testDeadConnection(run, `https://${hosts[1]}`);
    await testNginx(run, `https://${hosts[2]}`);
    console.log(`${runs} runs over HTTP/2 have the expected results`);
  });
} finally {
  balanced.forEach(socket => socket.destroy());
  if (nginx?.kill()) await once(nginx, "exit");
  rmSync(directory, { recursive: true });
}
