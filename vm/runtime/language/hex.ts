// The methods of `Uint8Array` for hexadecimal text.
// @triggers Uint8Array.fromHex .toHex .setFromHex

import { checkKind, checkText, complete, sizeOf, write, type Decoded } from "./bytes.ts";
import { defineMethods } from "./define.ts";

const DIGITS = Uint8Array.from("0123456789abcdef", digit => digit.charCodeAt(0));

function decode(text: string, sizeMax: number): Decoded {
  const part = text.length % 2 === 0 ? text.slice(0, 2 * sizeMax) : "?", invalid = part.search(/[^\da-fA-F]/);
  const bytes = new Uint8Array((invalid < 0 ? part.length : invalid) >> 1);
  for (let at = 0; at < bytes.length; at++) bytes[at] = parseInt(part.slice(2 * at, 2 * at + 2), 16);
  const error = invalid < 0 ? undefined : new SyntaxError("the text must consist of pairs of hexadecimal digits");
  return { bytes, read: 2 * bytes.length, error };
}

defineMethods(Uint8Array, {
  fromHex(text: unknown): Uint8Array {
    checkText(text);
    return complete(decode(text, Infinity));
  },
});

defineMethods(Uint8Array.prototype, {
  toHex(this: Uint8Array): string {
    checkKind(this);
    const size = sizeOf(this), codes = new Uint8Array(2 * size);
    for (let at = 0; at < size; at++) {
      codes[2 * at] = DIGITS[this[at] >> 4];
      codes[2 * at + 1] = DIGITS[this[at] & 15];
    }
    return runtime.decodeLatin1(codes);
  },
  setFromHex(this: Uint8Array, text: unknown): object {
    checkKind(this);
    checkText(text);
    return write(this, decode(text, sizeOf(this)));
  },
});
