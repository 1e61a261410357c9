// PBKDF2, HKDF and scrypt in `node:crypto`.

import { checkKey } from "../../crypto/secrets.ts";
import { Buffer } from "./buffer.ts";
import { bytesOf, deliver, failingWith, hashOf } from "./crypto_arguments.ts";
import { secretOf } from "./crypto_keys.ts";
import { coded, requireInteger } from "./errors.ts";
import type { Callback } from "./host.ts";

type ScryptOptions = Partial<Record<"N" | "cost" | "r" | "blockSize" | "p" | "parallelization" | "maxmem", number>>;

const INTEGER_MAX = 2 ** 31 - 1;

const deriveHkdf = native("hkdf");
const derivePbkdf2 = native("pbkdf2");
const deriveScrypt = native("scrypt");

function inputOf(secret: unknown, salt: unknown, length: unknown): [ArrayBuffer, ArrayBuffer, number] {
  const bytes = requireInteger("keylen", length, 0, INTEGER_MAX);
  return [checkKey(secretOf("password", secret)), bytesOf("salt", salt), bytes];
}

export function pbkdf2Sync(password: unknown, salt: unknown, iterations: number, length: number, hash: string): Buffer {
  requireInteger("iterations", iterations, 1, INTEGER_MAX);
  return Buffer.from(derivePbkdf2(...inputOf(password, salt, length), hashOf(hash), iterations));
}

export function hkdfSync(hash: string, key: unknown, salt: unknown, info: unknown, length: number): ArrayBuffer {
  const input = inputOf(key, salt, length);
  return failingWith("ERR_CRYPTO_INVALID_KEYLEN", () => deriveHkdf(...input, hashOf(hash), bytesOf("info", info)));
}

export function scryptSync(password: unknown, salt: unknown, length: number, options: ScryptOptions = {}): Buffer {
  const code = "ERR_CRYPTO_INVALID_SCRYPT_PARAMS";
  const input = inputOf(password, salt, length);
  const cost = requireInteger("N", options.N || options.cost || 16384, 1, INTEGER_MAX);
  const blockSize = requireInteger("r", options.r || options.blockSize || 8, 1, INTEGER_MAX);
  const lanes = requireInteger("p", options.p || options.parallelization || 1, 1, INTEGER_MAX);
  if (128 * blockSize * (cost + lanes + 2) > (options.maxmem || 32 << 20)) {
    throw coded(new RangeError("Invalid scrypt params: memory limit exceeded"), code);
  }
  return Buffer.from(failingWith(code, () => deriveScrypt(...input, cost, blockSize, lanes)));
}

/** Returns the form of a function that takes a callback as its last argument. Bad arguments still throw. */
function withCallback(derive: Callback): Callback {
  return (...args) => {
    const callback = args.pop();
    const result = typeof callback === "function" ? derive(...args) : undefined;
    deliver(callback, () => [result]);
  };
}

export const pbkdf2 = withCallback(pbkdf2Sync);
export const hkdf = withCallback(hkdfSync);
export const scrypt = withCallback(scryptSync);
