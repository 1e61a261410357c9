// The algorithms of WebCrypto with secret keys: AES, HMAC, HKDF and PBKDF2.

import { EMPTY, areEqual, pad, toBase64Url, unpad } from "./bytes.ts";
import { hmac } from "./hashes.ts";
import type { KeyAlgorithm, KeyState } from "./key.ts";
import { type Jwk, memberOf } from "./material.ts";
import type { KeyData, Parameters, Permissions, Scheme } from "./scheme.ts";
import { checkJwk, checkUsages, fail, failingAs, requireUsage, truncate, unsupportedFormat } from "./scheme.ts";
import { checkKey, checkMacKey, signWithSecret, signingSecretOf } from "./secrets.ts";

const AES_BITS = [128, 192, 256];
const TAG_BITS = [32, 64, 96, 104, 112, 120, 128];
const MAC_USAGES = ["sign", "verify"];

const aesCbc = native("aesCbc");
const aesCtr = native("aesCtr");
const aesGcm = native("aesGcm");
const aesGcmTag = native("aesGcmTag");
const aesKeyWrap = native("aesKeyWrap");
const hkdf = native("hkdf");
const pbkdf2 = native("pbkdf2");

function secretKey(algorithm: KeyAlgorithm, secret: ArrayBuffer, permissions: Permissions): KeyState {
  return { type: "secret", algorithm, secret, ...permissions };
}

/** Returns the `alg` of a JSON Web Key. */
function jwkName({ name, hash, length }: KeyAlgorithm): string {
  return hash ? `HS${hash.name.slice(4)}` : `A${length}${name.slice(4)}`;
}

function readSecret({ format, data }: KeyData, name: string): ArrayBuffer {
  if (format === "raw") return data;
  if (format !== "jwk") unsupportedFormat(format, name);
  if (data.kty !== "oct") fail("DataError", `a JSON Web Key for ${name} must have the type "oct"`);
  return failingAs("DataError", () => memberOf(data, "k"));
}

function exportKey(format: string, { algorithm, secret }: KeyState): ArrayBuffer | Jwk {
  if (format === "raw") return secret!.slice(0);
  if (format !== "jwk") unsupportedFormat(format, algorithm.name);
  return { kty: "oct", k: toBase64Url(secret!), alg: jwkName(algorithm) };
}

function aesLength({ length }: Parameters): number {
  return AES_BITS.includes(length) ? length : fail("OperationError", "an AES key must have 128, 192 or 256 bits");
}

/** `members` are those for encryption and decryption. */
function aes(members: string[], operations: Omit<Scheme, "members">): Scheme {
  const usages = [...(operations.encrypt ? ["encrypt", "decrypt"] : []), "wrapKey", "unwrapKey"];
  return {
    ...operations,
    members: { generateKey: ["length"], keyLength: ["length"], encrypt: members, decrypt: members },
    keyLength: aesLength,
    exportKey,

    generateKey(parameters, permissions) {
      checkUsages(permissions.usages, usages, parameters.name);
      const algorithm = { name: parameters.name, length: aesLength(parameters) };
      requireUsage(permissions.usages);
      return secretKey(algorithm, runtime.randomBytes(algorithm.length / 8), permissions);
    },

    importKey({ name }, source, permissions) {
      checkUsages(permissions.usages, usages, name);
      const secret = checkKey(readSecret(source, name));
      const algorithm = { name, length: secret.byteLength * 8 };
      if (!AES_BITS.includes(algorithm.length)) fail("DataError", "an AES key must have 128, 192 or 256 bits");
      if (source.format === "jwk") checkJwk(source.data, permissions, "enc", [jwkName(algorithm)]);
      return secretKey(algorithm, secret, permissions);
    },
  };
}

function undecryptable(): never {
  fail("OperationError", "the data cannot be decrypted with this key");
}

function applyCounter({ counter, length }: Parameters, key: KeyState, data: ArrayBuffer): ArrayBuffer {
  return aesCtr(key.secret!, counter, length, 0, data);
}

function tagBytes({ tagLength = 128 }: Parameters): number {
  if (TAG_BITS.includes(tagLength)) return tagLength / 8;
  fail("OperationError", `\`tagLength\` must be one of ${TAG_BITS.join(", ")}`);
}

function tagOf(parameters: Parameters, key: KeyState, ciphertext: ArrayBuffer): ArrayBuffer {
  const { iv, additionalData = EMPTY } = parameters;
  return aesGcmTag(key.secret!, iv, additionalData, ciphertext).slice(0, tagBytes(parameters));
}

function macLength({ hash, length }: Parameters): number {
  return length ?? (hash.name === "SHA-1" || hash.name === "SHA-256" ? 512 : 1024);
}

function macOf({ algorithm, secret, secretName }: KeyState, data: ArrayBuffer): ArrayBuffer | Promise<ArrayBuffer> {
  const hash = algorithm.hash!.name;
  return secretName === undefined ? hmac(hash, secret!, data) : signWithSecret(secretName, hash, data);
}

const HMAC: Scheme = {
  members: { generateKey: ["hash", "length?"], importKey: ["hash", "length?"], keyLength: ["hash", "length?"] },
  exportKey,
  sign: (_, key, data) => macOf(key, data),

  verify(_, key, signature, data) {
    const mac = macOf(key, data);
    return mac instanceof ArrayBuffer ? areEqual(mac, signature) : mac.then(bytes => areEqual(bytes, signature));
  },

  keyLength(parameters) {
    if (parameters.length === 0) throw new TypeError("the `length` of an HMAC key cannot be 0");
    return macLength(parameters);
  },

  generateKey(parameters, permissions) {
    checkUsages(permissions.usages, MAC_USAGES, "HMAC");
    const length = macLength(parameters) || fail("OperationError", "the `length` of an HMAC key cannot be 0");
    requireUsage(permissions.usages);
    const secret = truncate(runtime.randomBytes(Math.ceil(length / 8)), length);
    return secretKey({ name: "HMAC", hash: parameters.hash, length }, secret, permissions);
  },

  importKey({ name, hash, length }, source, permissions) {
    checkUsages(permissions.usages, MAC_USAGES, name);
    const secret = readSecret(source, name);
    const algorithm = { name, hash, length: length ?? secret.byteLength * 8 };
    if (source.format === "jwk") checkJwk(source.data, permissions, "sig", [jwkName(algorithm)]);
    const secretName = signingSecretOf(secret);
    if (secretName !== undefined) {
      return { type: "secret", algorithm, secretName, extractable: false, usages: permissions.usages };
    }
    checkMacKey(secret);
    if (secret.byteLength === 0) fail("DataError", "the key is empty");
    if (Math.ceil(algorithm.length / 8) !== secret.byteLength) {
      fail("DataError", "`length` is not the number of bits in the key");
    }
    return secretKey(algorithm, truncate(secret, algorithm.length), permissions);
  },
};

type Derivation = (parameters: Parameters, secret: ArrayBuffer, bytes: number) => ArrayBuffer;

function derivation(members: string[], derive: Derivation): Scheme {
  return {
    members: { deriveBits: members },
    keyLength: () => null,

    importKey({ name }, { format, data }, permissions) {
      if (format !== "raw") unsupportedFormat(format, name);
      checkUsages(permissions.usages, ["deriveKey", "deriveBits"], name);
      if (permissions.extractable) fail("SyntaxError", `a key for ${name} cannot be extractable`);
      return secretKey({ name }, checkKey(data), permissions);
    },

    deriveBits(parameters, key, bits) {
      if (bits === null || bits % 8 !== 0) fail("OperationError", "the length must be a multiple of 8 bits");
      return derive(parameters, key.secret!, bits / 8);
    },
  };
}

export const SYMMETRIC: Record<string, Scheme> = {
  "AES-CBC": aes(["iv"], {
    encrypt: ({ iv }, key, data) => aesCbc("encrypt", key.secret!, iv, pad(data)),
    decrypt: ({ iv }, key, data) => unpad(aesCbc("decrypt", key.secret!, iv, data)) ?? undecryptable(),
  }),
  "AES-CTR": aes(["counter", "length"], { encrypt: applyCounter, decrypt: applyCounter }),
  "AES-GCM": aes(["additionalData?", "iv", "tagLength?"], {
    encrypt(parameters, key, data) {
      const ciphertext = aesGcm(key.secret!, parameters.iv, 0, data);
      return runtime.joinBytes(ciphertext, tagOf(parameters, key, ciphertext));
    },
    decrypt(parameters, key, data) {
      const end = -tagBytes(parameters);
      const ciphertext = data.slice(0, end);
      if (!areEqual(tagOf(parameters, key, ciphertext), data.slice(end))) undecryptable();
      return aesGcm(key.secret!, parameters.iv, 0, ciphertext);
    },
  }),
  "AES-KW": aes([], {
    wrapKey: (_, key, data) => aesKeyWrap("encrypt", key.secret!, data),
    unwrapKey: (_, key, data) => aesKeyWrap("decrypt", key.secret!, data),
  }),
  HMAC,
  HKDF: derivation(["hash", "info", "salt"], ({ hash, info, salt }, secret, bytes) =>
    hkdf(secret, salt, bytes, hash.name, info),
  ),
  PBKDF2: derivation(["hash", "iterations", "salt"], ({ hash, iterations, salt }, secret, bytes) =>
    pbkdf2(secret, salt, bytes, hash.name, iterations),
  ),
};
