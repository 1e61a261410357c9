// The class `Buffer`. Buffers never share a pool, because an instance would store all of it.

import { numberMethods } from "./buffer_numbers.ts";
import { encodingOf, findEncoding } from "./encodings.ts";
import { coded, invalidType, outOfRange, requireInteger } from "./errors.ts";
import { type Callback, INSPECT, legacyClass } from "./host.ts";

export const LENGTH_MAX = 2 ** 32;
export const INSPECTED_BYTES = 50;

const { fill, indexOf, lastIndexOf } = Uint8Array.prototype;

function requireBytes(name: string, value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value;
  throw invalidType(name, "an instance of Buffer or Uint8Array", value);
}

function part(bytes: Uint8Array, start: number = 0, end: number = bytes.length): Uint8Array {
  return start <= 0 && end >= bytes.length ? bytes : bytes.subarray(Math.max(start, 0), Math.max(end, 0));
}

function bytesOf(value: unknown, encoding: unknown): Uint8Array {
  if (typeof value === "string") return new Uint8Array(encodingOf(encoding).encode(value));
  return requireBytes("value", value);
}

/** Strings compare faster than a loop over the bytes would. */
function compare(left: Uint8Array, right: Uint8Array): number {
  const first = runtime.decodeLatin1(requireBytes("buf1", left));
  const second = runtime.decodeLatin1(requireBytes("buf2", right));
  return first === second ? 0 : first < second ? -1 : 1;
}

function search(bytes: Uint8Array, value: unknown, offset: unknown, encoding: unknown, step: 1 | -1): number {
  if (typeof offset === "string") return search(bytes, value, undefined, offset, step);
  let at = Math.trunc(Number(offset));
  if (Number.isNaN(at)) at = step > 0 ? 0 : bytes.length;
  if (at < 0) at += bytes.length;
  const needle = typeof value === "number" ? Uint8Array.of(value) : bytesOf(value, encoding);
  if (needle.length === 0) return Math.min(Math.max(at, 0), bytes.length);
  if (step > 0) at = Math.max(at, 0);
  const find = step > 0 ? indexOf : lastIndexOf;
  for (; at >= 0 && (at = find.call(bytes, needle[0], at)) >= 0; at += step) {
    let matched = 1;
    while (matched < needle.length && bytes[at + matched] === needle[matched]) matched++;
    if (matched === needle.length) return at;
  }
  return -1;
}

function swap<Bytes extends Uint8Array>(bytes: Bytes, size: number): Bytes {
  if (bytes.length % size !== 0) {
    throw coded(new RangeError(`Buffer size must be a multiple of ${size * 8}-bits`), "ERR_INVALID_BUFFER_SIZE");
  }
  for (let at = 0; at < bytes.length; at += size) bytes.subarray(at, at + size).reverse();
  return bytes;
}

class Bytes extends Uint8Array {
  toString(encoding?: string, start?: number, end?: number): string {
    return encodingOf(encoding).decode(part(this, start, end));
  }

  toJSON(): { type: string; data: number[] } {
    return { type: "Buffer", data: Array.from(this) };
  }

  write(text: string, offset?: number | string, length?: number | string, label?: string): number {
    if (typeof text !== "string") throw invalidType("string", "of type string", text);
    if (typeof offset === "string") return this.write(text, 0, undefined, offset);
    if (typeof length === "string") return this.write(text, offset, undefined, length);
    const room = this.length - requireInteger("offset", offset ?? 0, 0, this.length);
    const { name, encode } = encodingOf(label);
    const bytes = new Uint8Array(encode(text));
    let count = Math.min(room, requireInteger("length", length ?? room, 0, this.length), bytes.length);
    // Only whole characters are written.
    if (name === "utf16le") count -= count % 2;
    if (name === "utf8") while ((bytes[count] & 0xc0) === 0x80) count--;
    this.set(part(bytes, 0, count), offset);
    return count;
  }

  subarray(start?: number, end?: number): Bytes {
    const from = this.length - lengthAfter(this.length, start ?? 0);
    const to = end === undefined ? this.length : this.length - lengthAfter(this.length, end);
    return new Bytes(this.buffer, this.byteOffset + from, Math.max(to - from, 0));
  }

  slice(start?: number, end?: number): Bytes {
    return Bytes.prototype.subarray.call(this, start, end);
  }

  copy(target: Uint8Array, targetStart: number = 0, start: number = 0, end: number = this.length): number {
    for (const [name, value] of [["targetStart", targetStart], ["sourceStart", start], ["sourceEnd", end]] as const) {
      if (value < 0) throw outOfRange(name, ">= 0", value);
    }
    const source = part(this, start, Math.min(end, +start + requireBytes("target", target).length - targetStart));
    if (source.length > 0) target.set(source, targetStart);
    return source.length;
  }

  equals(other: Uint8Array): boolean {
    return this.length === requireBytes("otherBuffer", other).length && compare(this, other) === 0;
  }

  compare(target: Uint8Array, targetStart?: number, targetEnd?: number, start?: number, end?: number): number {
    return compare(part(this, start, end), part(requireBytes("target", target), targetStart, targetEnd));
  }

  fill(value: unknown, start?: number | string, end?: number | string, encoding?: string): this {
    if (typeof start === "string") return this.fill(value, 0, undefined, start);
    if (typeof end === "string") return this.fill(value, start, undefined, end);
    requireInteger("offset", start ?? 0, 0, LENGTH_MAX);
    const range = part(this, start, requireInteger("end", end ?? this.length, 0, this.length));
    if (value === "" || (typeof value !== "string" && !(value instanceof Uint8Array))) {
      fill.call(range, Number(value));
      return this;
    }
    const pattern = bytesOf(value, encoding);
    if (pattern.length === 0) throw coded(new TypeError("The argument 'value' is invalid"), "ERR_INVALID_ARG_VALUE");
    range.set(part(pattern, 0, range.length));
    for (let filled = pattern.length; filled < range.length; filled *= 2) range.copyWithin(filled, 0, filled);
    return this;
  }

  indexOf(value: unknown, offset?: number | string, encoding?: string): number {
    return search(this, value, offset, encoding, 1);
  }

  lastIndexOf(value: unknown, offset?: number | string, encoding?: string): number {
    return search(this, value, offset, encoding, -1);
  }

  includes(value: unknown, offset?: number | string, encoding?: string): boolean {
    return search(this, value, offset, encoding, 1) >= 0;
  }

  swap16(): this {
    return swap(this, 2);
  }

  swap32(): this {
    return swap(this, 4);
  }

  swap64(): this {
    return swap(this, 8);
  }

  inspect(): string {
    const shown = this.toString("hex", 0, INSPECTED_BYTES).replace(/..(?!$)/g, "$& ");
    const more = this.length - INSPECTED_BYTES;
    return `<Buffer ${shown}${more > 0 ? ` ... ${more} more byte${more > 1 ? "s" : ""}` : ""}>`;
  }
}

/** Returns the number of bytes after an index, which counts from the end if it is negative. */
function lengthAfter(length: number, index: number): number {
  const whole = Math.trunc(index) || 0;
  return whole < 0 ? Math.min(-whole, length) : Math.max(length - whole, 0);
}

function from(value: unknown, encodingOrOffset?: unknown, length?: number): Bytes {
  if (typeof value === "string") {
    return new Bytes(encodingOf(typeof encodingOrOffset === "string" && encodingOrOffset).encode(value));
  }
  if (value instanceof ArrayBuffer) {
    const offset = Number(encodingOrOffset) || 0;
    if (offset + (length ?? 0) <= value.byteLength) return new Bytes(value, offset, length);
    throw coded(new RangeError("The range is outside of buffer bounds"), "ERR_BUFFER_OUT_OF_BOUNDS");
  }
  if (typeof value === "object" && value !== null) {
    const source = value as { length?: unknown; type?: unknown; data?: unknown; [Symbol.toPrimitive]?: Callback };
    const inner = source.valueOf?.();
    if (inner && inner !== value && typeof inner !== "number") return from(inner, encodingOrOffset, length);
    if (source.length !== undefined || ArrayBuffer.isView(value)) return new Bytes(value as number[]);
    if (source.type === "Buffer" && Array.isArray(source.data)) return new Bytes(source.data);
    const text = source[Symbol.toPrimitive]?.("string");
    if (typeof text === "string") return from(text, encodingOrOffset);
  }
  throw invalidType("value", "a string, Buffer, ArrayBuffer, Array or array-like object", value);
}

function alloc(size: number, value?: unknown, encoding?: string): Bytes {
  if (typeof size !== "number") throw invalidType("size", "of type number", size);
  if (!(size >= 0 && size <= LENGTH_MAX)) throw outOfRange("size", `>= 0 && <= ${LENGTH_MAX}`, size);
  const bytes = new Bytes(size);
  return value === undefined || size === 0 ? bytes : bytes.fill(value, 0, bytes.length, encoding);
}

function concat(list: readonly Uint8Array[], length?: number): Bytes {
  if (!Array.isArray(list)) throw invalidType("list", "an instance of Array", list);
  const total = list.reduce((sum: number, bytes: unknown): number => sum + requireBytes("list", bytes).length, 0);
  const joined = alloc(list.length === 0 ? 0 : (length ?? total));
  for (let at = 0, offset = 0; at < list.length && offset < joined.length; offset += list[at++].length) {
    joined.set(part(list[at], 0, joined.length - offset), offset);
  }
  return joined;
}

function byteLength(value: string | BufferSource, label?: string): number {
  if (typeof value === "string") return (findEncoding(label) ?? encodingOf("utf8")).encode(value).byteLength;
  if (value instanceof ArrayBuffer || ArrayBuffer.isView(value)) return value.byteLength;
  throw invalidType("string", "a string, Buffer or ArrayBuffer", value);
}

function copyBytesFrom(view: Uint8Array, offset: number = 0, length: number = view.length): Bytes {
  return new Bytes(runtime.joinBytes(view.subarray(offset, offset + length)));
}

const statics = {
  poolSize: 8192,
  from,
  of: (...bytes: number[]): Bytes => new Bytes(bytes),
  alloc,
  allocUnsafe: (size: number): Bytes => alloc(size),
  allocUnsafeSlow: (size: number): Bytes => alloc(size),
  copyBytesFrom,
  concat,
  compare,
  byteLength,
  isBuffer: (value: unknown): value is Bytes => value instanceof Bytes,
  isEncoding: (label: unknown): boolean => findEncoding(label) !== undefined,
};

const constructor = legacyClass(Bytes, function Buffer(value: unknown, encodingOrOffset?: unknown, length?: number) {
  return typeof value === "number" ? alloc(value) : from(value, encodingOrOffset, length);
});

const { prototype } = Bytes;
Object.assign(prototype, numberMethods, { toLocaleString: prototype.toString, [INSPECT]: prototype.inspect });

// Node.js does not document `utf8Slice`, `utf8Write` and their like, but packages call them.
for (const name of ["ascii", "base64", "base64url", "hex", "latin1", "ucs2", "utf8"]) {
  Object.assign(prototype, {
    [`${name}Slice`](this: Uint8Array, start?: number, end?: number): string {
      return prototype.toString.call(this, name, start, end);
    },
    [`${name}Write`](this: Bytes, text: string, offset?: number, length?: number): number {
      return prototype.write.call(this, text, offset, length && Math.min(length, this.length), name);
    },
  });
}

export type Buffer = Bytes;
export const Buffer: typeof statics & { prototype: Bytes } = Object.assign(constructor, statics);
Object.setPrototypeOf(Buffer, Uint8Array);

/** Returns a buffer that shares the memory of a view, or has the bytes of a string. */
export function toBuffer(name: string, data: unknown, encoding?: string): Bytes {
  if (ArrayBuffer.isView(data)) return new Bytes(data.buffer as ArrayBuffer, data.byteOffset, data.byteLength);
  if (typeof data === "string" || data instanceof ArrayBuffer) return from(data, encoding);
  throw invalidType(name, "a string, Buffer, TypedArray, DataView or ArrayBuffer", data);
}
