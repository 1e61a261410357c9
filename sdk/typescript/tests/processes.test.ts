// Two copies of the package, cluster workers, threads and fake timers.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import cluster from "node:cluster";
import { once } from "node:events";
import { createRequire } from "node:module";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import * as sdk from "@troupe/sdk";
import { z } from "zod";
import { MockNode, hangUp, json, mockHttp, request } from "./support.js";

const other: typeof sdk = createRequire(import.meta.url)("@troupe/sdk");
const PROGRAM = fileURLToPath(new URL("programs/serve.js", import.meta.url));

test("errors, services, validate and context() work across two copies", async t => {
  assert.notEqual(other.FinalError, sdk.FinalError);
  class Declined extends other.FinalError {}
  const failed = new other.WorkerFailed("E", "m", { outcome: "failed" });
  assert.deepEqual([sdk.TroupeError, sdk.WorkerFailed, sdk.NotDelivered].map(type => failed instanceof type), [true, true, false]);
  assert.deepEqual([new Declined("m") instanceof sdk.FinalError, new sdk.FinalError("m") instanceof Declined], [true, false]);

  const node = await MockNode.start(t);
  await using _host = await other.startHost(sdk.service("S", {
    final: () => Promise.reject(new sdk.FinalError("no", { status: 402 })),
    unmarked: () => Promise.reject(Object.assign(new Error("no"), { name: "FinalError", status: 403, body: undefined })),
    retry: () => Promise.reject(new sdk.RetryableError("no", { status: 429 })),
    key: other.validate(z.any(), (_, ctx) => [ctx.key, other.context().key]),
  }), { url: node.url, graceMs: 0, log() {} });
  for (const [type, status, final] of [["final", 402, true], ["unmarked", 403, true], ["retry", 429, undefined]] as const) {
    node.send(request(type, { type }));
    const error = await node.take("error");
    assert.deepEqual([error.status, error.final], [status, final]);
  }
  node.send(request("a", { type: "key" }));
  assert.deepEqual((await node.take("answer")).value, ["key-a", "key-a"]);
});

for (const stop of ["kill", "disconnect"] as const) {
  test(`a cluster worker drains and exits after ${stop}`, async t => {
    const node = await MockNode.start(t);
    cluster.setupPrimary({ exec: PROGRAM, execArgv: [] });
    const worker = cluster.fork({ TROUPE_URL: node.url });
    t.after(() => worker.process.kill("SIGKILL"));
    await node.take("hello");
    await node.settle();
    if (stop === "kill") worker.process.kill("SIGTERM");
    else worker.disconnect();
    await node.take("drain");
    node.send({ type: "drain" });
    assert.deepEqual(await once(worker, "exit"), [0, null]);
  });
}

test("a thread can serve", async t => {
  const node = await MockNode.start(t);
  const thread = new Worker(PROGRAM, { env: { TROUPE_URL: node.url }, execArgv: [] });
  t.after(() => thread.terminate());
  await node.take("hello");
  node.send(request("a"));
  assert.equal((await node.take("answer")).value, "key-a");
  await thread.terminate();
});

test("a handler can end its child process", async t => {
  const node = await MockNode.start(t);
  const stop = new AbortController();
  const served = sdk.serve(sdk.service("S", () => {
    const child = spawn("sleep", ["60"]);
    child.kill();
    return once(child, "exit");
  }), { url: node.url, signal: stop.signal, graceMs: 0, log() {} });
  await node.take("hello");
  node.send(request("a"));
  assert.deepEqual((await node.take("answer")).value, [null, "SIGTERM"]);
  assert.deepEqual(node.frames.filter(frame => frame.type === "drain"), []);
  stop.abort();
  await served;
});

test("fake timers stop neither retries nor a host", async t => {
  const { url } = await mockHttp(t, hangUp, json(200, 7));
  const node = await MockNode.start(t);
  t.mock.timers.enable();
  assert.equal(await sdk.connect({ url }).worker("A").call({}), 7);
  const host = await sdk.startHost(sdk.service("S", () => {}), { url: node.url, graceMs: 0 });
  await host.close();
});
