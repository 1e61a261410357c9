// Signatures and RSA encryption in `node:crypto`.

import { EMPTY, newSeed } from "../../crypto/bytes.ts";
import { digest } from "../../crypto/hashes.ts";
import { FIELD_BYTES, rsaDecrypt, rsaEncrypt, sign as signWith, verify as verifyWith } from "../../crypto/material.ts";
import { Buffer } from "./buffer.ts";
import { FAILED, bytesOf, deliver, failingWith, failure, hashOf, invalidValue, toOutput } from "./crypto_arguments.ts";
import { Collector } from "./crypto_hashes.ts";
import { type KeyOptions, materialOf, optionsOf } from "./crypto_keys.ts";
import { unsupported } from "./errors.ts";

export const constants = {
  RSA_PKCS1_PADDING: 1,
  RSA_NO_PADDING: 3,
  RSA_PKCS1_OAEP_PADDING: 4,
  RSA_X931_PADDING: 5,
  RSA_PKCS1_PSS_PADDING: 6,
  RSA_PSS_SALTLEN_DIGEST: -1,
  RSA_PSS_SALTLEN_MAX_SIGN: -2,
  RSA_PSS_SALTLEN_AUTO: -2,
  POINT_CONVERSION_COMPRESSED: 2,
  POINT_CONVERSION_UNCOMPRESSED: 4,
  POINT_CONVERSION_HYBRID: 6,
};

interface Options extends KeyOptions {
  padding: number;
  saltLength: number;
  dsaEncoding: string;
  oaepHash: string;
  oaepLabel: unknown;
}

interface Method {
  key: AsymmetricKey;
  hash: string;
  padding: SignaturePadding;
  /** The width of `r` and `s`, if the signature is in DER. */
  derWidth: number | undefined;
}

const SEQUENCE = 0x30;
const INTEGER = 2;
/** Precedes a length of 128 to 255. */
const LONG_LENGTH = 0x81;

function toDer(signature: ArrayBuffer): ArrayBuffer {
  const half = signature.byteLength / 2;
  const content = [0, half].flatMap(start => {
    const digits = [0, ...new Uint8Array(signature, start, half)];
    while (digits[0] === 0 && digits[1] < 0x80) digits.shift();
    return [INTEGER, digits.length, ...digits];
  });
  return Uint8Array.of(SEQUENCE, ...(content.length < 0x80 ? [] : [LONG_LENGTH]), content.length, ...content).buffer;
}

/** Returns no bytes, which are never a valid signature, unless the input is canonical DER. */
function fromDer(der: ArrayBuffer, width: number): ArrayBuffer {
  const [bytes, signature] = [new Uint8Array(der), new Uint8Array(2 * width)];
  let at = bytes[1] === LONG_LENGTH ? 3 : 2;
  for (const end of [width, 2 * width]) {
    const digits = bytes.subarray(at + 2, (at += 2 + bytes[at + 1])).subarray(-width);
    signature.set(digits, end - digits.length);
  }
  return runtime.decodeLatin1(toDer(signature.buffer)) === runtime.decodeLatin1(der) ? signature.buffer : EMPTY;
}

function unsupportedPadding(padding: unknown): Error {
  return unsupported(`the RSA padding ${padding} for this operation`, "use PKCS #1, PSS or OAEP");
}

function paddingOf({ padding, saltLength }: Partial<Options>, hash: string): SignaturePadding {
  if (padding === undefined || padding === constants.RSA_PKCS1_PADDING) return "pkcs1";
  if (padding !== constants.RSA_PKCS1_PSS_PADDING) throw unsupportedPadding(padding);
  if (saltLength === undefined || saltLength === constants.RSA_PSS_SALTLEN_AUTO) return "pss";
  if (saltLength === constants.RSA_PSS_SALTLEN_DIGEST) return digest(hash, EMPTY).byteLength;
  if (Number.isInteger(saltLength) && saltLength >= 0) return saltLength;
  throw invalidValue("options.saltLength", saltLength);
}

function methodOf(algorithm: unknown, source: unknown, type: "public" | "private"): Method {
  const [key, options] = [materialOf(source, type), optionsOf<Options>(source)];
  if (key[0] === "Ed25519" && algorithm) throw failure("ERR_OSSL_INVALID_DIGEST", "Ed25519 takes no hash; pass `null`");
  const hash = hashOf(algorithm ?? "sha256");
  const { dsaEncoding = "der" } = options;
  if (dsaEncoding !== "der" && dsaEncoding !== "ieee-p1363") throw invalidValue("options.dsaEncoding", dsaEncoding);
  const derWidth = dsaEncoding === "der" ? FIELD_BYTES[key[0]] : undefined;
  return { key, hash, derWidth, padding: key[0] === "RSA" ? paddingOf(options, hash) : "pkcs1" };
}

function makeSignature({ key, hash, padding, derWidth }: Method, data: ArrayBuffer): ArrayBuffer {
  const signature = failingWith(FAILED, () => signWith(key, hash, padding, data));
  return derWidth ? toDer(signature) : signature;
}

function checkSignature({ key, hash, padding, derWidth }: Method, signature: ArrayBuffer, data: ArrayBuffer): boolean {
  const plain = derWidth ? fromDer(signature, derWidth) : signature;
  return failingWith(FAILED, () => verifyWith(key, hash, padding, plain, data));
}

export function sign(algorithm: unknown, data: unknown, key: unknown, callback?: unknown): Buffer | undefined {
  const [method, bytes] = [methodOf(algorithm, key, "private"), bytesOf("data", data)];
  const work = (): Buffer => Buffer.from(makeSignature(method, bytes));
  return callback === undefined ? work() : deliver(callback, () => [work()]);
}

export function verify(
  algorithm: unknown,
  data: unknown,
  key: unknown,
  signature: unknown,
  callback?: unknown,
): boolean | undefined {
  const method = methodOf(algorithm, key, "public");
  const [given, bytes] = [bytesOf("signature", signature), bytesOf("data", data)];
  const work = (): boolean => checkSignature(method, given, bytes);
  return callback === undefined ? work() : deliver(callback, () => [work()]);
}

export class Sign extends Collector {
  #hash: string;

  constructor(algorithm: string, options?: object) {
    super(options);
    this.#hash = hashOf(algorithm);
  }

  sign(key: unknown, encoding?: string): Buffer | string {
    return toOutput(makeSignature(methodOf(this.#hash, key, "private"), this._take()), encoding);
  }
}

export class Verify extends Collector {
  #hash: string;

  constructor(algorithm: string, options?: object) {
    super(options);
    this.#hash = hashOf(algorithm);
  }

  verify(key: unknown, signature: unknown, encoding?: string): boolean {
    return checkSignature(methodOf(this.#hash, key, "public"), bytesOf("signature", signature, encoding), this._take());
  }
}

function encryptionOf(source: unknown, data: unknown): { padding: string; label: ArrayBuffer; bytes: ArrayBuffer } {
  const { RSA_PKCS1_OAEP_PADDING: oaep, RSA_PKCS1_PADDING: pkcs1 } = constants;
  const { padding = oaep, oaepHash = "sha1", oaepLabel = EMPTY, encoding } = optionsOf<Options>(source);
  if (padding !== oaep && padding !== pkcs1) throw unsupportedPadding(padding);
  const [label, bytes] = [bytesOf("key.oaepLabel", oaepLabel, encoding), bytesOf("buffer", data, encoding)];
  return { padding: padding === oaep ? hashOf(oaepHash) : "pkcs1", label, bytes };
}

export function publicEncrypt(source: unknown, data: unknown): Buffer {
  const [key, { padding, label, bytes }] = [materialOf(source, "public"), encryptionOf(source, data)];
  return Buffer.from(failingWith(FAILED, () => rsaEncrypt(padding, label, newSeed(), bytes, ...key)));
}

export function privateDecrypt(source: unknown, data: unknown): Buffer {
  const [key, { padding, label, bytes }] = [materialOf(source, "private"), encryptionOf(source, data)];
  return Buffer.from(failingWith(FAILED, () => rsaDecrypt(padding, label, bytes, ...key)));
}
