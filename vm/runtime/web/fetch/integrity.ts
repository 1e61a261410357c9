// Checks a response against the option `integrity`.

import { decodeBase64 } from "./protocol.ts";
import type { Outcome } from "./protocol.ts";

/** Only the strongest of the listed algorithms counts, and a list without a known one allows any body. */
export function hasIntegrity({ body = "", base64 }: Outcome, metadata: string): boolean {
  const hashes = [...metadata.matchAll(/(?:^|\s)sha(256|384|512)-([\w+/-]*)/gi)];
  if (hashes.length === 0) return true;
  const bits = Math.max(...hashes.map(hash => +hash[1]));
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const bytes = base64 === undefined ? runtime.encodeUtf8(text) : decodeBase64(base64);
  const actual = runtime.encodeBase64(runtime.digest(`SHA-${bits}`, bytes)).replaceAll("=", "");
  return hashes.some(hash => +hash[1] === bits && hash[2].replaceAll("-", "+").replaceAll("_", "/") === actual);
}
