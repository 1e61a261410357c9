// The host's side of the service socket, frame by frame.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import { context, trace } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { FinalError, RetryableError, connect, service, startHost } from "@troupe/sdk";
import type { HostOptions, Service } from "@troupe/sdk";
import { MockNode, deadUrl, eventually, gate, json, mockHttp, problem, request } from "./support.js";

async function start(t: TestContext, handle: Service["handle"], options: HostOptions = {}) {
  const node = await MockNode.start(t);
  const logged: string[] = [];
  const host = await startHost(service("S", handle), { url: node.url, graceMs: 0, log: line => logged.push(line), ...options });
  t.after(() => host.close());
  await node.take("hello");
  return { node, host, logged };
}

const ack = (frame: { seq: number }, wanted = true) => ({ type: "ack", seq: frame.seq, wanted });

test("quick requests are answered in one message, without heartbeats", async t => {
  const { node } = await start(t, async n => n * 2);
  const before = node.messages;
  node.send({ type: "future" }, ...[1, 2, 3].map(n => request(`${n}`, n)));
  await eventually(() => node.frames.length >= 3);
  assert.deepEqual(node.frames.map(frame => frame.value), [2, 4, 6]);
  assert.equal(node.messages, before + 1);
});

test("anything that a handler throws becomes an error frame", async t => {
  const cases: [unknown, object][] = [
    [new FinalError("no", { status: 402, body: [1] }), { status: 402, final: true, message: "no", body: [1] }],
    [new FinalError("no", { status: NaN }), { status: 400, final: true, message: "no" }],
    [new RetryableError("wait", { status: 429, retryAfterMs: 1.5 }), { status: 429, message: "wait", retry_after_ms: 2 }],
    [new Error("\ud83d"), { status: 500, message: "\ufffd" }],
    [null, { status: 500, message: "null" }],
    [Object.create(null), { status: 500, message: "an object without a message" }],
  ];
  const { node } = await start(t, index => Promise.reject(cases[index]?.[0]));
  for (const [index, [, expected]] of cases.entries()) {
    node.send(request(`${index}`, index));
    assert.deepEqual(await node.take("error"), { type: "error", id: `${index}`, seq: index + 1, ...expected });
  }
});

test("a repeat joins its handler or gets its unacknowledged answer, also on a new socket", async t => {
  const { promise, open } = gate();
  let runs = 0;
  const { node } = await start(t, () => ++runs && promise);
  node.send(request("a"), request("a"));
  await node.take("working");
  node.socket.terminate();
  assert.deepEqual((await node.take("hello")).running, ["a"]);
  await node.take("working");
  open();
  const answer = await node.take("answer");
  node.send(request("a"));
  assert.deepEqual(await node.take("answer"), answer);
  node.socket.close(1001);
  assert.deepEqual((await node.take("hello")).running, []);
  assert.deepEqual(await node.take("answer"), answer);
  assert.equal(runs, 1);
});

test("a repeat after an unacknowledged error runs again", async t => {
  const { node } = await start(t, (_, { attempt }) => attempt > 1 || Promise.reject(new RetryableError("no")));
  node.send(request("a"));
  const error = await node.take("error");
  node.send(request("a", null, { attempt: 2 }), ack(error));
  await node.take("answer");
  node.socket.terminate();
  await node.take("answer");
  assert.deepEqual(node.frames.map(frame => frame.type), ["hello"]);
});

test("handlers with one key never overlap, and each request ends once", async t => {
  const { promise, open } = gate();
  const seen: string[] = [];
  const { node } = await start(t, async (name, { signal }) => {
    seen.push(name);
    await promise;
    seen.push(signal.aborted ? "aborted" : "done");
  });
  const key = "shared";
  node.send(request("a", "a1", { key }), { type: "cancel", id: "a" }, request("a", "a2", { key }));
  node.send(request("b", "b", { key }), { type: "cancel", id: "b" }, request("c", "c", { key }));
  assert.equal((await node.take("release")).id, "b");
  open();
  assert.deepEqual([(await node.take("answer")).id, (await node.take("answer")).id], ["a", "c"]);
  assert.deepEqual(seen, ["a1", "aborted", "a2", "done", "c", "done"]);
  assert.deepEqual(node.frames.filter(frame => frame.type !== "working"), []);
});

test("a slow handler sends a heartbeat, and is aborted at its deadline", async t => {
  const { node } = await start(t, (_, { signal }) => once(signal, "abort"));
  node.send(request("slow"), request("late", null, { timeout_ms: 1 }));
  assert.equal((await node.take("release")).id, "late");
  assert.deepEqual(await node.take("working"), { type: "working", id: "slow", for_ms: 30_000 });
});

test("emit waits for acknowledgements, and the answer follows the last one", async t => {
  let emitted = 0;
  const { node } = await start(t, async (_, { emit }) => {
    while (emitted < 1000) await emit(`${emitted++}`.padEnd(1000));
  });
  node.send(request("a"));
  const first = await node.take("chunks");
  await node.settle();
  assert.ok(emitted < 300, `${emitted} chunks were buffered`);
  node.socket.terminate();
  const received: string[] = [];
  while (received.length < 1000) {
    const batch = await node.take("chunks");
    assert.deepEqual([batch.offset, batch.stream], [received.length, first.stream]);
    assert.ok(JSON.stringify(batch.chunks).length <= 65_536);
    assert.ok(node.frames.every(frame => frame.type !== "answer" && frame.type !== "chunks"));
    received.push(...batch.chunks);
    node.send(ack(batch));
  }
  assert.ok(received.every((chunk, index) => Number(chunk) === index));
  assert.equal((await node.take("answer")).stream, first.stream);
});

test("a stream ends if it is unwanted, or if the handler ignores backpressure", async t => {
  const { node } = await start(t, async (waits, { emit }) => {
    for (;;) await (waits ? emit("x".repeat(50_000)) : void emit("x".repeat(1_000_000)));
  });
  node.send(request("a", true));
  node.send(ack(await node.take("chunks"), false));
  await node.take("release");
  node.send(request("b", false));
  for (let count = 0; count < 17; count++) node.send(ack(await node.take("chunks")));
  assert.match((await node.take("error")).message, /await `ctx.emit`/);
});

test("a malformed frame or a fault is logged, and the host reconnects", async t => {
  const { node, logged } = await start(t, () => {});
  for (const text of ["{nonsense", '{"type":"request"}', '{"type":"fault","code":"E-not-allowed","detail":"revoked"}']) {
    node.socket.send(text);
    await node.take("hello");
  }
  assert.match(logged.join("\n"), /malformed frame: \{nonsense.*\n.*malformed frame.*\n.*revoked/);
});

test("the first connection fails with its cause, or moves on to another node", async t => {
  const echo = service("S", () => {});
  const log = () => {};
  const { url } = await mockHttp(t, problem(503, "E-not-ready"), problem(403, "E-not-allowed"));
  await assert.rejects(startHost(echo, { url, log }), { code: "E-not-allowed", status: 403 });
  const dead = await deadUrl();
  await assert.rejects(startHost(echo, { url: dead, retryForMs: 0 }), { code: "E-unavailable", message: /ECONNREFUSED/ });
  await assert.rejects(startHost([echo, echo], { url }), /listed twice/);
  await assert.rejects(startHost(echo, { url, concurrency: 0 }), /`concurrency` is 0/);
  const nodes = [await MockNode.start(t), await MockNode.start(t)];
  await using host = await startHost(echo, { urls: [dead, ...nodes.map(node => node.url)], log, graceMs: 0 });
  assert.ok(host.isConnected);
  const [used, spare] = nodes[0]?.socket ? nodes : nodes.reverse();
  used?.socket.close(1001);
  await spare?.take("hello");
});

test("a shutdown waits for the acknowledgement, also across a reconnect", async t => {
  const { promise, open } = gate();
  const { node, host } = await start(t, () => promise, { graceMs: Infinity });
  let closed = false;
  void host.close().then(() => (closed = true));
  await node.take("drain");
  node.send(request("sent before the drain"), { type: "drain" });
  await node.settle();
  node.socket.terminate();
  assert.equal((await node.take("hello")).concurrency, 0);
  open();
  const answer = await node.take("answer");
  await node.settle();
  assert.equal(closed, false);
  node.send(ack(answer));
  await host.closed;
});

test("handlers are aborted after the grace period", async t => {
  let signal: AbortSignal | undefined;
  const { node, host } = await start(t, (_, ctx) => new Promise(() => (signal = ctx.signal)), { graceMs: 20 });
  node.send(request("a"));
  await eventually(() => signal);
  await host.close();
  assert.equal(signal?.aborted, true);
});

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  test(`serve drains on ${signal}, and the process then exits`, async t => {
    const node = await MockNode.start(t);
    const program = 'import { serve, service } from "@troupe/sdk"; await serve(service("S", () => 1));';
    const env = { ...process.env, TROUPE_URL: node.url };
    const child = spawn(process.execPath, ["--input-type=module", "-e", program], { env, stdio: "inherit" });
    t.after(() => child.kill("SIGKILL"));
    await node.take("hello");
    await node.settle();
    child.kill(signal);
    await node.take("drain");
    node.send(request("a"), { type: "drain" });
    node.send(ack(await node.take("answer")));
    assert.deepEqual(await once(child, "exit"), [0, null]);
  });
}

test("a handler runs in a child span, which its client requests carry on", async t => {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  t.after(() => [trace, context].forEach(api => api.disable()));
  const { url, requests } = await mockHttp(t, json(202, {}));
  const { node } = await start(t, () => connect({ url }).worker("A").send({}));
  const [traceId, parentId] = ["ab".repeat(16), "cd".repeat(8)];
  node.send(request("a", { type: "go" }, { traceparent: `00-${traceId}-${parentId}-01`, tracestate: "k=v" }));
  const span = await eventually(() => exporter.getFinishedSpans()[0]);
  assert.deepEqual([span.name, span.parentSpanContext?.spanId], ["S.go", parentId]);
  assert.deepEqual(span.attributes, { "troupe.service": "S", "troupe.key": "key-a", "troupe.attempt": 1 });
  assert.equal(requests[0]?.headers.traceparent, `00-${traceId}-${span.spanContext().spanId}-01`);
  assert.equal(requests[0]?.headers.tracestate, "k=v");
});
