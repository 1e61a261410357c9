// Retries, failover and the choice of error, against servers that fail on demand.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { WebSocketServer } from "ws";
import { OutcomeUnknown, connect, service, startHost } from "@troupe/sdk";
import { collect, deadUrl, eventually, hangUp, json, listen, mockHttp, problem, type Responder } from "./support.js";

const accepted = json(202, { message: "m", trace: "t", instance: "A/1", run: "r" });
const worker = (...urls: string[]) => connect({ urls, retryForMs: 0 }).worker("A", 1);
const patient = (url: string) => connect({ url }).worker("A", 1);
const page = (status: number): Responder => response => response.writeHead(status).end("<html>");

function directory(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "troupe-sdk-"));
  t.after(() => rmSync(path, { recursive: true }));
  return path;
}

test("invalid settings and values are rejected before anything is sent", async t => {
  for (const url of ["localhost:7070", "nats://127.0.0.1", ""]) assert.throws(() => connect({ url }), /invalid URL/);
  assert.throws(() => connect({ authority: "/missing.crt" }), /cannot read the CA file \/missing.crt/);
  const { url, requests } = await mockHttp(t, accepted);
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const values = [[1n, /BigInt/], [{ n: NaN }, /`n` is NaN/], [cycle, /circular/], [[new Set()], /Set/], [() => {}, /function/]];
  for (const [value, message] of [...values, [{ at: new Date(NaN) }, /invalid Date/]]) {
    await assert.rejects(worker(url).send(value), { name: "TroupeError", code: "E-bad-body", message });
  }
  await assert.rejects(worker(url).send({}, { idempotencyKey: "é" }), { code: "E-bad-request" });
  await assert.rejects(connect({ url, tokenFile: "/missing" }).worker("A").send({}), /cannot read the token file/);
  await assert.rejects(connect({ url }).worker("A").describe(), /needs an instance/);
  await assert.rejects(connect({ url }).answer("nonsense", 1), { code: "E-bad-address" });
  assert.throws(() => connect({ url }).worker("A", ""), { code: "E-bad-address" });
  assert.equal(requests.length, 0);
});

test("a write is retried with one key, and the client stays with the node that responded", async t => {
  const broken = await mockHttp(t, hangUp);
  const good = await mockHttp(t, problem(429, "E-busy"), problem(503, "E-outcome-unknown"), accepted);
  const handle = connect({ urls: [await deadUrl(), broken.url, good.url] }).worker("A", 1);
  await handle.send({});
  const keys = [...broken.requests, ...good.requests].map(request => request.headers["idempotency-key"]);
  assert.deepEqual([keys.length, new Set(keys).size, typeof keys[0]], [6, 1, "string"]);
  await handle.send({});
  assert.equal(broken.requests.length, 3);
  assert.notEqual(good.requests[3]?.headers["idempotency-key"], keys[0]);
});

test("a decision is not repeated once it may have been applied", async t => {
  const { url, requests } = await mockHttp(t, problem(503, "E-not-ready"), hangUp, json(200, { status: "waiting" }));
  await assert.rejects(connect({ url }).workflow("A", 1).resume({ resend: true }), OutcomeUnknown);
  assert.equal(requests.length, 2);
});

test("the start of a workflow needs a key, and throws the refusal of its input", async t => {
  const { url } = await mockHttp(t, problem(422, "E-invalid-input"));
  assert.throws(() => connect({ url }).workflow("A", undefined as never), { code: "E-bad-address" });
  await assert.rejects(connect({ url }).workflow("A", 1).start(1), { name: "WorkerFailed", code: "E-invalid-input" });
});

test("a write that was certainly not applied is not OutcomeUnknown", async t => {
  const dead = await deadUrl();
  await assert.rejects(worker(dead).send({}), { name: "TroupeError", code: "E-unavailable", message: /ECONNREFUSED/ });
  const cases = [[503, "E-unavailable"], [503, "E-not-ready"], [429, "E-quota"], [507, "E-disk-full"], [401, "E-unknown-client"]] as const;
  for (const [status, code] of cases) {
    const { url } = await mockHttp(t, problem(status, code));
    await assert.rejects(worker(dead, url).send({}), { name: "TroupeError", code, status });
  }
  for (const status of [200, 404]) {
    const { url } = await mockHttp(t, page(status));
    await assert.rejects(patient(url).send({}), { name: "TroupeError", message: /not like a Troupe node/ });
  }
  await assert.rejects(patient(dead).send({}, { signal: AbortSignal.timeout(20) }), { name: "TimeoutError" });
});

test("a write that may have been applied is OutcomeUnknown, whatever fails later", async t => {
  const unknown = { name: "OutcomeUnknown", idempotencyKey: "k" };
  for (const responder of [hangUp, problem(503, "E-outcome-unknown"), problem(409, "E-outcome-unknown"), page(502)]) {
    const { url } = await mockHttp(t, responder);
    await assert.rejects(worker(url, await deadUrl()).send({}, { idempotencyKey: "k" }), unknown);
  }
  const denied = await mockHttp(t, hangUp, problem(401, "E-unknown-client"));
  await assert.rejects(patient(denied.url).send({}, { idempotencyKey: "k" }), unknown);

  const stop = new AbortController();
  const silent = await mockHttp(t, () => stop.abort("enough"));
  await assert.rejects(patient(silent.url).call({}, { idempotencyKey: "k", signal: stop.signal }), { ...unknown, cause: "enough" });
});

test("a definite response settles an earlier lost attempt, and a read is never OutcomeUnknown", async t => {
  const failed = await mockHttp(t, hangUp, problem(422, "E-handler-failed"));
  await assert.rejects(patient(failed.url).call({}), { name: "WorkerFailed" });
  await assert.rejects(worker((await mockHttp(t, hangUp)).url).describe(), { name: "TroupeError", code: "E-unavailable" });
});

test("a call continues by message id after a 202", async t => {
  const pending = json(200, { id: "m", status: "applied" });
  const { url, requests } = await mockHttp(t, accepted, pending, json(200, { id: "m", status: "applied", reply: null }));
  assert.equal(await worker(url).call({}), null);
  assert.equal(requests[2]?.url, "/v1/messages/m?wait=reply");
  const dropped = await mockHttp(t, accepted, json(200, { id: "m", status: "applied", outcome: { status: "dropped" } }));
  await assert.rejects(worker(dropped.url).call({}), { name: "NotDelivered" });
  await assert.rejects(worker((await mockHttp(t, accepted, hangUp)).url).call({}), OutcomeUnknown);
});

test("a long wait that is cut off does not use up the time for retries", async t => {
  const late: Responder = response => void setTimeout(() => response.destroy(), 1200);
  const { url } = await mockHttp(t, problem(503, "E-unavailable"), late, json(200, 7));
  assert.equal(await connect({ url, retryForMs: 1000 }).worker("A").call({}), 7);
});

test("a Retry-After beyond the retry time fails at once, and close fails requests in progress", async t => {
  const quota = await mockHttp(t, problem(429, "E-quota", { "retry-after": "3600" }));
  await assert.rejects(patient(quota.url).send({}), { code: "E-quota" });
  assert.equal(quota.requests.length, 1);
  const client = connect({ url: (await mockHttp(t, () => client.close())).url });
  await assert.rejects(client.worker("A", 1).describe(), /the client is closed/);
});

test("the token file is read for each request, and paths are encoded", async t => {
  const tokenFile = join(directory(t), "token");
  const { url, requests } = await mockHttp(t, accepted);
  const handle = connect({ url: `${url}/proxy/`, tokenFile, namespace: "shop" }).worker("A", "a/b ?");
  for (const content of ["one\n", Buffer.from("\ufefftwo\r\n", "utf16le")]) {
    writeFileSync(tokenFile, content);
    await handle.send({});
  }
  assert.deepEqual(requests.map(request => request.headers.authorization), ["Bearer one", "Bearer two"]);
  assert.equal(requests[0]?.url, "/proxy/v1/ns/shop/workers/A/instances/a%2Fb%20%3F/messages?wait=commit");
});

test("client and host trust a private CA only if it is configured", async t => {
  const folder = directory(t);
  const [key, authority] = [join(folder, "key"), join(folder, "crt")];
  const options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1";
  execFileSync("openssl", [...options.split(" "), "-keyout", key, "-out", authority], { stdio: "ignore" });
  const server = createServer({ key: readFileSync(key), cert: readFileSync(authority) }, (request, response) => accepted(response, request));
  new WebSocketServer({ server }).on("connection", socket => socket.send('{"type":"welcome","max_bytes":9}'));
  t.after(() => server.close().closeAllConnections());
  const url = await listen(server, "https");
  const echo = service("Echo", message => message);

  await assert.rejects(patient(url).send({}), { name: "TroupeError", code: "E-https" });
  await assert.rejects(startHost(echo, { url }), { code: "E-https" });
  assert.equal((await connect({ url, authority }).worker("A").send({})).message, "m");
  await (await startHost(echo, { url, authority, graceMs: 0 })).close();
});

const event = (n: number, value: unknown = n) => `id: 0-${n}\ndata: ${JSON.stringify({ id: `0-${n}`, at_ms: 1, message: value })}\n\n`;
const stream = (text: string): Responder => response => response.writeHead(200, { "content-type": "text/event-stream" }).end(text);

test("output resumes after the last complete event, and reports a gap", async t => {
  const end = 'event: end\ndata: {"status":"completed"}\n\n';
  const { url, requests } = await mockHttp(t, accepted, stream(event(1) + event(2).slice(0, 20)), hangUp, stream(event(2) + end));
  const events = await collect((await patient(url).start()).output());
  assert.deepEqual(events.map(one => one.value), [1, 2]);
  assert.match(requests[3]?.url ?? "", /after=0-1$/);
  const gone = await mockHttp(t, accepted, stream(event(1)), problem(410, "E-gone"));
  await assert.rejects(collect((await patient(gone.url).start()).output()), { code: "E-gone" });
});

test("a slow reader of output holds back the node, and cancelling closes the connection", async t => {
  let [written, closed] = [0, false];
  const { url } = await mockHttp(t, accepted, response => {
    response.writeHead(200, { "content-type": "text/event-stream" }).on("close", () => (closed = true));
    const write = () => written < 2000 && response.write(event(++written, "x".repeat(65_536)), error => error || write());
    write();
  });
  const relayed = await (await patient(url).start()).output().toResponse();
  let [seen, unchanged] = [-1, 0];
  await eventually(() => {
    [seen, unchanged] = [written, seen === written ? unchanged + 1 : 0];
    return unchanged > 20;
  });
  assert.ok(written < 1000, `${written} events were buffered`);
  await relayed.body?.cancel();
  await eventually(() => closed);
});
