// `KeyObject`, and the functions of `node:crypto` that read keys.

import { areEqual, toBase64Url, toNumber } from "../../crypto/bytes.ts";
import { findState } from "../../crypto/key.ts";
import type { Jwk } from "../../crypto/material.ts";
import { decodeKey, encodeKey, fromJwk, isPrivate, modulusBits, publicPart, toJwk } from "../../crypto/material.ts";
import { checkKey, secretError } from "../../crypto/secrets.ts";
import { INTERNAL, isBufferSource, isObject } from "../../web/idl.ts";
import { Buffer } from "./buffer.ts";
import { bytesOf, failingWith, failure, invalidValue } from "./crypto_arguments.ts";
import { coded, invalidType, unsupported } from "./errors.ts";

/** The bytes of a secret key, or the parts of another. */
type Content = ArrayBuffer | AsymmetricKey;

export interface KeyOptions {
  key?: unknown;
  format?: string;
  type?: string;
  encoding?: string;
  cipher?: string;
  passphrase?: unknown;
}

export const CURVE_NAMES: Partial<Record<KeyType, string>> = {
  "P-256": "prime256v1",
  "P-384": "secp384r1",
  "P-521": "secp521r1",
};

const PEM_LABELS: Record<string, KeyEncoding> = {
  "PUBLIC KEY": "spki",
  "PRIVATE KEY": "pkcs8",
  "RSA PUBLIC KEY": "pkcs1",
  "RSA PRIVATE KEY": "pkcs1",
  "EC PRIVATE KEY": "sec1",
  CERTIFICATE: "x509",
};

const UNREADABLE = "ERR_OSSL_UNSUPPORTED";

function encryptedKey(): Error {
  return unsupported("a key with a passphrase", "decrypt it first, for example with `openssl pkey`");
}

function exportAsymmetric(key: AsymmetricKey, { format, type, cipher, passphrase }: KeyOptions): unknown {
  if (cipher !== undefined || passphrase !== undefined) throw encryptedKey();
  if (format === "jwk") return toJwk(key);
  if (format !== "pem" && format !== "der") throw invalidValue("options.format", format);
  const ending = isPrivate(key) ? "PRIVATE KEY" : "PUBLIC KEY";
  const label = Object.keys(PEM_LABELS).find(name => PEM_LABELS[name] === type && name.endsWith(ending));
  if (!label) throw invalidValue("options.type", type);
  const der = failingWith("ERR_CRYPTO_INCOMPATIBLE_KEY_OPTIONS", () => encodeKey(PEM_LABELS[label], ...key));
  if (format === "der") return Buffer.from(der);
  return `-----BEGIN ${label}-----\n${runtime.encodeBase64(der).replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

let ownContent: (value: object) => Content | undefined;

export class KeyObject {
  #content: Content;

  static {
    ownContent = value => (#content in value ? value.#content : undefined);
    Object.defineProperty(this.prototype, Symbol.toStringTag, { value: "KeyObject", configurable: true });
  }

  constructor(token: symbol, content: Content) {
    if (token !== INTERNAL) throw new TypeError("a key has no constructor; use a function such as `createSecretKey`");
    this.#content = content;
  }

  static from(key: unknown): KeyObject {
    if (!findState(key)) throw invalidType("key", "an instance of CryptoKey", key);
    return new KeyObject(INTERNAL, contentOf(key)!);
  }

  get type(): string {
    if (!Array.isArray(this.#content)) return "secret";
    return isPrivate(this.#content) ? "private" : "public";
  }

  get symmetricKeySize(): number | undefined {
    return Array.isArray(this.#content) ? undefined : this.#content.byteLength;
  }

  get asymmetricKeyType(): string | undefined {
    if (!Array.isArray(this.#content)) return undefined;
    return CURVE_NAMES[this.#content[0]] ? "ec" : this.#content[0].toLowerCase();
  }

  get asymmetricKeyDetails(): object | undefined {
    const key = this.#content;
    if (!Array.isArray(key)) return undefined;
    if (key[0] === "RSA") return { modulusLength: modulusBits(key), publicExponent: BigInt(toNumber(key[2])) };
    return CURVE_NAMES[key[0]] ? { namedCurve: CURVE_NAMES[key[0]] } : {};
  }

  export(options?: KeyOptions): unknown {
    const content = this.#content;
    if (Array.isArray(content)) {
      if (!isObject(options)) throw invalidType("options", "of type object", options);
      return exportAsymmetric(content, options);
    }
    const { format = "buffer" } = options ?? {};
    if (format === "jwk") return { kty: "oct", k: toBase64Url(content) };
    if (format !== "buffer") throw invalidValue("options.format", format);
    return Buffer.from(content.slice(0));
  }

  equals(other: unknown): boolean {
    if (!(other instanceof KeyObject)) throw invalidType("otherKeyObject", "an instance of KeyObject", other);
    const bytes = (content: Content): ArrayBuffer =>
      Array.isArray(content) ? encodeKey(isPrivate(content) ? "pkcs8" : "spki", ...content) : content;
    return this.type === other.type && areEqual(bytes(this.#content), bytes(other.#content));
  }
}

/** Returns `undefined` unless the value is a `KeyObject` or a `CryptoKey`. */
function contentOf(value: unknown): Content | undefined {
  const state = findState(value);
  if (state?.secretName !== undefined) throw secretError(state.secretName, "with `node:crypto`");
  return state?.secret ?? state?.material ?? (isObject(value) ? ownContent(value) : undefined);
}

function wrongType(expected: string): Error {
  return coded(new TypeError(`Invalid key object type, expected ${expected}.`), "ERR_CRYPTO_INVALID_KEY_OBJECT_TYPE");
}

/** Returns the bytes of a secret key. The caller must check them for placeholders. */
export function secretOf(name: string, key: unknown, encoding?: string): ArrayBuffer {
  const content = contentOf(key) ?? bytesOf(name, key, encoding);
  if (Array.isArray(content)) throw wrongType("secret");
  return content;
}

/** Returns the first key in a text, which can also have other blocks. */
function readPem(text: string, needsSecret: boolean): AsymmetricKey {
  for (const [, label, body] of text.matchAll(/-----BEGIN ([A-Z ]+)-----([^]*?)-----END \1-----/g)) {
    if (label.startsWith("ENCRYPTED") || body.includes("ENCRYPTED\n")) throw encryptedKey();
    const der = runtime.decodeBase64(body);
    const isWanted = label in PEM_LABELS && (!needsSecret || label.includes("PRIVATE"));
    if (der && isWanted) return decodeKey(PEM_LABELS[label], der);
  }
  throw failure(UNREADABLE, `the text has no ${needsSecret ? "private " : ""}key in the PEM format`);
}

function parse({ key, format = "pem", type, encoding, passphrase }: KeyOptions, needsSecret: boolean): AsymmetricKey {
  if (format === "jwk") {
    if (!isObject(key)) throw invalidType("key.key", "of type object", key);
    return failingWith("ERR_CRYPTO_INVALID_JWK", () => fromJwk(key as Jwk));
  }
  const bytes = checkKey(bytesOf("key", key, encoding));
  if (format === "pem") return failingWith(UNREADABLE, () => readPem(runtime.decodeLatin1(bytes), needsSecret));
  if (format !== "der") throw invalidValue("options.format", format);
  if (!["spki", "pkcs8", "pkcs1", "sec1"].includes(type!)) throw invalidValue("options.type", type);
  if (passphrase) throw encryptedKey();
  return failingWith(UNREADABLE, () => decodeKey(type as KeyEncoding, bytes));
}

/** Returns the options that come with a key, which can also be given alone. */
export function optionsOf<Options extends KeyOptions>(source: unknown): Partial<Options> {
  const isAlone = !isObject(source) || isBufferSource(source) || contentOf(source);
  return (isAlone ? { key: source } : source) as Partial<Options>;
}

export function materialOf(source: unknown, type: "public" | "private"): AsymmetricKey {
  const options = optionsOf(source);
  const key = contentOf(options.key) ?? parse(options, type === "private");
  if (!Array.isArray(key) || (type === "private" && !isPrivate(key))) throw wrongType(type);
  return type === "private" ? key : publicPart(key);
}

/** A placeholder is refused only when the key is used, because packages replace the errors of this function. */
export function createSecretKey(key: unknown, encoding?: string): KeyObject {
  return new KeyObject(INTERNAL, bytesOf("key", key, encoding));
}

export function createPublicKey(key: unknown): KeyObject {
  return new KeyObject(INTERNAL, materialOf(key, "public"));
}

export function createPrivateKey(key: unknown): KeyObject {
  return new KeyObject(INTERNAL, materialOf(key, "private"));
}
