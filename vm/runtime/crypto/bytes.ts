// Small operations on bytes that WebCrypto and `node:crypto` share.

export const EMPTY = new ArrayBuffer(0);
export const BLOCK_BYTES = 16;

export const areEqual = native("areBytesEqual");

/** Returns the seed for an operation that needs randomness. */
export function newSeed(): ArrayBuffer {
  return runtime.randomBytes(32);
}

export function toBase64Url(data: BufferSource): string {
  return runtime.encodeBase64(data).replaceAll("=", "").replaceAll("+", "-").replaceAll("/", "_");
}

export function fromBase64Url(text: unknown): ArrayBuffer | undefined {
  return typeof text === "string" ? runtime.decodeBase64(text.replaceAll("-", "+").replaceAll("_", "/")) : undefined;
}

/** Reads a big-endian number, which is exact up to 2⁵³. */
export function toNumber(data: ArrayBuffer): number {
  return new Uint8Array(data).reduce((sum, byte) => sum * 256 + byte, 0);
}

/** Adds the padding of PKCS #7. */
export function pad(data: BufferSource): ArrayBuffer {
  const count = BLOCK_BYTES - (data.byteLength % BLOCK_BYTES);
  return runtime.joinBytes(data, new Uint8Array(count).fill(count));
}

/** Returns `undefined` if the padding is invalid. */
export function unpad(data: ArrayBuffer): ArrayBuffer | undefined {
  const last = new Uint8Array(data.slice(-BLOCK_BYTES));
  const count = last[BLOCK_BYTES - 1];
  const isValid = count >= 1 && count <= BLOCK_BYTES && last.subarray(-count).every(byte => byte === count);
  return isValid ? data.slice(0, -count) : undefined;
}
