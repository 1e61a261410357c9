// `node:crypto`.

import { crypto, optional } from "../crypto/random.ts";
import { HASHES } from "./internal/crypto_arguments.ts";
import { CIPHERS, Cipheriv, Decipheriv } from "./internal/crypto_ciphers.ts";
import * as derivation from "./internal/crypto_derivation.ts";
import * as generation from "./internal/crypto_generation.ts";
import { Hash, Hmac, hash, timingSafeEqual } from "./internal/crypto_hashes.ts";
import { CURVE_NAMES, KeyObject, createPrivateKey, createPublicKey, createSecretKey } from "./internal/crypto_keys.ts";
import * as random from "./internal/crypto_random.ts";
import * as signatures from "./internal/crypto_signatures.ts";
import { refusals } from "./internal/errors.ts";

const UNSUPPORTED =
  "Certificate DiffieHellman DiffieHellmanGroup X509Certificate checkPrime checkPrimeSync createDiffieHellman " +
  "createDiffieHellmanGroup generatePrime generatePrimeSync getCipherInfo getDiffieHellman privateEncrypt " +
  "publicDecrypt secureHeapUsed setEngine setFips";

/** The result is not an arrow function, because some packages call it with `new`. */
function factory<Arguments extends unknown[], Instance>(type: new (...args: Arguments) => Instance) {
  return function (...args: Arguments): Instance {
    return new type(...args);
  };
}

export default {
  ...refusals("crypto", UNSUPPORTED),
  ...derivation,
  ...generation,
  ...random,
  ...signatures,
  Cipheriv,
  Decipheriv,
  Hash,
  Hmac,
  KeyObject,
  createCipheriv: factory(Cipheriv),
  createDecipheriv: factory(Decipheriv),
  createECDH: factory(generation.ECDH),
  createHash: factory(Hash),
  createHmac: factory(Hmac),
  createSign: factory(signatures.Sign),
  createVerify: factory(signatures.Verify),
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  hash,
  timingSafeEqual,
  getCiphers: (): string[] => [...CIPHERS],
  getCurves: (): string[] => Object.values(CURVE_NAMES),
  getHashes: (): string[] => Object.keys(HASHES),
  getFips: (): number => 0,
  getRandomValues: crypto.getRandomValues,
  pseudoRandomBytes: random.randomBytes,
  randomUUID: crypto.randomUUID,
  webcrypto: crypto,
  // A program that reads this property mentions its name, and therefore has the API.
  get subtle(): unknown {
    return optional.subtle;
  },
};
