// The modules of Node.js that only compute.

import assert from "node:assert";
import strict from "node:assert/strict";
import { Console } from "node:console";
import { STATUS_CODES } from "node:http";
import { isBuiltin } from "node:module";
import { isIP } from "node:net";
import { EOL } from "node:os";
import path from "node:path";
import win32 from "node:path/win32";
import punycode from "node:punycode";
import querystring from "node:querystring";
import url from "node:url";
import util, { types } from "node:util";

const outcome = run => {
  try {
    return run() ?? "passed";
  } catch (error) {
    return [error.name, error.code, error.operator];
  }
};

class Point {
  x = [1, { y: new Map([["k", new Set([2n])]]) }];
}

function cycle() {
  const value = { name: "a" };
  return Object.assign(value, { value });
}

const VALUES = [
  new Point(), cycle(), new Date(0), /a/g, new Uint8Array(2), Buffer.from("ab"), new Map([[1, {}]]),
  Object(1), Symbol("s"), -0, "it's", async function named() {}, Point, Object.create(null),
  { [util.inspect.custom]: () => "mine" },
];

const PAIRS = [
  [cycle(), cycle()], [{ a: 1 }, { a: "1" }], [new Point(), { ...new Point() }], [NaN, NaN], [0, -0],
  [[1], [1, undefined]],
  [new Set([{ a: 1 }, { a: 2 }]), new Set([{ a: 2 }, { a: 1 }])], [new Map([[1, 2]]), new Map([[1, 3]])], [/a/, /a/g],
  [new Date(1), new Date(2)], [new Error("a"), new Error("b")], [Buffer.of(1), Buffer.of(2)],
  [{ a: undefined }, { b: undefined }],
];

export async function work(pause) {
  const lines = [];
  const logger = new Console(Object.assign(Object.create(process.stdout), { write: line => lines.push(line) }));
  await pause();
  logger.log("%s is %d", "x", 1, { y: [2] });
  const comparisons = [assert.deepEqual, strict.deepEqual, strict.notEqual];
  const thrower = () => JSON.parse("{");
  const tests = Object.keys(types).filter(name => !/Proxy|Float16|EventTarget/.test(name)).sort();
  return {
    lines,
    inspected: VALUES.map(value => util.inspect(value, { depth: 4 })),
    formatted: util.format("%s %j %o %% %i", 1n, { a: 1 }, [1], "2.5", null),
    types: [...VALUES, new ArrayBuffer(1), new TypeError("a"), Promise.resolve()]
      .map(value => tests.filter(name => types[name](value))),
    equal: PAIRS.map(pair => comparisons.map(it => outcome(() => it(...pair)))),
    throws: [SyntaxError, RangeError, /JSON/, { name: /Syn/ }, { code: 1 }]
      .map(it => outcome(() => assert.throws(thrower, it))[1]),
    asserted: [outcome(() => assert(0)), await assert.rejects(async () => {}).catch(error => error.message)],
    callbacks: [
      await util.promisify(util.callbackify(async value => value + 1))(1),
      await util.promisify(setTimeout)(1, "later"),
      new util.TextDecoder().decode(Buffer.from("€")),
    ],
    paths: ["/a/b/../c.tar.gz", "a\\b//", "", "C:\\x\\..\\y.z"].map(it =>
      [path, win32].map(api => [api.normalize(it), api.parse(it), api.join(it, ".."), api.isAbsolute(it)]),
    ),
    resolved: [path.resolve("/a", "../b"), path.relative("/a/b", "/a/c"), path.posix.sep, path.win32.sep, EOL],
    urls: [
      url.parse("https://u:p@bücher.example:8/a b?x=1&x=2#h", true),
      url.resolve("http://a.example/b/c", "../d"),
      url.format({ protocol: "http", host: "a.example", query: { q: "ü" } }),
      url.fileURLToPath(url.pathToFileURL("/a b/#c")),
      url.urlToHttpOptions(new url.URL("http://a.example:81/p?q")).path,
      url.domainToASCII("BÜCHER.example"),
    ],
    queries: [querystring.parse("a=1&a=%zz&b+c=%E2%82%AC"), querystring.stringify({ a: [1, "ü"], b: null })],
    addresses: ["1.2.3.4", "1.2.3.04", "1.2.3.4.", "::1", "fe80::1%eth0", "::ffff:1.2.3.4", "1::2::3", "a"].map(isIP),
    others: [punycode.toASCII("mañana.example"), STATUS_CODES[404], isBuiltin("node:fs"), isBuiltin("zod")],
  };
}
