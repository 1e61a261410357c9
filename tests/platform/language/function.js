// `Function()`: the same texts must give the same results as in Node.js, also when a wait separates the calls.

const BODIES = [
  "return [this === globalThis, typeof exports, typeof BODIES, typeof anonymous, globalThis.planted, planted]",
  "'use strict'; return this",
  "leaked = 1; return [globalThis.leaked, delete leaked, typeof leaked]",
  "'use strict'; leaked = 1",
  "Object.freeze([]).x = 1; 'a'.x = 1; return delete [].length",
  "'use strict'; Object.freeze([]).x = 1",
  "return missing",
  "early; let early",
  "const a = 1; a = 2",
  "var o = {}; o.nothing()",
  "var { constructor: Type } = function* () {}; return [Type.name, (() => {}) instanceof Type, ...Type('yield 1')()]",
  "return (",
  "}); (function () {",
  "} function other() {",
  "'use strict'; with ({}) {}",
  "var o = { a: 1, f() { return this.a } }, b = 2; with (o) { a += b; var c = f() } return [o.a, c]",
  "var keys = 1; with ([]) return [keys, length]",
  "var s = ''; a: for (var i = 0; i < 3; i++) for (;;) { s += i; if (i) break a; continue a } b: { break b } return s",
  "var s = ''; for (var x of [1, 2, 3]) switch (x) { default: s += 'd'; case 1: s += 1; continue; case 2: } return s",
  "var f = []; for (let i = 0; i < 3; i++) { const j = i * 2; f.push(() => i + j) } return f.map(g => g())",
  "var s = ''; for (var k in Object.create({ a: 1 })) s += k; do s += '!'; while (s.length < 3); return s",
  "var log = []; for (;;) try { try { break } finally { log.push(1) } } finally { log.push(2) } return log",
  "try { null.x } catch ({ name }) { return name } finally { 0 }",
  "try { throw 1 } finally { return 2 }",
  "return (function (a, b) { a = 5; arguments[1] = 6; return [...arguments, b] })(1, 2, 3)",
  "{ function inner() { return hoisted() } } function hoisted() { return 1 } return inner()",
  "var { a = 1, b: [c, , ...d], ...e } = { b: 'wxyz', f: 2 }; [a, c] = [c, a]; return [a, c, d, e]",
  "var o = { n: 0, get x() { return ++this.n }, ['a' + 1]: 2, ...[3], __proto__: { p: 4 } }; return [o.x, o.p, o]",
  "var u; u ??= { f() { return this.v }, v: 1 }; return [u?.f(), u.g?.().h, u.w?.x.y, 2 ** 3, String(2n * 3n)]",
  "return [String.raw`\\n${1}`, `a${[1, 2]}b`, /(a)/gi.exec('bA').index, (1, 2), void 0, -'3', 'a' in { a: 1 }]",
  "function P(x) { this.x = new.target === P && x } return new P(1)",
  "var f = (a, b = 1) => 0; return [f.name, f.length, '' + f]",
  "return (function depth(n) { return n && 1 + { depth }.depth(n - 1) })(500)",
  `return ${"[".repeat(110)}${"]".repeat(110)}.length`,
  `class A { static n = 1; f = 2; m() { return this.f } }
   class B extends A { constructor() { super(); this.f++ } m() { return super.m() + B.n } }
   return [new B().m(), new (class extends Error {})('x').message]`,
  `var log = []; function* g() { try { log.push(yield* [1, 2]); yield 3 } finally { log.push('closed') } }
   for (var x of g()) if (log.push(x) > 3) break;
   var [first] = g(); return log`,
];

const WAITING = `return (async () => {
  const log = [], o = { n: 1, add(x) { return this.n + x } };
  async function* numbers() { try { for (let i = 0; ; i++) yield await wait(i) } finally { log.push("closed") } }
  for await (const n of numbers()) if (log.push(n) > 1) break;
  o.n += await wait(2);
  try { await Promise.reject(new RangeError()) } catch (error) { log.push(error.name) } finally { await wait() }
  return [log, o.add(await wait(1)), o.no?.(await wait(log.push("skipped"))), o.n && { a: await wait(4) }];
})()`;

const deployed = new Function("start", "return () => start++")(10);

function outcome(run) {
  try {
    return run();
  } catch (error) {
    return `throws ${error.name}`;
  }
}

export async function work(pause) {
  globalThis.planted = "planted";
  const made = BODIES.map(body => [body, outcome(() => Function(body))]);
  const sum = Function.apply(null, ["a, b", "c", "return a + b + c"]);
  deployed();
  await pause();
  return [
    made.map(([body, run]) => [body, typeof run === "string" ? run : outcome(run)]),
    [sum(1, 2, 3), sum.name, sum.length, `${sum}`, sum instanceof Function, deployed()],
    outcome(() => Function("/*", "*/) {")),
    await Function.call(null, "wait", WAITING)(value => pause().then(() => value)),
  ];
}
