// Helpers for the methods that convert between a `Uint8Array` and text.

/** The bytes of a text up to its first error, and the number of characters that they stand for. */
export interface Decoded {
  bytes: Uint8Array;
  read: number;
  error?: SyntaxError;
}

const kindOf = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Uint8Array.prototype), Symbol.toStringTag)!.get!;
const { at, set } = Uint8Array.prototype;

export function checkKind(value: unknown): void {
  if (kindOf.call(value) !== "Uint8Array") throw new TypeError("the receiver must be a Uint8Array");
}

/** Throws if the buffer is detached or has shrunk. */
export function sizeOf(bytes: Uint8Array): number {
  at.call(bytes, 0);
  return bytes.length;
}

export function checkText(text: unknown): asserts text is string {
  if (typeof text !== "string") throw new TypeError("the argument must be a string");
}

export function complete({ bytes, error }: Decoded): Uint8Array {
  if (error) throw error;
  return bytes;
}

export function write(target: Uint8Array, decoded: Decoded): { read: number; written: number } {
  set.call(target, decoded.bytes);
  return { read: decoded.read, written: complete(decoded).length };
}
