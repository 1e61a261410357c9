// Key generation and key agreement in `node:crypto`.

import { EMPTY, newSeed } from "../../crypto/bytes.ts";
import { curveAgree, curveGenerate, normalizeKey, publicPart, rsaGenerate } from "../../crypto/material.ts";
import type { KeyPair } from "../../crypto/scheme.ts";
import { checkKey } from "../../crypto/secrets.ts";
import { INTERNAL } from "../../web/idl.ts";
import { Buffer } from "./buffer.ts";
import { FAILED, bytesOf, deliver, failingWith, failure, invalidValue, toOutput } from "./crypto_arguments.ts";
import { CURVE_NAMES, KeyObject, type KeyOptions, materialOf } from "./crypto_keys.ts";
import { invalidType, requireInteger, unsupported } from "./errors.ts";
import { PROMISIFY } from "./host.ts";

interface PairOptions {
  modulusLength?: number;
  publicExponent?: number;
  namedCurve?: string;
  paramEncoding?: string;
  publicKeyEncoding?: KeyOptions;
  privateKeyEncoding?: KeyOptions;
}

const INTEGER_MAX = 2 ** 31 - 1;

function curveOf(name: unknown): KeyType {
  if (typeof name !== "string") throw invalidType("namedCurve", "of type string", name);
  const names = Object.entries(CURVE_NAMES).find(pair => pair.includes(name));
  if (names) return names[0] as KeyType;
  throw unsupported(`the curve \`${name}\``, "use P-256, P-384 or P-521");
}

function generate(type: string, options: PairOptions): AsymmetricKey {
  if (type === "rsa") {
    const bits = requireInteger("options.modulusLength", options.modulusLength, 0, INTEGER_MAX);
    return failingWith(FAILED, () => rsaGenerate(bits, options.publicExponent ?? 65537, newSeed()));
  }
  if (options.paramEncoding === "explicit") throw unsupported("a key with explicit parameters", "use a named curve");
  if (type === "ec") return curveGenerate(curveOf(options.namedCurve), newSeed());
  if (type === "ed25519") return curveGenerate("Ed25519", newSeed());
  if (type === "x25519") return curveGenerate("X25519", newSeed());
  throw unsupported(`a key of the type \`${type}\``, "use rsa, ec, ed25519 or x25519");
}

export function generateKeyPairSync(type: string, options: PairOptions = {}): KeyPair<unknown> {
  const material = generate(type, options);
  const present = (key: AsymmetricKey, encoding?: KeyOptions): unknown => {
    const object = new KeyObject(INTERNAL, key);
    return encoding ? object.export(encoding) : object;
  };
  return {
    publicKey: present(publicPart(material), options.publicKeyEncoding),
    privateKey: present(material, options.privateKeyEncoding),
  };
}

export function generateKeyPair(type: string, ...rest: unknown[]): void {
  const callback = rest.pop();
  deliver(callback, () => Object.values(generateKeyPairSync(type, rest[0] as PairOptions)));
}

Object.defineProperty(generateKeyPair, PROMISIFY, {
  value: async (type: string, options?: PairOptions) => generateKeyPairSync(type, options),
});

export function generateKeySync(type: string, { length }: { length: number }): KeyObject {
  if (type !== "hmac" && type !== "aes") throw invalidValue("type", type);
  if (type === "aes" && ![128, 192, 256].includes(length)) throw invalidValue("options.length", length);
  return new KeyObject(INTERNAL, runtime.randomBytes(requireInteger("options.length", length, 8, INTEGER_MAX) >> 3));
}

export function generateKey(type: string, options: { length: number }, callback: unknown): void {
  deliver(callback, () => [generateKeySync(type, options)]);
}

export function diffieHellman(keys: KeyPair<unknown>, callback?: unknown): Buffer | undefined {
  const [own, other] = [materialOf(keys.privateKey, "private"), materialOf(keys.publicKey, "public")];
  if (own[0] !== other[0]) throw failure("ERR_CRYPTO_INCOMPATIBLE_KEY", `the keys are for ${own[0]} and ${other[0]}`);
  const work = (): Buffer => Buffer.from(failingWith(FAILED, () => curveAgree(other[1], ...own)));
  return callback === undefined ? work() : deliver(callback, () => [work()]);
}

function formatPoint(point: ArrayBuffer, format: string = "uncompressed"): ArrayBuffer {
  if (format === "uncompressed") return point.slice(0);
  if (format !== "compressed") throw unsupported(`the point format \`${format}\``, "use compressed or uncompressed");
  const bytes = new Uint8Array(point);
  return runtime.joinBytes(Uint8Array.of(2 + (bytes.at(-1)! & 1)), bytes.subarray(1, (bytes.length + 1) / 2));
}

export class ECDH {
  #curve: KeyType;
  #key: AsymmetricKey | undefined;

  constructor(curve: string) {
    this.#curve = curveOf(curve);
  }

  static convertKey(key: unknown, curve: string, input?: string, output?: string, format?: string): Buffer | string {
    const [, point] = failingWith(FAILED, () => normalizeKey(curveOf(curve), bytesOf("key", key, input)));
    return toOutput(formatPoint(point, format), output);
  }

  generateKeys(encoding?: string, format?: string): Buffer | string {
    this.#key = curveGenerate(this.#curve, newSeed());
    return this.getPublicKey(encoding, format);
  }

  setPrivateKey(key: unknown, encoding?: string): this {
    const secret = checkKey(bytesOf("key", key, encoding));
    this.#key = failingWith("ERR_CRYPTO_INVALID_KEYTYPE", () => normalizeKey(this.#curve, EMPTY, secret));
    return this;
  }

  getPublicKey(encoding?: string, format?: string): Buffer | string {
    return toOutput(formatPoint(this.#requireKey()[1], format), encoding);
  }

  getPrivateKey(encoding?: string): Buffer | string {
    return toOutput(this.#requireKey()[2].slice(0), encoding);
  }

  computeSecret(point: unknown, input?: string, output?: string): Buffer | string {
    const [bytes, key] = [bytesOf("key", point, input), this.#requireKey()];
    return toOutput(failingWith("ERR_CRYPTO_ECDH_INVALID_PUBLIC_KEY", () => curveAgree(bytes, ...key)), output);
  }

  #requireKey(): AsymmetricKey {
    if (this.#key) return this.#key;
    throw failure("ERR_CRYPTO_INVALID_KEYPAIR", "there is no key yet; call `generateKeys` or `setPrivateKey`");
  }
}
