// `SubtleCrypto`. Each method does its work before it returns, so later changes to the arguments have no effect.
// @globals SubtleCrypto
// @triggers subtle

import { INTERNAL, defineInterfaces, isObject } from "../web/idl.ts";
import { digest } from "./hashes.ts";
import { CryptoKey, type KeyState, stateOf } from "./key.ts";
import type { Jwk } from "./material.ts";
import { SCHEMES, type Selection, copy, select, toFormat, toHash, toKeyData, toPermissions } from "./parameters.ts";
import { optional } from "./random.ts";
import type { KeyData, KeyPair, Parameters, Permissions } from "./scheme.ts";
import { fail, failingAs, requireUsage } from "./scheme.ts";
import { secretError } from "./secrets.ts";

type GeneratedKey = CryptoKey | KeyPair<CryptoKey>;

/** Performs an operation if the key permits it. */
function withKey<Result>(key: unknown, { name }: Parameters, usage: string, run: (key: KeyState) => Result): Result {
  const state = stateOf(key);
  if (state.algorithm.name !== name) fail("InvalidAccessError", `the key is for ${state.algorithm.name}, not ${name}`);
  if (!state.usages.includes(usage)) {
    fail("InvalidAccessError", `the key cannot ${usage}; import it with the usage "${usage}"`);
  }
  return failingAs("OperationError", () => run(state));
}

function transform(
  { parameters, run }: Selection<"encrypt" | "decrypt" | "wrapKey" | "unwrapKey">,
  usage: string,
  key: unknown,
  data: unknown,
): ArrayBuffer {
  const bytes = copy(data);
  return withKey(key, parameters, usage, state => run(parameters, state, bytes));
}

function importKey({ parameters, run }: Selection<"importKey">, source: KeyData, permissions: Permissions): CryptoKey {
  const state = run(parameters, source, permissions);
  if (state.type !== "public") requireUsage(state.usages);
  return new CryptoKey(INTERNAL, state);
}

function exportKey(format: KeyData["format"], state: KeyState): ArrayBuffer | Jwk {
  const { name } = state.algorithm;
  const run = SCHEMES[name].exportKey ?? fail("NotSupportedError", `a key for ${name} cannot be exported`);
  if (state.secretName !== undefined) throw secretError(state.secretName, "in an exported key");
  if (!state.extractable) fail("InvalidAccessError", "the key is not extractable");
  const exported = run(format, state);
  return format === "jwk" ? { key_ops: [...state.usages], ext: true, ...exported } : exported;
}

function parseJwk(data: ArrayBuffer): Jwk {
  try {
    const jwk: unknown = JSON.parse(runtime.decodeUtf8(data).text);
    if (isObject(jwk)) return jwk as Jwk;
  } catch {
    // The parser's message would quote the decrypted text.
  }
  fail("DataError", "the unwrapped key is not a JSON Web Key");
}

export class SubtleCrypto {
  constructor(token: unknown = undefined) {
    if (token !== INTERNAL) throw new TypeError("`SubtleCrypto` has no constructor; use `crypto.subtle`");
  }

  async encrypt(algorithm: unknown, key: unknown, data: unknown): Promise<ArrayBuffer> {
    return transform(select(algorithm, "encrypt"), "encrypt", key, data);
  }

  async decrypt(algorithm: unknown, key: unknown, data: unknown): Promise<ArrayBuffer> {
    return transform(select(algorithm, "decrypt"), "decrypt", key, data);
  }

  async sign(algorithm: unknown, key: unknown, data: unknown): Promise<ArrayBuffer> {
    const [{ parameters, run }, bytes] = [select(algorithm, "sign"), copy(data)];
    return withKey(key, parameters, "sign", state => run(parameters, state, bytes));
  }

  async verify(algorithm: unknown, key: unknown, signature: unknown, data: unknown): Promise<boolean> {
    const [{ parameters, run }, given, bytes] = [select(algorithm, "verify"), copy(signature), copy(data)];
    return withKey(key, parameters, "verify", state => run(parameters, state, given, bytes));
  }

  async digest(algorithm: unknown, data: BufferSource): Promise<ArrayBuffer> {
    const hash = toHash(algorithm);
    // `copy` throws the error for a value that has no bytes.
    return digest(hash, data?.byteLength === undefined ? copy(data) : data);
  }

  async generateKey(algorithm: unknown, extractable: unknown, usages: unknown): Promise<GeneratedKey> {
    const permissions = toPermissions(extractable, usages);
    const { parameters, run } = select(algorithm, "generateKey");
    const made = failingAs("OperationError", () => run(parameters, permissions));
    if ("type" in made) return new CryptoKey(INTERNAL, made);
    return { publicKey: new CryptoKey(INTERNAL, made.publicKey), privateKey: new CryptoKey(INTERNAL, made.privateKey) };
  }

  async deriveKey(
    algorithm: unknown,
    key: unknown,
    derivedAlgorithm: unknown,
    extractable: unknown,
    usages: unknown,
  ): Promise<CryptoKey> {
    const permissions = toPermissions(extractable, usages);
    const { parameters, run } = select(algorithm, "deriveBits");
    const [importer, length] = [select(derivedAlgorithm, "importKey"), select(derivedAlgorithm, "keyLength")];
    const bits = length.run(length.parameters);
    const data = withKey(key, parameters, "deriveKey", state => run(parameters, state, bits));
    return importKey(importer, { format: "raw", data }, permissions);
  }

  async deriveBits(algorithm: unknown, key: unknown, length: number | null = null): Promise<ArrayBuffer> {
    const bits = length === null ? null : length >>> 0;
    const { parameters, run } = select(algorithm, "deriveBits");
    return withKey(key, parameters, "deriveBits", state => run(parameters, state, bits));
  }

  async importKey(
    format: unknown,
    data: unknown,
    algorithm: unknown,
    extractable: unknown,
    usages: unknown,
  ): Promise<CryptoKey> {
    const [known, permissions] = [toFormat(format), toPermissions(extractable, usages)];
    return importKey(select(algorithm, "importKey"), toKeyData(known, data), permissions);
  }

  async exportKey(format: unknown, key: unknown): Promise<ArrayBuffer | Jwk> {
    return exportKey(toFormat(format), stateOf(key));
  }

  async wrapKey(format: unknown, key: unknown, wrappingKey: unknown, algorithm: unknown): Promise<ArrayBuffer> {
    const wrapper = select(algorithm, "wrapKey", "encrypt");
    const exported = exportKey(toFormat(format), stateOf(key));
    if (exported instanceof ArrayBuffer) return transform(wrapper, "wrapKey", wrappingKey, exported);
    const text = JSON.stringify(exported);
    // AES-KW takes only multiples of 8 bytes, and the standard allows white space to reach one.
    const length = wrapper.parameters.name === "AES-KW" ? Math.ceil(text.length / 8) * 8 : 0;
    return transform(wrapper, "wrapKey", wrappingKey, runtime.encodeUtf8(text.padEnd(length)));
  }

  async unwrapKey(
    format: unknown,
    wrapped: unknown,
    unwrappingKey: unknown,
    algorithm: unknown,
    keyAlgorithm: unknown,
    extractable: unknown,
    usages: unknown,
  ): Promise<CryptoKey> {
    const [known, permissions] = [toFormat(format), toPermissions(extractable, usages)];
    const [unwrapper, importer] = [select(algorithm, "unwrapKey", "decrypt"), select(keyAlgorithm, "importKey")];
    const data = transform(unwrapper, "unwrapKey", unwrappingKey, wrapped);
    return importKey(importer, toKeyData(known, known === "jwk" ? parseJwk(data) : data), permissions);
  }
}

optional.subtle = new SubtleCrypto(INTERNAL);
defineInterfaces({ SubtleCrypto });
