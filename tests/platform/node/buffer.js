// `node:buffer`, the global `Buffer` and `node:string_decoder`.

import buffer, { isAscii, isUtf8 } from "node:buffer";
import { StringDecoder } from "node:string_decoder";

const outcome = run => {
  try {
    return run();
  } catch (error) {
    return [error.name, error.code];
  }
};

const ENCODINGS = ["utf8", "UTF-16LE", "latin1", "ascii", "base64", "base64url", "hex"];
const TEXTS = ["", "héllo €😀", "\ufeffa\ud800", "YQ==YQ", "_-8 \n+/a", "0aFf1", "12zz34", "abcde"];

function numbers() {
  const bytes = Buffer.alloc(12, "fe01a3", "hex").subarray(1);
  return Object.keys(Buffer.prototype).filter(name => /^read./.test(name)).sort().map(name => {
    const value = bytes[name](2, 5);
    const target = Buffer.alloc(10);
    return [name, `${value}`, target[name.replace("read", "write")](value, 1, 5), target.toString("hex")];
  });
}

function decode(encoding, bytes, size) {
  const decoder = new StringDecoder(encoding);
  const parts = [];
  for (let at = 0; at < bytes.length; at += size) parts.push(decoder.write(bytes.subarray(at, at + size)));
  return [...parts, decoder.end()].join("");
}

export async function work(pause) {
  const text = Buffer.from("one two € two");
  const shared = text.slice(4, -4);
  const decoder = new StringDecoder();
  const first = decoder.write(new Uint8Array([0x61, 0xe2, 0x82]));
  await pause();
  shared[0] = 84;
  const wide = Buffer.from("a€😀ü😀z", "utf16le");
  const sources = [[1, 257], new Uint16Array([258]), text.toJSON(), new String("s"), { length: 1 }];
  const small = Buffer.alloc(5);
  return {
    shared: [text.toString(), shared instanceof Buffer, first, decoder.end(Buffer.of(0xac, 0xf0))],
    encoded: ENCODINGS.map(name => TEXTS.map(it => Buffer.from(it, name).toString("hex"))),
    decoded: ENCODINGS.map(name => Buffer.from("efbbbf41ff80e282ac3dd800de", "hex").toString(name)),
    chunked: ENCODINGS.map(name => [1, 2, 5].map(size => decode(name, wide, size))),
    numbers: numbers(),
    sources: sources.map(it => Buffer.from(it)),
    view: Buffer.from(new Uint8Array([1, 2, 3, 4]).buffer, 1, 2),
    search: [["two"], ["two", -3], [84], ["€", 2], [""], ["x"], ["6f", "hex"], [Buffer.from("o"), 1], ["o", -99]].map(
      args => [text.indexOf(...args), text.lastIndexOf(...args), text.includes(...args)],
    ),
    written: [small.write("a€€"), `${small}`, small.write("ffff", 4, "hex"), text.copy(small, 2, 1), small],
    ranges: [text.toString("utf8", -1, 3), text.toString("hex", 5, 2), text.subarray(-3).toString(), text.slice(9, 2)],
    joined: [undefined, 2, 6].map(length => Buffer.concat([Buffer.from("ab"), new Uint8Array([99])], length)),
    order: [Buffer.compare(text, small), text.equals(Buffer.from(text)), text.compare(text, 0, 2, 0, 3)],
    filled: [Buffer.alloc(7).fill("€", 1), Buffer.alloc(2, 257), Buffer.from("abcd").swap16()],
    mapped: text.map(it => it & 1),
    kinds: [Buffer.isBuffer(new Uint8Array()), Buffer === buffer.Buffer, Object.prototype.toString.call(text)],
    facts: [Buffer.byteLength("€"), Buffer.byteLength("YQ==", "base64"), Buffer.isEncoding("x")],
    validity: [isUtf8(text), isAscii(text)],
    errors: [
      () => Buffer.from(1),
      () => Buffer.from("a", "klingon"),
      () => Buffer.alloc(-1),
      () => small.readUInt32BE(2),
      () => small.readDoubleLE(),
      () => small.writeUInt8(256),
      () => Buffer.concat(["a"]),
      () => small.swap32(),
    ].map(outcome),
  };
}
