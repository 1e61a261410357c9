// Conversions between text and bytes: UTF-8 and Base64.

const UTF8_LABEL = /^[\t\n\f\r ]*(utf-?8|unicode-1-1-utf-8|unicode11utf8|(x-)?unicode20utf8)[\t\n\f\r ]*$/i;

class TextEncoder {
  get encoding(): string {
    return "utf-8";
  }

  encode(input: unknown = ""): Uint8Array {
    return new Uint8Array(runtime.encodeUtf8(`${input}`));
  }

  encodeInto(source: string, destination: Uint8Array): { read: number; written: number } {
    if (typeof source !== "string" || !(destination instanceof Uint8Array)) {
      throw new TypeError("`encodeInto` requires a string and a Uint8Array");
    }
    // Every code unit takes at least one byte, so later units cannot fit.
    const bytes = new Uint8Array(runtime.encodeUtf8(source.slice(0, destination.length + 1)));
    let written = Math.min(bytes.length, destination.length);
    while (written < bytes.length && (bytes[written] & 0xc0) === 0x80) written--;
    const whole = bytes.subarray(0, written);
    destination.set(whole);
    return { read: runtime.decodeUtf8(whole).text.length, written };
  }
}

class TextDecoder {
  #fatal: boolean;
  #ignoreBOM: boolean;
  /** The incomplete character at the end of the previous chunk. */
  #pending: Uint8Array | undefined;
  #hasStarted = false;

  constructor(label: unknown = "utf-8", options?: { fatal?: boolean; ignoreBOM?: boolean }) {
    if (!UTF8_LABEL.test(`${label}`)) throw new RangeError(`the encoding "${label}" is not supported; use "utf-8"`);
    this.#fatal = !!options?.fatal;
    this.#ignoreBOM = !!options?.ignoreBOM;
  }

  get encoding(): string {
    return "utf-8";
  }

  get fatal(): boolean {
    return this.#fatal;
  }

  get ignoreBOM(): boolean {
    return this.#ignoreBOM;
  }

  decode(input: BufferSource = new ArrayBuffer(0), options?: { stream?: boolean }): string {
    const isStreaming = !!options?.stream;
    const bytes = this.#pending ? runtime.joinBytes(this.#pending, input) : input;
    const { text, isValid, rest } = runtime.decodeUtf8(bytes, isStreaming);
    const isRejected = this.#fatal && !isValid;
    const stripsMark = !this.#hasStarted && !this.#ignoreBOM && text[0] === "\ufeff";
    // A decoder is often a module object, and each write to one is stored with the instance.
    if (isStreaming || this.#hasStarted || this.#pending) {
      const continues = isStreaming && !isRejected;
      this.#pending = continues && rest ? new Uint8Array(rest) : undefined;
      this.#hasStarted = continues && (this.#hasStarted || text !== "");
    }
    if (isRejected) throw new TypeError("the data is not valid UTF-8");
    return stripsMark ? text.slice(1) : text;
  }
}

function atob(data: unknown): string {
  if (arguments.length === 0) throw new TypeError("`atob` requires a string");
  const bytes = runtime.decodeBase64(`${data}`);
  if (!bytes) throw new DOMException("the string is not valid Base64", "InvalidCharacterError");
  return runtime.decodeLatin1(bytes);
}

function btoa(data: unknown): string {
  if (arguments.length === 0) throw new TypeError("`btoa` requires a string");
  const bytes = runtime.encodeLatin1(`${data}`);
  if (bytes) return runtime.encodeBase64(bytes);
  throw new DOMException("the string has a character above U+00FF; encode it first", "InvalidCharacterError");
}

runtime.defineGlobals({ TextEncoder, TextDecoder, atob, btoa });
