// One kind of operation each, as parsers, validators and SDKs use them. A function does its work once, on ordinary sizes.
import { Buffer } from "node:buffer";

const range = length => Array.from({ length }, (_, at) => at);
const numbers = range(200), words = numbers.map(at => `word${at * 7919 % 1000}`), sentence = words.join(" ");
const accented = `${sentence} café`, page = sentence.repeat(40), pageBytes = new TextEncoder().encode(page);
const record = () => ({ id: "chatcmpl-1", object: "chunk", created: 1790000000, choices: [{ index: 0, delta: { content: "Hi" } }] });
const records = numbers.map(record), json = JSON.stringify(records), wide = Object.fromEntries(words.map((word, at) => [word, at]));
const base64 = Buffer.from(pageBytes).toString("base64"), decoder = new TextDecoder(), encoder = new TextEncoder();
const each = f => () => {
  let last;
  for (let at = 0; at < 200; at++) last = f(at);
  return last;
};

class Point {
  #z = 0;
  constructor(x, y) { this.x = x; this.y = y; }
  get sum() { return this.x + this.y + this.#z; }
  moved(by) { this.#z += by; return this.#z; }
}
class Labelled extends Point {
  constructor(x) { super(x, x); this.label = "a"; }
}
class Failure extends Error {}
function* counted() { for (let at = 0; at < 200; at++) yield at; }
async function* streamed() { for (let at = 0; at < 200; at++) yield at; }
const add = (a, b) => a + b;
function sumOfArguments() { return arguments[0] + arguments.length; }

function scan(items) {
  let count = 0;
  for (let at = 0; at < items.length; at++) if (items[at] === 32) count++;
  return count;
}
function fill(items) {
  for (let at = 0; at < items.length; at++) items[at] = at & 127;
  return items[5];
}

export const operations = {
  "array read": () => scan(numbers),
  "array write": () => fill(numbers.slice()),
  "array push": () => { const list = []; return each(at => list.push(at))(); },
  "array shift": () => { const list = numbers.slice(); return each(() => list.shift())(); },
  "array map and filter": () => numbers.map(it => it + 1).filter(it => it % 2).length,
  "array for-of": () => { let sum = 0; for (const it of numbers) sum += it; return sum; },
  "array spread": () => [...numbers, ...numbers].length,
  "array slice and concat": () => numbers.slice(1).concat(numbers).length,
  "array splice": () => { const list = numbers.slice(); return each(at => list.splice(at >> 1, 1, at).length)(); },
  "array includes": each(at => words.includes(words[at >> 3])),
  "array join": () => words.join(",").length,
  "array sort": () => words.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0))[0],
  "array from": () => Array.from(words).length,
  "array destructuring": each(at => { const [a, b] = [at, 1]; return a + b; }),
  "bytes read": () => scan(pageBytes.subarray(0, 200)),
  "bytes write": () => fill(new Uint8Array(200)),
  "bytes subarray": each(at => pageBytes.subarray(at, at + 200).length),
  "bytes slice": each(at => pageBytes.slice(at, at + 200).length),
  "bytes set": () => { const target = new Uint8Array(pageBytes.length); target.set(pageBytes); return target[9]; },
  "bytes indexOf": () => pageBytes.indexOf(10),
  "bytes for-of": () => { let sum = 0; for (const it of pageBytes.subarray(0, 200)) sum += it; return sum; },
  "words write": () => fill(new Int32Array(200)),
  "data view": () => { const view = new DataView(new ArrayBuffer(800)); return each(at => { view.setUint32(4 * at, at); return view.getUint32(4 * at); })(); },
  "decode short": each(at => decoder.decode(pageBytes.subarray(at, at + 200)).length),
  "decode long": () => decoder.decode(pageBytes).length,
  "encode long": () => encoder.encode(page).length,
  "base64 encode": () => Buffer.from(pageBytes).toString("base64").length,
  "base64 decode": () => Buffer.from(base64, "base64").length,
  "object literal": each(at => ({ id: at, name: "a", tags: [] }).id),
  "object spread": each(at => ({ ...records[at], id: at }).id),
  "object assign": each(at => Object.assign({}, records[at]).id),
  "object rest": each(at => { const { id, ...rest } = records[at]; return id.length + rest.created; }),
  "object keys": each(at => Object.keys(records[at]).length),
  "object entries": () => Object.entries(wide).length,
  "object for-in": each(at => { let count = 0; for (const key in records[at]) count += key.length; return count; }),
  "object as dictionary": () => { const counts = {}; return each(at => counts[words[at]] = (counts[words[at]] ?? 0) + 1)(); },
  "object hasOwnProperty": each(at => Object.prototype.hasOwnProperty.call(records[at], "choices")),
  "object defineProperty": each(at => Object.defineProperty({}, "name", { value: at }).name),
  "object toString": each(at => Object.prototype.toString.call(records[at])),
  "property path": each(at => records[at].choices[0].delta?.content),
  "structuredClone": () => structuredClone(records).length,
  "call": each(at => add(at, 1)),
  "call and apply": each(at => add.call(null, at, add.apply(null, [at, 1]))),
  "call with spread": each(at => ((...rest) => add(...rest))(at, 1)),
  "call with arguments": each(at => sumOfArguments(at, 1)),
  "bind": each(at => add.bind(null, at)(1)),
  "closure": each(at => { let own = at; return (() => ++own)(); }),
  "new": each(at => new Point(at, 1).x),
  "new derived": each(at => new Labelled(at).x),
  "getter": () => { const point = new Point(1, 2); return each(() => point.sum)(); },
  "private field": () => { const point = new Point(1, 2); return each(at => point.moved(at))(); },
  "throw": each(at => { try { throw new Failure("no"); } catch { return at; } }),
  "try": each(at => { try { return at; } finally { add(at, 1); } }),
  "generator": () => [...counted()].length,
  "proxy": () => { const proxy = new Proxy(wide, { get: (target, key) => target[key] }); return each(at => proxy[words[at]])(); },
  "map": () => { const map = new Map(); return each(at => map.set(words[at], at).get(words[at >> 1]))(); },
  "set": () => new Set(words).size,
  "weak map": () => { const map = new WeakMap(); return each(at => map.set(records[at], at).get(records[at >> 1]))(); },
  "string append": () => { let text = ""; return each(at => (text += words[at]).length)(); },
  "string template": each(at => `${words[at]}: ${at}`.length),
  "string index": each(at => sentence[at] === " "),
  "string charCodeAt": each(at => accented.charCodeAt(at)),
  "string slice": each(at => sentence.slice(at, at + 30).length),
  "string startsWith": each(at => words[at].startsWith("word1")),
  "string indexOf": () => page.indexOf("\n\n"),
  "string split": () => sentence.split(" ").length,
  "string replace": () => accented.replaceAll(" ", "_").length,
  "string case and trim": each(at => words[at].toUpperCase().trim()),
  "regexp test": each(at => /^[a-z]+\d{1,3}$/.test(words[at])),
  "regexp exec": each(at => /^([a-z]+)(\d+)$/.exec(words[at])[2]),
  "regexp replace": () => sentence.replace(/\d+/g, digits => digits.length).length,
  "regexp search": () => /[&<>"']/.test(page),
  "number to string": each(at => String(at * 1.19).length),
  "number toFixed": each(at => (at * 1.19).toFixed(2)),
  "number parse": each(at => Number(`${at}.5`)),
  "math": each(at => Math.max(Math.floor(at / 3), Math.round(at / 7))),
  "bigint": each(at => Number(BigInt(at) * 12345678901234567890n % 97n)),
  "date": each(at => new Date(1790000000000 + at).toISOString()),
  "url": each(at => new URL(`https://example.com/a/${at}?b=1`).pathname),
  "json parse": () => JSON.parse(json).length,
  "json stringify": () => JSON.stringify(records).length,
  "await": async () => { let last; for (let at = 0; at < 200; at++) last = await (async () => at)(); return last; },
  "promise then": () => numbers.reduce((chain, at) => chain.then(() => new Promise(resolve => resolve(at))), Promise.resolve()),
  "promise all": async () => (await Promise.all(numbers.map(async at => at))).length,
  "async generator": async () => { let last; for await (last of streamed()); return last; },
  async "transform stream"() {
    let last;
    for await (last of ReadableStream.from(numbers).pipeThrough(new TransformStream({ transform: (it, next) => next.enqueue(it) })));
    return last;
  },
};
