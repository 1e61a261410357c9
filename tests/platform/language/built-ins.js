// The built-ins that are newer than Node.js 20. Each case is a function and its result, or the name of its error.

const bytes = Uint8Array.of(251, 255, 0, 16);

function* count(log) {
  try {
    for (let n = 0; ; n++) yield n;
  } finally {
    log.push("closed");
  }
}

const CASES = [
  [() => new Map([[1, 2], [3, 4]]).values().map((n, at) => n + at).toArray(), [2, 5]],
  [() => "a1b2".matchAll(/\d/g).reduce((text, [digit]) => text + digit, ""), "12"],
  [() => Iterator.from({ next: () => ({ value: 1 }) }).flatMap(n => [n, 0]).take(3).toArray(), [1, 0, 1]],
  [() => [[1, 2].values().some(n => n > 1), [1, 2].values().every(n => n > 1), [1, 2].values().find(n => n > 1)],
    [true, false, 2]],
  [() => [[].keys() instanceof Iterator, `${[].keys().drop(1)}`], [true, "[object Iterator Helper]"]],
  [() => [].keys().take(-1), "RangeError"],
  [() => new Iterator(), "TypeError"],
  [async pause => {
    const log = [], odd = count(log).filter(n => n % 2).drop(1).take(2);
    log.push(odd.next().value);
    await pause();
    odd.forEach(n => log.push(n));
    return log;
  }, [3, 5, "closed"]],
  [() => Promise.try((a, b) => a + b, 1, 2), 3],
  [() => Promise.try(() => JSON.parse("")).catch(error => [error.name]), ["SyntaxError"]],
  [() => {
    const sources = [], text = '{"a\\":" : [276098106012345678, "\\u00e9\\"é:", {"b":1, "b":-1.0E2}], "7":null}';
    JSON.parse(text, (_, value, { source }) => (sources.push(source ?? "none"), value));
    return sources;
  }, ["null", "276098106012345678", '"\\u00e9\\"é:"', "-1.0E2", "none", "none", "none"]],
  [() => JSON.parse("[1, 2]", function (key, value, { source }) {
    if (key === "0") this[1] = 3;
    return source ?? value;
  }), ["1", 3]],
  [async pause => {
    const id = JSON.rawJSON(276098106012345678n);
    await pause();
    return [JSON.stringify({ id }), JSON.isRawJSON(id), JSON.isRawJSON({ ...id })];
  }, ['{"id":276098106012345678}', true, false]],
  [() => JSON.rawJSON("[]"), "SyntaxError"],
  [() => RegExp.escape("a.b-c \n\ud800😀"), "\\x61\\.b\\x2dc\\x20\\n\\ud800😀"],
  [pause => Array.fromAsync([pause().then(() => 1), 2], async (n, at) => n + at), [1, 3]],
  [() => Array.fromAsync({ length: 1, 0: Promise.resolve(1) }), [1]],
  [() => [1.337, 2049, 2051, 65_519, 2 ** -25, 3 * 2 ** -25].map(Math.f16round),
    [1.3369140625, 2048, 2052, 65_504, 0, 2 ** -23]],
  [() => {
    const view = new DataView(new ArrayBuffer(2));
    view.setFloat16(0, -2, true);
    return [view.getUint8(1), view.getFloat16(0, true)];
  }, [0xc0, -2]],
  [() => [new TypeError(), new DOMException(), Object.create(Error.prototype), null].map(Error.isError),
    [true, true, false, false]],
  [() => [bytes.toBase64(), bytes.toBase64({ alphabet: "base64url", omitPadding: true }), bytes.subarray(1).toHex()],
    ["+/8AEA==", "-_8AEA", "ff0010"]],
  [() => [...Uint8Array.fromBase64("+/8A\nEA"), ...Uint8Array.fromHex("fF10")], [251, 255, 0, 16, 255, 16]],
  [() => Uint8Array.fromBase64("EB==", { lastChunkHandling: "strict" }), "SyntaxError"],
  [() => Uint8Array.fromHex("0g"), "SyntaxError"],
  [() => [new Uint8Array(4).setFromBase64("Zm9v YmFy"), new Uint8Array(1).setFromHex("aabb")],
    [{ read: 4, written: 3 }, { read: 2, written: 1 }]],
  [() => [Symbol.dispose.description, typeof Symbol.asyncDispose], ["Symbol.dispose", "symbol"]],
  [async pause => {
    const reference = new WeakRef({ kept: true }), registry = new FinalizationRegistry(() => {});
    registry.register(reference, 1, bytes);
    await pause();
    return [reference.deref(), registry.unregister(bytes), registry.unregister(bytes)];
  }, [{ kept: true }, true, false]],
  [() => new WeakRef(1), "TypeError"],
];

export async function work(pause) {
  const results = [];
  for (const [run] of CASES) {
    try {
      results.push(await run(pause));
    } catch (error) {
      results.push(error.name);
    }
  }
  return results;
}

export const expected = CASES.map(([, result]) => result);
