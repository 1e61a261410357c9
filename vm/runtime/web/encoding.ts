// Conversions between text and bytes: the encodings of the Encoding standard, and Base64.
// @globals TextDecoder TextEncoder atob btoa

import { DOMException } from "./exceptions.ts";
import { defineInterfaces, isBufferSource, requireArguments, toOptions } from "./idl.ts";

export interface DecoderOptions {
  fatal?: boolean;
  ignoreBOM?: boolean;
}

/** The end of the previous chunk, which must be decoded again with the next. */
interface Carry {
  bytes: ArrayBuffer;
  /** The number of code units that these bytes have already produced. */
  emitted: number;
}

const encodingName = native("encodingName");
const decodeText = native("decodeText");

const ESCAPE = 0x1b;
const CHARACTER_BYTES_MAX = 4;

/** Gives an error the code that it has in Node.js. */
const coded = (error: Error, code: string): Error => Object.assign(error, { code: `ERR_ENCODING_${code}` });

export class TextEncoder {
  get encoding(): string {
    return "utf-8";
  }

  encode(input: unknown = ""): Uint8Array {
    return new Uint8Array(runtime.encodeUtf8(`${input}`));
  }

  encodeInto(source: string, destination: Uint8Array): { read: number; written: number } {
    if (!(destination instanceof Uint8Array)) throw new TypeError("`encodeInto` requires a string and a Uint8Array");
    if (destination.length === 0) return { read: 0, written: 0 };
    // Every code unit takes at least one byte, so later units cannot fit.
    const bytes = new Uint8Array(runtime.encodeUtf8(`${source}`.slice(0, destination.length + 1)));
    let written = Math.min(bytes.length, destination.length);
    while (written < bytes.length && (bytes[written] & 0xc0) === 0x80) written--;
    const whole = bytes.subarray(0, written);
    destination.set(whole);
    return { read: runtime.decodeUtf8(whole).text.length, written };
  }
}

/** Returns a position from which a new decoder reaches the same state as one that has read all the bytes. */
function restartPosition(encoding: string, bytes: Uint8Array, isPartial: boolean): number {
  // The last complete escape sequence selects the character set.
  if (encoding === "iso-2022-jp") return bytes.length < 3 ? 0 : Math.max(0, bytes.lastIndexOf(ESCAPE, -3));
  if (!isPartial) return bytes.length;
  for (let at = bytes.length - 1; at > 0 && at > bytes.length - CHARACTER_BYTES_MAX; at--) {
    if (!decodeText(encoding, bytes.subarray(0, at), true)[2]) return at;
  }
  return 0;
}

export class TextDecoder {
  #encoding: string;
  #fatal: boolean;
  #ignoreBOM: boolean;
  #carry: Carry | undefined;
  #hasStarted = false;

  constructor(label: unknown = "utf-8", options?: DecoderOptions) {
    const encoding = encodingName(`${label}`);
    if (!encoding) throw coded(new RangeError(`"${label}" is not the name of a supported encoding`), "NOT_SUPPORTED");
    const { fatal, ignoreBOM } = toOptions(options);
    this.#encoding = encoding;
    this.#fatal = !!fatal;
    this.#ignoreBOM = !!ignoreBOM;
  }

  get encoding(): string {
    return this.#encoding;
  }

  get fatal(): boolean {
    return this.#fatal;
  }

  get ignoreBOM(): boolean {
    return this.#ignoreBOM;
  }

  decode(input: BufferSource = new ArrayBuffer(0), options?: { stream?: boolean }): string {
    if (!isBufferSource(input)) throw new TypeError("`decode` requires an ArrayBuffer or a view of one");
    const isStreaming = !!options?.stream;
    const bytes = this.#carry ? runtime.joinBytes(this.#carry.bytes, input) : input;
    const { text, isValid, rest, emitted = 0 } = this.#decode(bytes, isStreaming);
    const isRejected = this.#fatal && !isValid;
    const stripsMark = !this.#hasStarted && !this.#ignoreBOM && text[0] === "\ufeff" && this.#encoding[0] === "u";
    // A decoder is often a module object, and each write to one is stored with the instance.
    if (isStreaming || this.#hasStarted || this.#carry) {
      const continues = isStreaming && !isRejected;
      this.#carry = continues && rest ? { bytes: rest, emitted } : undefined;
      this.#hasStarted = continues && (this.#hasStarted || text !== "");
    }
    if (isRejected) throw coded(new TypeError(`the data is not valid ${this.#encoding.toUpperCase()}`), "INVALID_ENCODED_DATA");
    return stripsMark ? text.slice(1) : text;
  }

  #decode(
    source: BufferSource,
    isStreaming: boolean,
  ): { text: string; isValid: boolean; rest?: ArrayBuffer; emitted?: number } {
    const encoding = this.#encoding;
    if (encoding === "utf-8") return runtime.decodeUtf8(source, isStreaming);
    const [all, isValid, isPartial] = decodeText(encoding, source, isStreaming);
    const text = all.slice(this.#carry?.emitted);
    if (!isStreaming) return { text, isValid: isValid && !isPartial };
    const bytes = new Uint8Array(runtime.joinBytes(source));
    const rest = bytes.buffer.slice(restartPosition(encoding, bytes, isPartial));
    if (rest.byteLength === 0) return { text, isValid };
    return { text, isValid, rest, emitted: decodeText(encoding, rest, true)[0].length };
  }
}

export function atob(data: unknown): string {
  requireArguments(arguments.length, 1, "atob");
  const bytes = runtime.decodeBase64(`${data}`);
  if (!bytes) throw new DOMException("the string is not valid Base64", "InvalidCharacterError");
  return runtime.decodeLatin1(bytes);
}

export function btoa(data: unknown): string {
  requireArguments(arguments.length, 1, "btoa");
  const bytes = runtime.encodeLatin1(`${data}`);
  if (bytes) return runtime.encodeBase64(bytes);
  throw new DOMException("the string has a character above U+00FF; encode it first", "InvalidCharacterError");
}

defineInterfaces({ TextDecoder, TextEncoder });
runtime.defineGlobals({ atob, btoa });
