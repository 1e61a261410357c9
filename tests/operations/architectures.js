// Workers that keep results in their state which could depend on the processor or the C library.
import { step, until, workflow } from "troupe";

const EDGES = [0, -0, 1, -1, 0.5, -2.5, 2 ** 31, -(2 ** 31) - 1, 2 ** 53, 2 ** 63, -(2 ** 64), 1e21, 1e300, 5e-324, Infinity, -Infinity, NaN];
const ARRAYS = [Int8Array, Uint8ClampedArray, Int16Array, Uint32Array, Int32Array, Float32Array, Float64Array];

const numbers = seed => [...EDGES, ...Array.from({ length: 100 }, (_, n) => Math.sin(seed + n) * 10 ** (n % 25 - 12))];
const bytes = array => [...new Uint8Array(array.buffer)].join();

const PROBES = {
  math: seed => Object.getOwnPropertyNames(Math)
    .filter(name => typeof Math[name] === "function" && name !== "sumPrecise")
    .map(name => numbers(seed).map((x, n) => Math[name](x, n % 2 ? seed / 7 : EDGES[n % EDGES.length]))),
  operators: () => EDGES.flatMap(x => EDGES.map(y => [x * y + x, x - y, x / y, x % y, x ** y, x << y, x >>> y, Math.min(x, y)])),
  arrays(seed) {
    const payloads = new Float64Array(new BigUint64Array([0x7ff0000000000001n, 0xfff8000000000123n]).buffer);
    const values = [...numbers(seed), ...payloads, payloads[0] + payloads[1], ...EDGES.map(x => x / x)];
    const view = new DataView(new ArrayBuffer(8 * values.length));
    values.forEach((x, n) => view.setFloat64(8 * n, x));
    return [bytes(view), new Set(values), ...ARRAYS.map(Type => bytes(new Type(values)) + bytes(new Type(values).sort()))];
  },
  formatting: seed => numbers(seed).map(x => [
    Number(`${x}`), x.toFixed(20), x.toPrecision(21), x.toExponential(), x.toString(7), new Date(x),
    Number.isInteger(x) && (BigInt(x) ** 3n / 1234567890123456789012n).toString(36),
  ]),
  patterns: seed => [/(?<=\.)(\d)\d*?\1/g, /\p{Lu}\p{Ll}+/gu, /ß|k|σ/giu, /(?<sign>[+-])\d{2,}\b/g]
    .map(pattern => [...`Straße ΟΔΟΣ K 😀 ${numbers(seed)}`.matchAll(pattern)].map(match => [match.index, ...match])),
};

export const Numbers = workflow(class {
  #results = [];

  run() { return until(() => false); }

  probe(seed) {
    for (const probe of Object.values(PROBES)) this.#results.push(probe(seed));
  }
});

// 0 / 0 has its sign bit set on x86-64 and clear on arm64.
const nan = ({ zero, negate }) => negate ? -(zero / zero) : zero / zero;

export const NanInTree = act((self, { config }) => withState(() => 0, state => sequence(() => [
  modifyState(state, computeState([config], input => () => nan(input))),
  whileLoop(() => waitFor(() => true)),
])));

export const NanInStep = workflow(class {
  seed = 0;

  run(input) {
    return step("wait", async () => {
      const value = nan(input);
      await step("compute", async () => value);
      await until(() => false);
    }, { rerun: true, retry: { attempts: 2 } });
  }

  probe(seed) { this.seed = seed; }
});
