// The source of program.bin. Each probe uses one family of instructions or built-ins.
"use edition 2";

const numbers = () => Array.from({ length: 200 }, (_, at) => (at * 37) % 101);
const record = () => Object.fromEntries(numbers().map((value, at) => [`key${at}`, { value }]));

class Shape {
  #side = 2;
  get area() { return this.#side ** 2; }
  grow(by = 1) { this.#side += by; return this; }
}
class Square extends Shape {
  grow(...by) { return super.grow(...by); }
}

function* count(to) {
  for (let at = 0; at < to; at++) yield at;
}

const probes = {
  arithmetic() {
    let total = 0;
    for (let at = 1; at < 500; at++) total += at % 3 ? Math.sqrt(at) : at << 2;
    return total;
  },
  properties() {
    const all = { ...record() };
    for (const key in all) if (all[key]?.value % 2) delete all[key];
    return Object.entries(all).length;
  },
  classes: () => numbers().map(by => new Square().grow(by)).filter(it => it instanceof Shape && it.area > 50).length,
  arrays: () => numbers().toSorted((a, b) => a - b).flatMap(it => [it, it]).slice(5).reverse().indexOf(7),
  strings: () => numbers().reduce((text, it) => `${text},é${it}`, "").toUpperCase().split(",").join("").padEnd(900).trim().length,
  patterns: () => [...numbers().join(" ").replace(/(\d)(\d)/g, "$2$1").matchAll(/\b1\d*/g)].length,
  collections: () => new Map([...new Set(numbers())].map(it => [String(it), it])).size,
  json: () => Object.keys(JSON.parse(JSON.stringify(structuredClone(record())))).length,
  bytes: () => new TextDecoder().decode(Uint8Array.from(numbers()).slice(3).fill(65, 0, 50)).length,
  bigints: () => String(numbers().reduce((product, it) => product * BigInt(it + 1), 1n)).length,
  dates: () => numbers().map(days => Date.parse(new Date(days * 864e5).toISOString())).at(-1),
  generators: () => [...count(200)].length,
  promises: async () => (await Promise.allSettled(numbers().map(async it => { if (await it) throw new Error("no"); }))).length,
  steps: () => saga(async () => (await Promise.all([...count(20)].map(it => step(`step ${it}`, () => it, { undo() {} })))).length),
};

export const Probe = act(async (self, { config }) => probes[config]());
