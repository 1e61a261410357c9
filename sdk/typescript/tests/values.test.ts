// A value arrives intact, or is refused with the path of the offending field.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { Readable } from "node:stream";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { FinalError, connect, service, startHost } from "@troupe/sdk";
import { MockNode, json, listen, mockHttp, request } from "./support.js";

class Money {
  readonly currency = "EUR";
  readonly #cents = 5;
  get cents() { return this.#cents; }
}
class Secret {
  readonly #text = "a";
  reveal() { return this.#text; }
}
class Person {
  name = "a";
  greet = () => this.name;
  get initial() { return this.name[0]; }
}

const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);
const LOSSY = [
  Symbol("s"), () => {}, 1n, Infinity, new Error("e"), Object.assign(new Error("e"), { code: 1 }), new DOMException("e"),
  new Response("a"), new Headers({ a: "b" }), new URLSearchParams("a=b"), new FormData(), new Blob(["a"]), /a/,
  new Uint8Array(1), new DataView(new ArrayBuffer(1)), new ArrayBuffer(1), new WeakMap(), new WeakRef({}), new Map().keys(),
  (function* () {})(), (async function* () {})(), Readable.from([]), new ReadableStream(), Promise.resolve(), Object(NaN),
  Object(1n), Object(Symbol("s")), new Money(), new Secret(), Object.create({ inherited: 1 }), { toJSON: () => new Set() },
  ...runInNewContext("[new Map(), new Error('e'), new Date(NaN), new Uint8Array(1)]"),
];

test("a value that JSON would change is refused with its path, and nothing is sent", async t => {
  const { url, requests } = await mockHttp(t, json(202, {}));
  const worker = connect({ url }).worker("A", 1);
  for (const [index, value] of LOSSY.entries()) {
    await assert.rejects(worker.send({ a: [{ "b c": value }] }), { code: "E-bad-body", message: /`a\[0\]\["b c"\]` is / }, `${index}`);
  }
  await assert.rejects(worker.start({ a: { get b() { throw new Error("no"); } } }), /the config of A\/1.*`a.b` threw: no/);
  await assert.rejects(worker.send(nested(129)), /`\[0\]\[0\].*nested deeper than 128/);
  assert.equal(requests.length, 0);
});

test("an oversized value is refused before it is serialized", async t => {
  const worker = connect({ url: (await mockHttp(t, json(202, {}))).url }).worker("A", 1);
  let doubled: unknown = "x".repeat(1000);
  for (let n = 0; n < 60; n++) doubled = [doubled, doubled];
  for (const file of [Array(10).fill("x".repeat(2 ** 28)), doubled, Buffer.allocUnsafe(20 << 20)]) {
    await assert.rejects(worker.send({ file }), { code: "E-too-large", message: /`file/ });
  }
});

test("a proxy that refuses a body while it is being written does not end the process", async t => {
  const server = createServer((incoming, response) => response.writeHead(413).end("<html>", () => incoming.socket.destroySoon()));
  t.after(() => server.close());
  const worker = connect({ url: await listen(server), retryForMs: 0 }).worker("A", 1);
  for (let n = 0; n < 3; n++) await assert.rejects(worker.send("x".repeat(16 << 20)), { code: /^E-(too-large|outcome-unknown)$/ });
});

test("values with a faithful JSON form are sent", async t => {
  const values = [
    new Date(0), Buffer.from("a"), new URL("a:b"), Object("a"), new Person(), { a: undefined }, [undefined], "\ud83d", nested(127),
    Object.create(null), runInNewContext("({ a: [{}], at: new Date(0) })"), Object.assign(new Error("e"), { toJSON: () => "e" }),
  ];
  const node = await MockNode.start(t);
  await using _host = await startHost(service("S", () => values), { url: node.url, graceMs: 0, log() {} });
  node.send(request("a"));
  assert.deepEqual((await node.take("answer")).value, JSON.parse(JSON.stringify(values)));
});

test("a bad answer, chunk, report or error body fails its call, also from a callback", async t => {
  const bad = { a: new Error("e") };
  const node = await MockNode.start(t);
  await using _host = await startHost(service("S", {
    answer: () => bad,
    async *generator() { yield 1; },
    chunk: (_: void, ctx) => (setImmediate(() => void ctx.emit(bad)), once(ctx.signal, "abort")),
    report: (_: void, ctx) => (setImmediate(() => ctx.progress({ a: "x".repeat(2 << 20) })), once(ctx.signal, "abort")),
    body: () => Promise.reject(new FinalError("no", { status: 402, body: bad })),
  }), { url: node.url, graceMs: 0, log() {} });
  const cases = [["answer", 422, /`a` is/], ["generator", 422, /AsyncGenerator/], ["chunk", 422, /`a` is/], ["report", 413, /`a` takes/], ["body", 402, /`a` is/]] as const;
  for (const [type, status, message] of cases) {
    node.send(request(type, { type }));
    const error = await node.take("error");
    assert.deepEqual([error.status, error.final], [status, true]);
    assert.match(error.message, message);
  }
});
