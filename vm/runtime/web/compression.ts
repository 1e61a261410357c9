// `CompressionStream` and `DecompressionStream`.
//
// @globals CompressionStream DecompressionStream

import { Compressor, Decompressor, type Format } from "../node/internal/deflate.ts";
import { defineInterfaces, isBufferSource } from "./idl.ts";
import { TransformStream } from "./streams.ts";

interface Controller {
  enqueue(chunk: Uint8Array): void;
}

interface Pair {
  readable: unknown;
  writable: unknown;
}

function formatOf(value: unknown): Format {
  const format = `${value}`;
  if (format === "gzip" || format === "deflate" || format === "deflate-raw") return format;
  throw new TypeError(`the format "${format}" is not supported; use "gzip", "deflate" or "deflate-raw"`);
}

function pairOf(codec: Compressor | Decompressor): Pair {
  function emit(controller: Controller, run: () => Uint8Array): void {
    try {
      const output = run();
      if (output.length > 0) controller.enqueue(output);
    } catch (error) {
      throw new TypeError((error as Error).message, { cause: error });
    }
    if (codec instanceof Decompressor && codec.excessLength > 0) {
      throw new TypeError("the input continues after the end of the compressed data");
    }
  }
  return new TransformStream({
    transform(chunk: unknown, controller: Controller): void {
      if (!isBufferSource(chunk)) throw new TypeError("a chunk must be an ArrayBuffer or a view of one");
      emit(controller, () => codec.write(chunk));
    },
    flush: (controller: Controller): void => emit(controller, () => codec.end()),
  });
}

export class CompressionStream {
  #pair: Pair;

  constructor(format: unknown) {
    this.#pair = pairOf(new Compressor(formatOf(format)));
  }

  get readable(): unknown {
    return this.#pair.readable;
  }

  get writable(): unknown {
    return this.#pair.writable;
  }
}

export class DecompressionStream {
  #pair: Pair;

  constructor(format: unknown) {
    this.#pair = pairOf(new Decompressor(formatOf(format), false));
  }

  get readable(): unknown {
    return this.#pair.readable;
  }

  get writable(): unknown {
    return this.#pair.writable;
  }
}

defineInterfaces({ CompressionStream, DecompressionStream });
