// The methods of `Buffer` that read and write numbers, such as `readUInt32BE`.

import { coded, invalidType, outOfRange, requireInteger } from "./errors.ts";
import type { Callback } from "./host.ts";

export const numberMethods: Record<string, Callback> = {};

function checkOffset(bytes: Uint8Array, offset: number, size: number): void {
  if (bytes[offset] !== undefined && bytes[offset + size - 1] !== undefined && typeof offset === "number") return;
  if (typeof offset !== "number") throw invalidType("offset", "of type number", offset);
  if (bytes.length >= size) requireInteger("offset", offset, 0, bytes.length - size);
  throw coded(new RangeError("Attempt to access memory outside buffer bounds"), "ERR_BUFFER_OUT_OF_BOUNDS");
}

function checkValue(value: number | bigint, least: number | bigint, most: number | bigint): void {
  if (value < least || value > most) throw outOfRange("value", `>= ${least} and <= ${most}`, value);
}

function define(type: string, read: Callback, write: Callback): void {
  for (const name of [type, type.replace("UInt", "Uint")]) {
    numberMethods[`read${name}`] = read;
    numberMethods[`write${name}`] = write;
  }
}

function defineFixed(type: string, viewType: string, size: number, range?: [number, number] | [bigint, bigint]): void {
  const accessors = DataView.prototype as unknown as Record<string, Callback>;
  const [get, set] = [accessors[`get${viewType}`], accessors[`set${viewType}`]];
  for (const order of size === 1 ? [""] : ["LE", "BE"]) {
    const isLittle = order === "LE";
    define(
      type + order,
      function (this: Uint8Array, offset: number = 0): number | bigint {
        checkOffset(this, offset, size);
        return get.call(new DataView(this.buffer), this.byteOffset + offset, isLittle);
      },
      function (this: Uint8Array, value: number | bigint, offset: number = 0): number {
        if (range) checkValue(value, range[0], range[1]);
        checkOffset(this, offset, size);
        set.call(new DataView(this.buffer), this.byteOffset + offset, value, isLittle);
        return offset + size;
      },
    );
  }
}

function defineVariable(type: string, isSigned: boolean, isLittle: boolean): void {
  define(
    type,
    function (this: Uint8Array, offset: number, size: number): number {
      checkOffset(this, offset, requireInteger("byteLength", size, 1, 6));
      let value = 0;
      for (let at = 0; at < size; at++) value = value * 256 + this[offset + (isLittle ? size - 1 - at : at)];
      return isSigned && value >= 256 ** size / 2 ? value - 256 ** size : value;
    },
    function (this: Uint8Array, value: number, offset: number, size: number): number {
      const count = 256 ** requireInteger("byteLength", size, 1, 6);
      checkValue(value, isSigned ? -count / 2 : 0, (isSigned ? count / 2 : count) - 1);
      checkOffset(this, offset, size);
      for (let at = 0, rest = Math.trunc(value); at < size; at++, rest = Math.floor(rest / 256)) {
        this[offset + (isLittle ? at : size - 1 - at)] = rest;
      }
      return offset + size;
    },
  );
}

for (const bits of [8, 16, 32]) {
  defineFixed(`UInt${bits}`, `Uint${bits}`, bits / 8, [0, 2 ** bits - 1]);
  defineFixed(`Int${bits}`, `Int${bits}`, bits / 8, [-(2 ** (bits - 1)), 2 ** (bits - 1) - 1]);
}
defineFixed("BigUInt64", "BigUint64", 8, [0n, 2n ** 64n - 1n]);
defineFixed("BigInt64", "BigInt64", 8, [-(2n ** 63n), 2n ** 63n - 1n]);
defineFixed("Float", "Float32", 4);
defineFixed("Double", "Float64", 8);
for (const order of ["LE", "BE"]) {
  defineVariable(`UInt${order}`, false, order === "LE");
  defineVariable(`Int${order}`, true, order === "LE");
}
