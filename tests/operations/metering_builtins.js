// The probes of metering.py for built-ins and operators. Each repeats one operation until the turn reaches a limit.
import { actor, workflow } from "troupe";

const SIZE = 20_000;
const numbers = () => Array.from({ length: SIZE }, (_, at) => at);
const chain = () => {
  let object = {};
  for (let at = 0; at < 2000; at++) object = Object.create(object);
  return object;
};
const emptied = collection => {
  for (let at = 0; at < SIZE - 1; at++) collection.delete(at);
  return collection;
};

const VALUES = {
  text: "a".repeat(SIZE * 10),
  twin: "a".repeat(SIZE * 10 - 1) + "a",
  needle: "a".repeat(SIZE / 10) + "b",
  wide: "é☃".repeat(SIZE * 5),
  digits: "1".repeat(SIZE * 10),
  spaces: " ".repeat(SIZE * 10),
  array: numbers(),
  holes: Object.assign([], { length: SIZE * 10 }),
  texts: Array(15).fill("a".repeat(SIZE * 10 - 1) + "b"),
  object: Object.fromEntries(numbers().map(at => [`k${at}`, at])),
  chain: chain(),
  map: new Map(numbers().map(at => [at, at])),
  set: new Set(numbers()),
  emptied: emptied(new Set(numbers())),
  bytes: new Uint8Array(SIZE * 10),
  buffer: new ArrayBuffer(SIZE * 10),
  bigint: 7n ** 20_000n,
  pattern: /(a+)b/g,
  date: new Date(0),
  callback: () => 0,
  zero: 0,
  one: 1,
  large: SIZE * 5,
};

const OPERATORS = {
  nothing: () => 0,
  "===": (a, b) => a === b,
  "<": (a, b) => a < b,
  "+": (a, b) => a + b,
  "*": (a, b) => a * b,
  "%": (a, b) => a % b,
  "a[b]": (a, b) => a[b],
  in: (a, b) => b in a,
  instanceof: a => a instanceof Map,
  number: a => +a,
  template: a => `${a}`,
  "[...a]": a => [...a],
  "{...a}": a => ({ ...a }),
  "[first]": ([first]) => first,
  "for in": a => { for (const key in a) return key; return undefined; },
};

const RECEIVERS = {
  String: ["text", "wide", "spaces"], Array: ["array", "holes", "texts"], Object: ["object", "chain"], Map: ["map"],
  Set: ["set", "emptied"], Uint8Array: ["bytes"], ArrayBuffer: ["buffer"], BigInt: ["bigint"], RegExp: ["pattern"],
  Date: ["date"], Number: ["large"], Function: ["callback"],
};
const METHOD_ARGUMENTS = [[], ["twin"], ["needle", "one"], ["callback"], ["zero", "one"], ["large"], ["array"], ["set"]];
const ARGUMENTS = ["text", "wide", "digits", "spaces", "array", "holes", "object", "chain", "set", "bytes", "bigint", "large"]
  .map(name => [name, name === "text" ? "twin" : name]).concat([["object", "twin"], ["chain", "one"], ["emptied"]]);

function functionsOf(object) {
  const names = Object.getOwnPropertyNames(object).filter(name => name !== "constructor");
  return names.filter(name => typeof Object.getOwnPropertyDescriptor(object, name)?.value === "function");
}

/** Lists every operation that the global object leads to, with the values to try it on. */
function* probes() {
  for (const name of Object.keys(OPERATORS)) yield ["operator", name, "", ARGUMENTS];
  for (const global of Object.getOwnPropertyNames(globalThis)) {
    const owner = globalThis[global];
    if (Object(owner) !== owner || owner === globalThis || /^(?!Uint8Array).*\d+(Clamped)?Array$|.Error$/.test(global)) continue;
    if (typeof owner === "function") yield [owner.prototype ? "new" : "call", global, "", ARGUMENTS];
    if (["String", "Number", "BigInt"].includes(global)) yield ["call", global, "", ARGUMENTS];
    for (const name of functionsOf(owner)) yield ["static", global, name, ARGUMENTS];
    const prototype = global === "Uint8Array" ? Object.getPrototypeOf(owner.prototype) : owner.prototype;
    const lists = (RECEIVERS[global] ?? []).flatMap(receiver => METHOD_ARGUMENTS.map(list => [receiver, ...list]));
    for (const name of lists.length > 0 ? functionsOf(prototype) : []) yield ["method", global, name, lists];
  }
}

function operation(kind, global, name) {
  const owner = globalThis[global];
  switch (kind) {
    case "operator": return OPERATORS[global];
    case "new": return (a, b) => new owner(a, b);
    case "call": return owner;
    case "static": return (a, b) => owner[name](a, b);
    default: return (a, b, c) => owner.prototype[name].call(a, b, c);
  }
}

// Computed during the build, whose limits are higher than those of the test's turns.
const LIST = JSON.stringify([...probes()]);

export const Probes = actor(class {
  list() { return LIST; }
}, { budget: 32 });

// A workflow, because the first turn of an actor's method has higher limits.
export const Probe = workflow(async ([kind, global, name, values]) => {
  const run = operation(kind, global, name);
  const [a, b, c] = values.map(value => VALUES[value]);
  for (;;) {
    try { run(a, b, c); } catch { /* A failure must be metered too. */ }
  }
}, { budget: 32 });
