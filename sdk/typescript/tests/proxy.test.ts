// Reverse proxies that cut waits and streams or mix up responses, and forward proxies.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import https from "node:https";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, service, startHost } from "@troupe/sdk";
import { MockNode, collect, hangUp, json, listen, mockHttp, problem, type Responder } from "./support.js";

const accepted = json(202, { message: "m", trace: "t", instance: "A/1", run: "r" });
const replied = json(200, { id: "m", status: "applied", reply: 7 });
const page = (status: number): Responder => response => response.writeHead(status).end("<html>");
const late = (responder: Responder, ms = 150): Responder => (...args) => void setTimeout(responder, ms, ...args);
const worker = (url: string, retryForMs = 0) => connect({ url, retryForMs }).worker("A", 1);

test("a response to another request is never used", async t => {
  const own: Responder = (response, request) => json(200, "own", { "troupe-request-id": request.headers["troupe-request-id"] })(response, request);
  const foreign = json(200, "foreign", { "troupe-request-id": "another" });
  const { url, requests } = await mockHttp(t, foreign, own, foreign);
  assert.equal(await worker(url, 30_000).describe(), "own");
  assert.notEqual(requests[0]?.socket, requests[1]?.socket);
  await assert.rejects(worker(url).call({}), { name: "OutcomeUnknown", message: /belongs to another request/ });
});

test("a call that is cut off continues by its id, with shorter waits", async t => {
  const cuts = [...[408, 502, 503, 504, 524].map(status => late(page(status))), late(hangUp), late(page(200), 600)];
  await Promise.all(cuts.map(async cut => {
    const { url, requests } = await mockHttp(t, cut, accepted, cut, json(200, { id: "m", status: "accepted" }), replied);
    assert.equal(await worker(url).call({}), 7);
    assert.deepEqual(requests.map(request => request.url?.split("messages")[1]), ["?wait=reply", "?wait=commit", "/m?wait=reply", "/m", "/m?wait=reply"]);
    const [first, second, third] = requests.map(request => request.headers);
    assert.deepEqual([second?.["idempotency-key"], second?.["troupe-expect-reply"]], [first?.["idempotency-key"], "true"]);
    assert.ok(Number(String(third?.prefer).replace("wait=", "")) < 60);
  }));
});

test("a result asks for a shorter wait, and a dead cluster behind a proxy still fails", async t => {
  const { url, requests } = await mockHttp(t, accepted, late(page(504)), json(202, {}), json(200, { status: "completed", result: 7 }));
  assert.equal(await (await worker(url).start()).result(), 7);
  assert.ok(Number(/wait=(\d+)/.exec(requests[3]?.url ?? "")?.[1]) < 20_000);
  const dead = await mockHttp(t, accepted, late(page(504)));
  await assert.rejects((await worker(dead.url, 300).start()).result(), { name: "TroupeError", code: "E-unavailable" });
  await assert.rejects(worker((await mockHttp(t, page(408))).url).send({}), { name: "OutcomeUnknown" });
});

const END = 'event: end\ndata: {"status":"completed"}\n\n';
const event = (n: number) => `id: 0-${n}\ndata: ${JSON.stringify({ id: `0-${n}`, at_ms: 1, message: n })}\n\n`;
const stream = (text: string, headers = {}): Responder => response => {
  response.writeHead(200, { "content-type": "text/event-stream", ...headers }).end(text);
};

async function output(t: TestContext, skipMissing: boolean, ...responders: Responder[]) {
  const run = await worker((await mockHttp(t, accepted, ...responders)).url).start();
  return run.output({ skipMissing });
}
const values = async (...args: Parameters<typeof output>) => (await collect(await output(...args))).map(one => one.value);

test("a stream survives damaged, repeated and lost events, and a proxy that holds it back", async t => {
  const damaged = stream(`${event(5)}${event(6).slice(0, 25)}<html>\n\n`);
  const held = [late(page(504)), json(200, { messages: [] })];
  const rest = [stream(event(5) + event(6) + event(8)), ...held, stream(event(7) + event(8) + END)];
  assert.deepEqual(await values(t, false, damaged, ...rest), [5, 6, 7, 8]);
});

test("missing output is E-gone, unless it may be skipped", async t => {
  const tail = stream(event(9) + END, { "troupe-output-gap": "0-9" });
  await assert.rejects(values(t, false, tail), { code: "E-gone", message: /0-9/ });
  assert.equal((await (await output(t, false, tail)).toResponse()).status, 410);
  await assert.rejects(values(t, false, stream(event(1) + event(3) + END)), { code: "E-gone" });
  assert.deepEqual(await values(t, true, stream(event(1)), problem(410, "E-gone"), tail), [1, 9]);
});

test("a service whose idle socket was cut keeps the next one busy", async t => {
  const node = await MockNode.start(t);
  await using _host = await startHost(service("S", () => {}), { url: node.url, graceMs: 0, log() {} });
  await node.take("hello");
  await node.settle();
  await sleep(700);
  node.socket.terminate();
  await node.take("hello");
  await once(node.socket, "ping");
});

function setVariables(t: TestContext, variables: Record<string, string>): void {
  const before = process.env;
  process.env = variables;
  t.after(() => (process.env = before));
}

/** A forward proxy that answers plain requests itself, and leads every tunnel to the same port of this machine. */
async function forwardProxy(t: TestContext) {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(`${request.url?.split("/v1")[0]} ${request.headers["proxy-authorization"]}`);
    accepted(response, request);
  }).on("connect", (request, socket) => {
    seen.push(`CONNECT ${request.url}`);
    const target = net.connect(Number(request.url?.split(":")[1]), "127.0.0.1");
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    socket.on("error", () => {}).pipe(target.on("error", () => {})).pipe(socket);
    t.after(() => [socket, target].forEach(one => one.destroy()));
  });
  t.after(() => server.close().closeAllConnections());
  return { url: await listen(server), seen };
}

test("the proxy variables apply to requests and sockets, except for loopback and NO_PROXY", async t => {
  const proxy = await forwardProxy(t);
  const direct = await mockHttp(t, accepted);
  // This address reaches the local machine, but is not a loopback address.
  const url = direct.url.replace("127.0.0.1", "0.0.0.0");
  setVariables(t, { HTTP_PROXY: proxy.url.replace("//", "//a:b@") });
  await worker(url).send({});
  const node = (await MockNode.start(t)).url.replace("127.0.0.1", "0.0.0.0");
  await (await startHost(service("S", () => {}), { url: node, graceMs: 0 })).close();
  await worker(direct.url).send({});
  await connect({ url, proxy: false }).worker("A").send({});
  for (process.env.no_proxy of ["*", "a.test, 0.0.0.0", "0.0.0.0/8", new URL(url).host]) await worker(url).send({});
  assert.deepEqual([proxy.seen, direct.requests.length], [[`${url} Basic YTpi`, `CONNECT ${new URL(node).host}`], 6]);

  process.env = { all_proxy: "socks5://127.0.0.1:1", no_proxy: "a.test,.b.test,c.test:81" };
  for (const host of ["a.test", "x.a.test", "x.b.test", "c.test:81", "localhost", "[::1]"]) connect({ url: `http://${host}` });
  for (const host of ["xa.test", "c.test"]) assert.throws(() => connect({ url: `http://${host}` }), /not an http or https URL/);
});

test("TLS through a tunnel verifies the node's certificate, and a silent proxy can be left", async t => {
  const folder = mkdtempSync(join(tmpdir(), "troupe-sdk-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [key, authority] = [join(folder, "key"), join(folder, "crt")];
  const options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:0.0.0.0";
  execFileSync("openssl", [...options.split(" "), "-keyout", key, "-out", authority], { stdio: "ignore" });
  const server = https.createServer({ key: readFileSync(key), cert: readFileSync(authority) }, (request, response) => accepted(response, request));
  t.after(() => server.close());
  const local = await listen(server, "https");
  const url = local.replace("127.0.0.1", "0.0.0.0");
  const proxy = await forwardProxy(t);
  setVariables(t, { https_proxy: proxy.url });
  const trusting = connect({ url, authority }).worker("A");
  assert.deepEqual([(await trusting.send({})).message, (await trusting.send({})).message, proxy.seen.length], ["m", "m", 1]);
  await assert.rejects(worker(url).send({}), { name: "TroupeError", code: "E-https" });
  await assert.rejects(connect({ url: local, authority, proxy: proxy.url }).worker("A").send({}), { code: "E-https" });

  const stop = new AbortController();
  const silent = net.createServer(socket => (socket.resume(), stop.abort(new Error("enough"))));
  const client = connect({ url, proxy: await listen(silent) });
  await assert.rejects(client.worker("A").send({}, { signal: stop.signal }), { name: "Error", message: "enough" });
  client.close();
  await once(silent.close(), "close");
});
