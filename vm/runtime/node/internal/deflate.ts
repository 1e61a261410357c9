// The formats around DEFLATE, for `node:zlib` and the compression streams.
//
// The built-in functions keep no state, so that nothing native must be stored between turns. A compressor therefore
// collects its input, and a decompressor starts again from the first byte.

import { joinAll } from "../../web/bytes.ts";

const deflate = native("deflate");
const inflate = native("inflate");
const crc32 = native("crc32");
const adler32 = native("adler32");

export type Format = "gzip" | "deflate" | "deflate-raw";

const STORED_BLOCK_MAX = 0xffff;
/** Up to this size, a decompressor runs for every chunk. Later it waits for the input to double, to bound the work. */
const EAGER_BYTES_MAX = 32 * 1024;
const GZIP_FLAGS = { checksum: 2, extra: 4, name: 8, comment: 16 };

const join = (parts: BufferSource[]): Uint8Array => new Uint8Array(joinAll(parts));
const littleEndian = (value: number): Uint8Array => Uint8Array.of(value, value >>> 8, value >>> 16, value >>> 24);

function dataError(message: string): Error {
  return Object.assign(new Error(message), { errno: -3, code: "Z_DATA_ERROR" });
}

function headerOf(format: Format, level: number): Uint8Array {
  if (format === "gzip") return Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, level === 9 ? 2 : level < 2 ? 4 : 0, 3);
  if (format === "deflate") return Uint8Array.of(0x78, level < 2 ? 0x01 : level < 6 ? 0x5e : level === 6 ? 0x9c : 0xda);
  return new Uint8Array(0);
}

/** The checksum and length that follow the data. */
class Trailer {
  #format: Format;
  #checksum: number;
  #length = 0;

  constructor(format: Format) {
    this.#format = format;
    this.#checksum = format === "gzip" ? 0 : 1;
  }

  add(data: BufferSource): this {
    if (this.#format === "gzip") this.#checksum = crc32(data, this.#checksum);
    if (this.#format === "deflate") this.#checksum = adler32(data, this.#checksum);
    this.#length += data.byteLength;
    return this;
  }

  bytes(): Uint8Array {
    if (this.#format === "gzip") return join([littleEndian(this.#checksum), littleEndian(this.#length)]);
    return this.#format === "deflate" ? littleEndian(this.#checksum).reverse() : new Uint8Array(0);
  }
}

export class Compressor {
  #level: number;
  #header: Uint8Array[];
  #trailer: Trailer;
  #pending: ArrayBuffer[] = [];

  constructor(format: Format, level: number = 6) {
    this.#level = level;
    this.#header = [headerOf(format, level)];
    this.#trailer = new Trailer(format);
  }

  write(chunk: BufferSource): Uint8Array {
    this.#pending.push(runtime.joinBytes(chunk));
    this.#trailer.add(chunk);
    return new Uint8Array(0);
  }

  /** Returns the input so far in blocks that are not compressed, because `deflate` can only end a stream. */
  flush(): Uint8Array {
    const data = join(this.#pending.splice(0));
    const parts = this.#header.splice(0);
    for (let at = 0; at < data.length; at += STORED_BLOCK_MAX) {
      const block = data.subarray(at, at + STORED_BLOCK_MAX);
      parts.push(Uint8Array.of(0), littleEndian(block.length | (~block.length << 16)), block);
    }
    return join([...parts, Uint8Array.of(0, 0, 0, 0xff, 0xff)]);
  }

  end(): Uint8Array {
    return join([...this.#header, deflate(join(this.#pending.splice(0)), this.#level), this.#trailer.bytes()]);
  }
}

/** Returns the length of the header, which exceeds that of the input if it is incomplete. */
function headerLength(format: Format, input: Uint8Array): number {
  if (format === "deflate-raw") return 0;
  if (input.length < 2) return Infinity;
  if (format === "deflate") {
    if ((input[0] * 256 + input[1]) % 31 !== 0) throw dataError("incorrect header check");
    if ((input[0] & 15) !== 8 || input[0] >> 4 > 7) throw dataError("unknown compression method");
    if (input[1] & 32) throw Object.assign(new Error("Missing dictionary"), { errno: 2, code: "Z_NEED_DICT" });
    return 2;
  }
  if (input[0] !== 0x1f || input[1] !== 0x8b) throw dataError("incorrect header check");
  if (input.length < 12) return Infinity;
  const flags = input[3];
  if (input[2] !== 8 || flags >> 5) throw dataError("unknown compression method");
  let length = flags & GZIP_FLAGS.extra ? 12 + input[10] + input[11] * 256 : 10;
  for (const text of [GZIP_FLAGS.name, GZIP_FLAGS.comment]) {
    if (flags & text) length = input.indexOf(0, length) + 1 || Infinity;
  }
  return flags & GZIP_FLAGS.checksum ? length + 2 : length;
}

export class Decompressor {
  #format: Format | undefined;
  #joinsMembers: boolean;
  /** The input since the start of the current member. */
  #input: BufferSource[] = [];
  #inputLength = 0;
  #triedLength = 0;
  /** How much of the current member's output has been returned. */
  #returnedLength = 0;
  #isComplete = false;
  /** The number of bytes after the end of the compressed data. */
  excessLength = 0;

  /** Without a format, the first byte decides between gzip and zlib. A gzip file can consist of several members. */
  constructor(format: Format | undefined, joinsMembers: boolean) {
    this.#format = format;
    this.#joinsMembers = joinsMembers;
  }

  write(chunk: BufferSource): Uint8Array {
    this.#input.push(runtime.joinBytes(chunk));
    this.#inputLength += chunk.byteLength;
    const isDue = this.#inputLength <= EAGER_BYTES_MAX || this.#inputLength >= 2 * this.#triedLength;
    return isDue ? this.flush() : new Uint8Array(0);
  }

  flush(): Uint8Array {
    let input: Uint8Array = join(this.#input);
    const output: Uint8Array[] = [];
    while (input.length > 0 && this.#inputLength > this.#triedLength) {
      this.#format ??= input[0] === 0x1f ? "gzip" : "deflate";
      const mayContinue = this.#joinsMembers && this.#format === "gzip" && input[0] !== 0 && this.excessLength === 0;
      const isExcess = this.#isComplete && !mayContinue;
      const length = isExcess ? input.length : this.#readMember(this.#format, input, output);
      if (isExcess) this.excessLength += length;
      if (length === 0) break;
      input = input.subarray(length);
    }
    this.#input = input.length > 0 ? [input] : [];
    this.#inputLength = this.#triedLength = input.length;
    return join(output);
  }

  end(): Uint8Array {
    const output = this.flush();
    if (this.#isComplete) return output;
    throw Object.assign(new Error("unexpected end of file"), { errno: -5, code: "Z_BUF_ERROR" });
  }

  /** Adds the new output, and returns the length of the member, or 0 if it is incomplete. */
  #readMember(format: Format, input: Uint8Array, output: Uint8Array[]): number {
    this.#isComplete = false;
    const start = headerLength(format, input);
    if (start >= input.length) return 0;
    const [data, consumed, status] = inflate(input.subarray(start));
    if (status === "invalid") throw dataError("invalid compressed data");
    output.push(new Uint8Array(data, this.#returnedLength));
    this.#returnedLength = data.byteLength;
    if (status === "incomplete") return 0;
    const trailer = new Trailer(format).add(data).bytes();
    const end = start + consumed + trailer.length;
    if (end > input.length) return 0;
    if (trailer.some((byte, at) => byte !== input[start + consumed + at])) throw dataError("incorrect data check");
    this.#isComplete = true;
    this.#returnedLength = 0;
    return end;
  }
}
