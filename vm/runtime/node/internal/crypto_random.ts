// Random values in `node:crypto`.

import { toNumber } from "../../crypto/bytes.ts";
import { isBufferSource } from "../../web/idl.ts";
import { Buffer } from "./buffer.ts";
import { deliver } from "./crypto_arguments.ts";
import { invalidType, outOfRange, requireInteger } from "./errors.ts";

const BYTES_MAX = 2 ** 31 - 1;
/** The number of values in the six bytes from which an integer is made. */
const RANGE = 2 ** 48;

export function randomBytes(size: number, callback?: unknown): Buffer | undefined {
  const count = requireInteger("size", typeof size === "number" ? Math.trunc(size) : size, 0, BYTES_MAX);
  const bytes = Buffer.from(runtime.randomBytes(count));
  return callback === undefined ? bytes : deliver(callback, () => [bytes]);
}

/** `offset` and `size` count elements. */
export function randomFillSync<Target extends BufferSource>(target: Target, offset: number = 0, size?: number): Target {
  if (!isBufferSource(target)) throw invalidType("buf", "an instance of ArrayBuffer or ArrayBufferView", target);
  const view: ArrayBufferView = ArrayBuffer.isView(target) ? target : new DataView(target);
  const width = (view as Partial<Uint8Array>).BYTES_PER_ELEMENT ?? 1;
  const rest = view.byteLength / width - requireInteger("offset", offset, 0, view.byteLength / width);
  const bytes = new Uint8Array(runtime.randomBytes(requireInteger("size", size ?? rest, 0, rest) * width));
  new Uint8Array(view.buffer).set(bytes, view.byteOffset + offset * width);
  return target;
}

export function randomFill(target: BufferSource, ...rest: unknown[]): void {
  const callback = rest.pop();
  randomFillSync(target, ...(rest as number[]));
  deliver(callback, () => [target]);
}

export function randomInt(...given: unknown[]): number | undefined {
  const hasMinimum = given[1] !== undefined && typeof given[1] !== "function";
  const [least, limit, callback] = hasMinimum ? given : [0, ...given];
  const min = requireInteger("min", least, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  const count = requireInteger("max", limit, min + 1, Number.MAX_SAFE_INTEGER) - min;
  if (count >= RANGE) throw outOfRange("max - min", `<= ${RANGE - 1}`, count);
  let value: number;
  // The values after the last multiple of `count` would favour small results.
  do value = toNumber(runtime.randomBytes(6));
  while (value >= RANGE - (RANGE % count));
  const result = min + (value % count);
  return callback === undefined ? result : deliver(callback, () => [result]);
}
