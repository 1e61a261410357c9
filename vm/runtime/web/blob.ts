// `Blob` and `File`. Their bytes are in the heap, and are never modified, so they may be shared.
// @globals Blob File
// @triggers fetch+.blob Request+.blob Response+.blob

import { joinAll } from "./bytes.ts";
import { timeStamp } from "./clock.ts";
import { defineInterfaces, isBufferSource, isObject, requireArguments, toChoice, toOptions, toText } from "./idl.ts";
import { optional, required } from "./optional.ts";
import type { ReadableStream } from "./streams.ts";

interface BlobOptions {
  endings?: string;
  type?: string;
}

export interface BlobSupport {
  Blob: typeof Blob;
  bytesOf: typeof bytesOf;
}

let readBytes: (value: object) => ArrayBuffer | undefined;

/** Returns the bytes of a blob, which must not be modified, or `undefined` for any other value. */
export function bytesOf(value: unknown): ArrayBuffer | undefined {
  return isObject(value) ? readBytes(value) : undefined;
}

function toParts(parts: unknown): (string | BufferSource)[] {
  if (!isObject(parts)) throw new TypeError("the parts of a blob must be a list");
  const converted: (string | BufferSource)[] = [];
  for (const part of parts as Iterable<unknown>) {
    converted.push(isBufferSource(part) ? part : (bytesOf(part) ?? `${part}`));
  }
  return converted;
}

function toType(type: unknown = ""): string {
  const text = `${type}`;
  return /[^ -~]/.test(text) ? "" : text.toLowerCase();
}

/** Rounds to the nearest integer, and to the even one in a tie. */
function toPosition(value: number): number {
  const rounded = Math.round(value);
  return rounded - value === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

export class Blob {
  #bytes: ArrayBuffer;
  #type: string;

  static {
    readBytes = value => (#bytes in value ? value.#bytes : undefined);
  }

  constructor(parts: unknown = [], options?: BlobOptions) {
    const given = toParts(parts);
    const { endings = "transparent" } = toOptions(options);
    const isNative = toChoice(endings, ["transparent", "native"], "endings") === "native";
    this.#type = toType(options?.type);
    const encode = (text: string): ArrayBuffer => runtime.encodeUtf8(isNative ? text.replace(/\r\n?/g, "\n") : text);
    this.#bytes = joinAll(given.map(part => (typeof part === "string" ? encode(part) : part)));
  }

  get size(): number {
    return this.#bytes.byteLength;
  }

  get type(): string {
    return this.#type;
  }

  slice(start: number = 0, end: number = Infinity, type?: string): Blob {
    return new Blob([new Uint8Array(this.#bytes).subarray(toPosition(start), toPosition(end))], { type });
  }

  stream(): ReadableStream<Uint8Array> {
    return required("ReadableStream").fromContent(this.#bytes);
  }

  async text(): Promise<string> {
    const { text } = runtime.decodeUtf8(this.#bytes);
    return text[0] === "\ufeff" ? text.slice(1) : text;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return runtime.joinBytes(this.#bytes);
  }

  async bytes(): Promise<Uint8Array> {
    return new Uint8Array(runtime.joinBytes(this.#bytes));
  }
}

export class File extends Blob {
  #name: string;
  #lastModified: number;

  constructor(parts: unknown, name: unknown, options?: BlobOptions & { lastModified?: number }) {
    requireArguments(arguments.length, 2, "File");
    super(parts ?? null, options);
    this.#name = toText(name);
    const { lastModified = timeStamp() } = toOptions(options);
    this.#lastModified = Number.isFinite(+lastModified) ? Math.trunc(lastModified) : 0;
  }

  get name(): string {
    return this.#name;
  }

  get lastModified(): number {
    return this.#lastModified;
  }
}

optional.Blob = { Blob, bytesOf };
defineInterfaces({ Blob, File });
