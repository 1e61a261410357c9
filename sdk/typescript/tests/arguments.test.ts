// The context never takes the place of data, and data never takes the place of the context.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runInThisContext } from "node:vm";
import { context, service, startHost, validate, type Context, type ServiceOptions } from "@troupe/sdk";
import { z } from "zod";
import { MockNode, gate, request } from "./support.js";

const ctx = { key: "K", emit: () => "emitted" } as unknown as Context;

/** Calls a handler that is given as source, in which `pass` returns its arguments and `charge` takes the context. */
function call(source: string, args: unknown[], options?: ServiceOptions): unknown {
  const scope = "const pass = (...all) => all, charge = (order, ctx) => ctx?.key, remove = (id, all = false) => all;";
  const handlers = runInThisContext(`context => { ${scope} return { ${source} }; }`)(context);
  return service("S", handlers, options).handle({ type: "run", args }, ctx);
}

function warnings(t: TestContext): () => string[] {
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  return () => mock.calls.map(one => String(one.arguments[0]));
}

test("a parameter for the context gets it, however many arguments are omitted", t => {
  const warned = warnings(t);
  const sources = [
    "run(order, ctx) { return ctx.key }", "run: (_, ctx) => pass(ctx)[0].key", "run: (a, b, { key }) => key",
    "run: (order, c) => c.key", "run: (order, c) => charge(order, c)", "run: (order, c) => c?.key",
    "run: (a, b = 1, ctx) => ctx.key", "run: (order, context) => charge(order, context)", "run: (e,t)=>t.key",
    "run: (order, ctx2) => charge(order, ctx2)", "run: (order, ctx, deps = {}) => ctx.key", "run: (a, ctx = {}) => ctx.key",
    "run: function (order, call) { const { key } = call; return key }", "['run'](order, ctx) { super.x; return ctx.key }",
    "run: (order, c) => [[0]].map(c => c.length) && c.key", "run: () => context().key",
    "run: new (class { #n; run = (order, ctx) => this.#n ?? ctx.key })().run",
  ];
  for (const source of sources) for (const args of [[], [1]]) assert.equal(call(source, args), "K", source);
  assert.deepEqual(warned(), []);
});

test("an omitted, default or rest parameter never gets the context", t => {
  warnings(t);
  const cases: [string, unknown][] = [
    ["run: (id, permanently = false) => permanently", false],
    ["run: (id, permanently) => permanently ? 'erased' : 'kept'", "kept"],
    ["run: (e, t) => t ? 'erased' : 'kept'", "kept"],
    ["run: (id, permanently) => pass(id, permanently)", ["a", undefined]],
    ["run(id, all) { if (all === void 0) { all = false } return all }", false],
    ["run(id) { return arguments.length }", 1],
    ["run: (...ids) => ids", ["a"]],
    ["run: (id, ...more) => more", []],
    ["run: (id, options = {}) => options", {}],
    ["run: (id, { key } = {}) => key", undefined],
    ["run: (id, options) => options?.key", undefined],
    ["run: (question, context) => context ?? 'none'", "none"],
    ["run: remove.bind(null)", false],
    ["run: (...args) => remove(...args)", false],
    ["run: new Proxy(remove, {})", false],
    ["run: Object.assign((...all) => pass(...all), { getMockImplementation: () => remove })", ["a"]],
  ];
  for (const [source, expected] of cases) assert.deepEqual(call(source, ["a"]), expected, source);
});

test("data that resembles the context stays data, and a surplus argument is refused", () => {
  for (const source of ["(id, { key }) => key", "(id, entry) => entry.key", "(id, ctx) => ctx.user", "(id, context) => pass(context)[0].key"]) {
    assert.equal(call(`run: ${source}`, [1, { key: "data", user: "data" }]), "data", source);
  }
  for (const source of ["(a, ctx) => ctx.key", "(a, c) => c.key", "(a, { key }) => key", "(a, { emit }) => emit()"]) {
    assert.throws(() => call(`run: ${source}`, [1, 2]), { name: "FinalError", message: /expected 1 argument, got 2/ }, source);
  }
  assert.throws(() => call("run: (a, b = 1, ctx) => ctx.key", [1, 2, { key: "data" }]), /expected 2 arguments, got 3/);
});

test("null stays null, and a worker's undefined selects the default value", () => {
  const { handle } = service("S", { run: (a: unknown = 1, b: unknown = 2, c: unknown = 3) => [a, b, c] });
  assert.deepEqual(handle({ type: "run", args: [null, null, 0], omitted: [1] }, ctx), [null, 2, 0]);
});

test("a bound function is analysed like the function that it calls", () => {
  assert.equal(call("run: ((order, ctx) => ctx.key).bind(null)", [1]), "K");
  assert.equal(call("run: ((id, permanently) => permanently === undefined).bind(null)", [1]), true);
});

test("a handler that cannot be analysed is not run on a guess, and an option settles it", t => {
  const warned = warnings(t);
  for (const source of ["run: new Proxy(charge, {})", "run: (e,t)=>charge(e,t)", "run: (...args) => args.at(-1).key"]) {
    assert.throws(() => call(source, [1]), { name: "TroupeError", message: /cannot tell whether `S.run`.*context: \{ run: INDEX/ });
    assert.equal(call(source, [1], { context: { run: 1 } }), "K");
  }
  assert.equal(call("run: new Proxy(charge, {})", [1], { context: false }), undefined);
  assert.equal(warned().length, 2);
  assert.equal(call("run: (...args) => charge(...args)", [1]), undefined);
  assert.equal(call("run: (order, call) => charge(order, call)", [1]), undefined);
  assert.match(warned().slice(2).join("\n"), /bound or wrapped.*\n.*gets no context/);
  assert.throws(() => call("run() {}", [], { context: { ran: 1 } }), /no handler of `S`/);
  assert.throws(() => call("run() {}", [], { context: { run: -1 } }), /must be the index/);
});

test("a single handler and validate follow the same rules", async t => {
  warnings(t);
  const flagged = (_: unknown, permanently: unknown = false) => permanently;
  assert.equal(service("S", flagged).handle(1, ctx), false);
  assert.equal(service("S", (_, given) => given.key).handle(1, ctx), "K");
  const checked = validate(z.number(), (_, given) => given.key);
  const { handle } = service("S", { checked, flagged: validate(z.number(), flagged), wrapped: (n: number) => (checked as Function)(n) });
  const replies = ["checked", "flagged", "wrapped"].map(type => handle({ type, args: [1] }, ctx));
  assert.deepEqual(await Promise.all(replies), ["K", false, "K"]);
});

test("a message selects its handler, and is the argument if it has no args", () => {
  const { handle } = service("S", { one: (a, { key }) => [a, key], two() {} });
  assert.deepEqual(handle({ type: "one", n: 1 }, ctx), [{ type: "one", n: 1 }, "K"]);
  assert.throws(() => handle({ type: "constructor" }, ctx), { status: 404, message: /its handlers are `one`, `two`/ });
  assert.throws(() => handle(null, ctx), /without `type`/);
});

test("context() belongs to each running handler, and throws elsewhere", async t => {
  assert.throws(context, /outside a service handler/);
  const node = await MockNode.start(t);
  const { promise, open } = gate();
  let late: Promise<unknown> | undefined;
  await using _host = await startHost(service("S", async (ms: number) => {
    late ??= promise.then(context);
    await sleep(ms);
    return context().key;
  }), { url: node.url, graceMs: 0, log() {} });
  node.send(request("a", 20), request("b", 1));
  for (const { id, value } of [await node.take("answer"), await node.take("answer")]) assert.equal(value, `key-${id}`);
  const outcomes = Promise.allSettled([late]);
  open();
  assert.match(String(((await outcomes)[0] as PromiseRejectedResult).reason), /after its handler returned/);
});

test("the methods of a service throw outside a worker, and replace none of its members", async () => {
  const names = ["name", "handle", "then", "toJSON", "toString"];
  const Odd = service("Odd", { ...Object.fromEntries(names.map(name => [name, () => name])), charge: () => 1 });
  assert.throws(() => Odd.charge(), /only a worker can call `Odd.charge`/);
  assert.equal(await Promise.resolve(Odd), Odd);
  assert.equal(`${Odd} ${JSON.stringify(Odd)}`, '[object Object] {"name":"Odd"}');
  assert.deepEqual(names.map(type => Odd.handle({ type, args: [] }, ctx)), names);
});
