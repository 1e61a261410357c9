// `ByteLengthQueuingStrategy` and `CountQueuingStrategy`.

import { toOptions } from "../idl.ts";

interface Options {
  highWaterMark: number;
}

// The standard requires functions that are named `size`, and are shared by all instances.
const byteLength = { size: (chunk: ArrayBufferView): number => chunk.byteLength };
const count = { size: (): number => 1 };

function readHighWaterMark(options: Options): number {
  const { highWaterMark } = toOptions(options);
  if (highWaterMark === undefined) throw new TypeError("the option `highWaterMark` is required");
  return +highWaterMark;
}

export class ByteLengthQueuingStrategy {
  #highWaterMark: number;
  #size = byteLength.size;

  constructor(options: Options) {
    this.#highWaterMark = readHighWaterMark(options);
  }

  get highWaterMark(): number {
    return this.#highWaterMark;
  }

  get size(): (chunk: ArrayBufferView) => number {
    return this.#size;
  }
}

export class CountQueuingStrategy {
  #highWaterMark: number;
  #size = count.size;

  constructor(options: Options) {
    this.#highWaterMark = readHighWaterMark(options);
  }

  get highWaterMark(): number {
    return this.#highWaterMark;
  }

  get size(): () => number {
    return this.#size;
  }
}
