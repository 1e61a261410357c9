// `TextEncoderStream` and `TextDecoderStream`.
// @globals TextDecoderStream TextEncoderStream

import { TextDecoder } from "./encoding.ts";
import type { DecoderOptions } from "./encoding.ts";
import { defineInterfaces } from "./idl.ts";
import { TransformStream } from "./streams.ts";
import type { ReadableStream, WritableStream } from "./streams.ts";

export class TextEncoderStream {
  #transform: TransformStream<unknown, Uint8Array>;

  constructor() {
    // A surrogate pair can be split between two chunks.
    let lead = "";
    this.#transform = new TransformStream({
      transform(chunk, controller) {
        const text = `${lead}${chunk}`;
        lead = (text.charCodeAt(text.length - 1) & 0xfc00) === 0xd800 ? text.slice(-1) : "";
        const whole = lead ? text.slice(0, -1) : text;
        if (whole) controller.enqueue(new Uint8Array(runtime.encodeUtf8(whole)));
      },
      flush(controller) {
        if (lead) controller.enqueue(new Uint8Array(runtime.encodeUtf8(lead)));
      },
    });
  }

  get encoding(): string {
    return "utf-8";
  }

  get readable(): ReadableStream<Uint8Array> {
    return this.#transform.readable;
  }

  get writable(): WritableStream<unknown> {
    return this.#transform.writable;
  }
}

export class TextDecoderStream {
  #decoder: TextDecoder;
  #transform: TransformStream<BufferSource, string>;

  constructor(label: unknown = "utf-8", options?: DecoderOptions) {
    const decoder = new TextDecoder(label, options);
    this.#decoder = decoder;
    this.#transform = new TransformStream({
      transform(chunk, controller) {
        if (chunk === undefined) throw new TypeError("a chunk must be an ArrayBuffer or a view of one");
        const text = decoder.decode(chunk, { stream: true });
        if (text) controller.enqueue(text);
      },
      flush(controller) {
        const text = decoder.decode();
        if (text) controller.enqueue(text);
      },
    });
  }

  get encoding(): string {
    return this.#decoder.encoding;
  }

  get fatal(): boolean {
    return this.#decoder.fatal;
  }

  get ignoreBOM(): boolean {
    return this.#decoder.ignoreBOM;
  }

  get readable(): ReadableStream<string> {
    return this.#transform.readable;
  }

  get writable(): WritableStream<BufferSource> {
    return this.#transform.writable;
  }
}

defineInterfaces({ TextDecoderStream, TextEncoderStream });
