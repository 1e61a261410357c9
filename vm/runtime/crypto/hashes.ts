// Digests and HMAC.

import { checkData } from "./secrets.ts";

/** The hashes of WebCrypto. They keep the released built-ins, and with them their price. */
export const WEB_HASHES = ["SHA-1", "SHA-256", "SHA-384", "SHA-512"];

const otherDigest = native("digest");
const otherHmac = native("hmac");

export function digest(hash: string, data: BufferSource): ArrayBuffer {
  checkData(data, "in a digest");
  return WEB_HASHES.includes(hash) ? runtime.digest(hash, data) : otherDigest(hash, data);
}

/** The key must have passed `checkMacKey`. */
export function hmac(hash: string, key: BufferSource, data: BufferSource): ArrayBuffer {
  return WEB_HASHES.includes(hash) ? runtime.hmac(hash, key, data) : otherHmac(hash, key, data);
}
