// Asymmetric keys without an API: their parts, encodings and operations. Bad input throws a `TypeError`.

import { EMPTY, fromBase64Url, newSeed, toBase64Url } from "./bytes.ts";
import { digest } from "./hashes.ts";
import { checkKey } from "./secrets.ts";

export type Jwk = Record<string, unknown>;

/** The bytes in a coordinate or secret of the NIST curves. */
export const FIELD_BYTES: Partial<Record<string, number>> = { "P-256": 32, "P-384": 48, "P-521": 66 };

const RSA_MEMBERS = ["n", "e", "d", "p", "q", "dp", "dq", "qi"];
const UNCOMPRESSED = Uint8Array.of(4);

export const normalizeKey = native("normalizeKey");
export const decodeKey = native("decodeKey");
export const encodeKey = native("encodeKey");
export const curveGenerate = native("curveGenerate");
export const curveAgree = native("curveAgree");
export const rsaGenerate = native("rsaGenerate");
export const rsaEncrypt = native("rsaEncrypt");
export const rsaDecrypt = native("rsaDecrypt");
const curveSign = native("curveSign");
const curveVerify = native("curveVerify");
const rsaSign = native("rsaSign");
const rsaVerify = native("rsaVerify");

export function publicPart([type, ...parts]: AsymmetricKey): AsymmetricKey {
  return [type, ...parts.slice(0, type === "RSA" ? 2 : 1)];
}

export function isPrivate(key: AsymmetricKey): boolean {
  return key.length > publicPart(key).length;
}

export function modulusBits([, modulus]: AsymmetricKey): number {
  return modulus.byteLength * 8 + 24 - Math.clz32(new Uint8Array(modulus)[0]);
}

/** Decodes a member of a JSON Web Key. */
export function memberOf(jwk: Jwk, name: string): ArrayBuffer {
  const text = jwk[name];
  if (typeof text === "string") checkKey(runtime.encodeUtf8(text));
  const bytes = fromBase64Url(text);
  if (!bytes) throw new TypeError(`the member \`${name}\` of the JSON Web Key must be a string in base64url`);
  return bytes;
}

export function fromJwk(jwk: Jwk): AsymmetricKey {
  const hasSecret = jwk.d !== undefined;
  if (jwk.kty === "RSA") {
    return normalizeKey("RSA", ...RSA_MEMBERS.slice(0, hasSecret ? 5 : 2).map(name => memberOf(jwk, name)));
  }
  const type = `${jwk.crv}` as KeyType;
  if (jwk.kty !== (FIELD_BYTES[type] ? "EC" : "OKP") || type === "RSA") {
    throw new TypeError(`a JSON Web Key with the type ${jwk.kty} and the curve ${jwk.crv} is not supported`);
  }
  const x = memberOf(jwk, "x");
  if (x.byteLength !== (FIELD_BYTES[type] ?? 32)) throw new TypeError("the member `x` has the wrong length");
  const point = jwk.kty === "EC" ? runtime.joinBytes(UNCOMPRESSED, x, memberOf(jwk, "y")) : x;
  return hasSecret ? normalizeKey(type, point, memberOf(jwk, "d")) : normalizeKey(type, point);
}

export function toJwk([type, ...parts]: AsymmetricKey): Jwk {
  if (type === "RSA") {
    return { kty: type, ...Object.fromEntries(parts.map((part, at) => [RSA_MEMBERS[at], toBase64Url(part)])) };
  }
  const [point, secret] = parts;
  const size = FIELD_BYTES[type];
  const coordinates = size
    ? { kty: "EC", x: toBase64Url(point.slice(1, 1 + size)), y: toBase64Url(point.slice(1 + size)) }
    : { kty: "OKP", x: toBase64Url(point) };
  return { ...coordinates, crv: type, ...(secret && { d: toBase64Url(secret) }) };
}

/** Ed25519 uses no hash, and only RSA uses a padding. */
export function sign(key: AsymmetricKey, hash: string, padding: SignaturePadding, data: BufferSource): ArrayBuffer {
  if (key[0] === "RSA") return rsaSign(hash, padding, padding === "pkcs1" ? EMPTY : newSeed(), data, ...key);
  return curveSign(FIELD_BYTES[key[0]] ? digest(hash, data) : data, ...key);
}

export function verify(
  key: AsymmetricKey,
  hash: string,
  padding: SignaturePadding,
  signature: BufferSource,
  data: BufferSource,
): boolean {
  if (key[0] === "RSA") return rsaVerify(hash, padding, signature, data, ...key);
  return curveVerify(signature, FIELD_BYTES[key[0]] ? digest(hash, data) : data, ...key);
}
