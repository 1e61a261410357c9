// The algorithms of WebCrypto with key pairs: RSA, ECDSA, ECDH, Ed25519 and X25519.

import { EMPTY, newSeed, toNumber } from "./bytes.ts";
import type { KeyAlgorithm, KeyState } from "./key.ts";
import { FIELD_BYTES, type Jwk, fromJwk, isPrivate, modulusBits, publicPart, sign, toJwk, verify } from "./material.ts";
import { curveAgree, curveGenerate, decodeKey, encodeKey, normalizeKey } from "./material.ts";
import { rsaDecrypt, rsaEncrypt, rsaGenerate } from "./material.ts";
import type { KeyData, Operations, Parameters, Permissions, Scheme } from "./scheme.ts";
import { checkJwk, checkUsages, fail, failingAs, requireUsage, truncate, unsupportedFormat } from "./scheme.ts";
import { checkKey } from "./secrets.ts";

/** The usages of the two keys, and the `use` of a JSON Web Key. */
interface Purpose {
  public: string[];
  private: string[];
  use: "sig" | "enc";
}

const SIGNING: Purpose = { public: ["verify"], private: ["sign"], use: "sig" };
const ENCRYPTION: Purpose = { public: ["encrypt", "wrapKey"], private: ["decrypt", "unwrapKey"], use: "enc" };
const AGREEMENT: Purpose = { public: [], private: ["deriveKey", "deriveBits"], use: "enc" };

const RSA_EXPONENTS = [3, 17, 65537];
const RSA_MEMBERS = { generateKey: ["hash", "modulusLength", "publicExponent"], importKey: ["hash"] };
const CURVE_MEMBERS = { generateKey: ["namedCurve"], importKey: ["namedCurve"] };

function keyTypeOf({ name, namedCurve }: Parameters): KeyType {
  if (namedCurve === undefined) return (name.startsWith("RSA") ? "RSA" : name) as KeyType;
  if (Object.hasOwn(FIELD_BYTES, namedCurve)) return namedCurve as KeyType;
  fail("NotSupportedError", `the curve ${namedCurve} is not supported; use P-256, P-384 or P-521`);
}

function newState({ name, hash, namedCurve }: Parameters, material: AsymmetricKey, permissions: Permissions): KeyState {
  const algorithm: KeyAlgorithm = namedCurve ? { name, namedCurve } : { name };
  if (material[0] === "RSA") {
    const publicExponent = new Uint8Array(material[2]);
    Object.assign(algorithm, { modulusLength: modulusBits(material), publicExponent, hash });
  }
  return { type: isPrivate(material) ? "private" : "public", algorithm, material, ...permissions };
}

/** Returns the acceptable values of `alg` in a JSON Web Key, of which an exported key has the first. */
function jwkNames({ name, hash, namedCurve }: Omit<KeyAlgorithm, "publicExponent">): string[] | undefined {
  const bits = hash?.name.slice(4);
  if (name === "RSA-OAEP") return [bits === "1" ? name : `${name}-${bits}`];
  if (name.startsWith("RSA")) return [(name === "RSA-PSS" ? "PS" : "RS") + bits];
  if (name === "ECDSA") return [namedCurve === "P-521" ? "ES512" : `ES${namedCurve!.slice(2)}`];
  return name === "Ed25519" ? [name, "EdDSA"] : undefined;
}

function readMaterial({ format, data }: KeyData, type: KeyType): AsymmetricKey {
  if (format === "jwk") return fromJwk(data);
  return format === "raw" ? normalizeKey(type, checkKey(data)) : decodeKey(format, checkKey(data));
}

function exportKey(format: KeyData["format"], { type, algorithm, material }: KeyState): ArrayBuffer | Jwk {
  if (format === "jwk") {
    const name = algorithm.name === "ECDSA" ? undefined : jwkNames(algorithm)?.[0];
    return { ...toJwk(material!), ...(name && { alg: name }) };
  }
  if (format === "raw" && material![0] === "RSA") unsupportedFormat(format, algorithm.name);
  if ((format === "pkcs8") !== (type === "private")) {
    fail("InvalidAccessError", `a ${type} key cannot be exported as ${format}`);
  }
  return format === "raw" ? material![1].slice(0) : encodeKey(format, ...material!);
}

function keyPairs(purpose: Purpose): Partial<Operations> {
  return {
    exportKey,

    generateKey(parameters, { extractable, usages }) {
      checkUsages(usages, [...purpose.public, ...purpose.private], parameters.name);
      const type = keyTypeOf(parameters);
      const exponent = type === "RSA" ? toNumber(parameters.publicExponent) : 0;
      if (type === "RSA" && !RSA_EXPONENTS.includes(exponent)) {
        fail("OperationError", `the public exponent must be one of ${RSA_EXPONENTS.join(", ")}`);
      }
      const only = (allowed: string[]): string[] => usages.filter(usage => allowed.includes(usage));
      requireUsage(only(purpose.private));
      const seed = newSeed();
      const key = type === "RSA" ? rsaGenerate(parameters.modulusLength, exponent, seed) : curveGenerate(type, seed);
      return {
        publicKey: newState(parameters, publicPart(key), { extractable: true, usages: only(purpose.public) }),
        privateKey: newState(parameters, key, { extractable, usages: only(purpose.private) }),
      };
    },

    importKey(parameters, source, permissions) {
      const type = keyTypeOf(parameters);
      if (source.format === "raw" && type === "RSA") unsupportedFormat("raw", parameters.name);
      const hasSecret = source.format === "jwk" ? source.data.d !== undefined : source.format === "pkcs8";
      checkUsages(permissions.usages, hasSecret ? purpose.private : purpose.public, parameters.name);
      if (source.format === "jwk") checkJwk(source.data, permissions, purpose.use, jwkNames(parameters));
      const material = failingAs("DataError", () => readMaterial(source, type));
      if (material[0] !== type) fail("DataError", `the key is for ${material[0]}, not for ${type}`);
      return newState(parameters, material, permissions);
    },
  };
}

function signing(keyMembers: Scheme["members"], members: string[]): Scheme {
  const hashOf = (parameters: Parameters, key: KeyState): string => (parameters.hash ?? key.algorithm.hash)?.name;
  return {
    ...keyPairs(SIGNING),
    members: { ...keyMembers, sign: members, verify: members },
    sign: (parameters, key, data) =>
      sign(key.material!, hashOf(parameters, key), parameters.saltLength ?? "pkcs1", data),
    verify: (parameters, key, signature, data) =>
      verify(key.material!, hashOf(parameters, key), parameters.saltLength ?? "pkcs1", signature, data),
  };
}

function agreement(keyMembers: Scheme["members"]): Scheme {
  return {
    ...keyPairs(AGREEMENT),
    members: { ...keyMembers, deriveBits: ["public"] },

    deriveBits({ name, public: other }, key, bits) {
      if (other.type !== "public" || other.algorithm.name !== name || other.material![0] !== key.material![0]) {
        fail("InvalidAccessError", `\`public\` must be a public ${name} key on the same curve`);
      }
      const shared = curveAgree(other.material![1], ...key.material!);
      if (bits === null) return shared;
      if (bits > shared.byteLength * 8) fail("OperationError", `the curve gives only ${shared.byteLength * 8} bits`);
      return truncate(shared, bits);
    },
  };
}

export const ASYMMETRIC: Record<string, Scheme> = {
  "RSASSA-PKCS1-v1_5": signing(RSA_MEMBERS, []),
  "RSA-PSS": signing(RSA_MEMBERS, ["saltLength"]),
  "RSA-OAEP": {
    ...keyPairs(ENCRYPTION),
    members: { ...RSA_MEMBERS, encrypt: ["label?"], decrypt: ["label?"] },
    encrypt: ({ label = EMPTY }, key, data) =>
      rsaEncrypt(key.algorithm.hash!.name, label, newSeed(), data, ...key.material!),
    decrypt: ({ label = EMPTY }, key, data) => rsaDecrypt(key.algorithm.hash!.name, label, data, ...key.material!),
  },
  ECDSA: signing(CURVE_MEMBERS, ["hash"]),
  ECDH: agreement(CURVE_MEMBERS),
  Ed25519: signing({}, []),
  X25519: agreement({}),
};
