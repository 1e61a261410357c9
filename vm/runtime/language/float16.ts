// `Math.f16round`, and the methods of `DataView` for half-precision numbers.
// @triggers Math.f16round .getFloat16 .setFloat16

import { defineMethods } from "./define.ts";

const SIGN = 0x8000, INFINITY = 0x7c00, NAN = 0x7e00;
/** The smallest magnitude that rounds to infinity. */
const OVERFLOW = 65_520;
const { getUint16, setUint16 } = DataView.prototype;

function toBits(value: number): number {
  if (Number.isNaN(value)) return NAN;
  const sign = value < 0 || Object.is(value, -0) ? SIGN : 0, size = Math.abs(value);
  if (size >= OVERFLOW) return sign | INFINITY;
  const exponent = Math.max(0, 31 - Math.clz32(size * 2 ** 14));
  // Adding 2 ** 52 rounds to the nearest integer, and ties to the even one. A carry raises the exponent.
  return sign | ((exponent << 10) + (size * 2 ** (24 - exponent) + 2 ** 52 - 2 ** 52));
}

function fromBits(bits: number): number {
  const exponent = (bits & INFINITY) >> 10, fraction = bits & 0x3ff, sign = bits & SIGN ? -1 : 1;
  if (exponent === 31) return fraction === 0 ? sign * Infinity : NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -24 : (fraction + 0x400) * 2 ** (exponent - 25));
}

defineMethods(Math, {
  f16round(value: number): number {
    return fromBits(toBits(+value));
  },
});

defineMethods(DataView.prototype, {
  getFloat16(this: DataView, offset: number, isLittleEndian = false): number {
    return fromBits(getUint16.call(this, offset, isLittleEndian));
  },
  setFloat16(this: DataView, offset: number, value: number, isLittleEndian = false): void {
    // The value is converted only after the view and the offset have been checked.
    setUint16.call(this, offset, { valueOf: () => toBits(+value) } as number, isLittleEndian);
  },
});
