// The conversions of arguments, results and errors that the parts of `node:crypto` share.

import { Buffer, toBuffer } from "./buffer.ts";
import { coded, invalidType, requireFunction, unsupported } from "./errors.ts";
import type { Callback } from "./host.ts";

export const HASHES: Record<string, string> = {
  md5: "MD5",
  sha1: "SHA-1",
  sha224: "SHA-224",
  sha256: "SHA-256",
  sha384: "SHA-384",
  sha512: "SHA-512",
};

/** The code for an error of a primitive that has no more specific one. */
export const FAILED = "ERR_CRYPTO_OPERATION_FAILED";

/** Copies the bytes of a string, buffer or view. */
export function bytesOf(name: string, data: unknown, encoding?: string): ArrayBuffer {
  if (data instanceof ArrayBuffer) return data.slice(0);
  return runtime.joinBytes(toBuffer(name, data, encoding === "buffer" ? undefined : encoding));
}

export function toOutput(bytes: ArrayBuffer, encoding?: string): Buffer | string {
  const buffer = Buffer.from(bytes);
  return encoding && Buffer.isEncoding(encoding) ? buffer.toString(encoding) : buffer;
}

/** Accepts the spellings of OpenSSL, such as `sha256`, `SHA-256`, `RSA-SHA256` and `sha256WithRSAEncryption`. */
export function hashOf(name: unknown): string {
  if (typeof name !== "string") throw invalidType("algorithm", "of type string", name);
  const plain = name.toLowerCase().replace(/^rsa-|^ecdsa-with-|withrsaencryption$|(?<=^sha)2?-/g, "");
  if (Object.hasOwn(HASHES, plain)) return HASHES[plain];
  throw unsupported(`the hash \`${name}\``, `use ${Object.keys(HASHES).join(", ")}`);
}

export function failure(code: string, message: string): Error {
  return coded(new Error(message), code);
}

export function invalidValue(name: string, value: unknown): TypeError {
  return coded(new TypeError(`The property '${name}' is invalid. Received ${String(value)}`), "ERR_INVALID_ARG_VALUE");
}

/** Runs primitives, and gives their errors a code. */
export function failingWith<Result>(code: string, run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    throw error instanceof TypeError && !("code" in error) ? failure(code, error.message) : error;
  }
}

/** Does the work now, and passes its results or its error to the callback after the current job. */
export function deliver(callback: unknown, work: () => unknown[]): undefined {
  requireFunction("callback", callback);
  let outcome: unknown[];
  try {
    outcome = [null, ...work()];
  } catch (error) {
    outcome = [error];
  }
  queueMicrotask(() => (callback as Callback)(...outcome));
}
