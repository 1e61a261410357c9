// The interface between `SubtleCrypto` and its algorithms, and the checks that they share.

import { DOMException } from "../web/exceptions.ts";
import type { KeyState } from "./key.ts";
import type { Jwk } from "./material.ts";

/** The members of all algorithm objects. Only those that the operation lists are present. */
export interface Parameters {
  name: string;
  hash: { name: string };
  length: number;
  iv: ArrayBuffer;
  counter: ArrayBuffer;
  additionalData?: ArrayBuffer;
  tagLength?: number;
  label?: ArrayBuffer;
  salt: ArrayBuffer;
  info: ArrayBuffer;
  iterations: number;
  saltLength: number;
  modulusLength: number;
  publicExponent: ArrayBuffer;
  namedCurve: string;
  public: KeyState;
}

/** What the caller asks of a new key. */
export type Permissions = Pick<KeyState, "extractable" | "usages">;

export type KeyData = { format: "jwk"; data: Jwk } | { format: "raw" | "spki" | "pkcs8"; data: ArrayBuffer };

export type KeyPair<Key> = Record<"publicKey" | "privateKey", Key>;

type Transformation = (parameters: Parameters, key: KeyState, data: ArrayBuffer) => ArrayBuffer;

/** The operations of one algorithm. */
export interface Operations {
  generateKey(parameters: Parameters, permissions: Permissions): KeyState | KeyPair<KeyState>;
  importKey(parameters: Parameters, source: KeyData, permissions: Permissions): KeyState;
  exportKey(format: KeyData["format"], key: KeyState): ArrayBuffer | Jwk;
  /** Returns the bits that `deriveKey` must provide. */
  keyLength(parameters: Parameters): number | null;
  sign(parameters: Parameters, key: KeyState, data: ArrayBuffer): ArrayBuffer | Promise<ArrayBuffer>;
  verify(parameters: Parameters, key: KeyState, signature: ArrayBuffer, data: ArrayBuffer): boolean | Promise<boolean>;
  deriveBits(parameters: Parameters, key: KeyState, bits: number | null): ArrayBuffer;
  encrypt: Transformation;
  decrypt: Transformation;
  wrapKey: Transformation;
  unwrapKey: Transformation;
}

export interface Scheme extends Partial<Operations> {
  /** The members of the algorithm object for each operation. Optional ones end in `?`. */
  members: Partial<Record<keyof Operations, string[]>>;
}

export function fail(name: string, message: string): never {
  throw new DOMException(message, name);
}

/** Runs primitives, and gives their errors the name that the standard prescribes. */
export function failingAs<Result>(name: "DataError" | "OperationError", run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    if (error instanceof TypeError) fail(name, error.message);
    throw error;
  }
}

export function unsupportedFormat(format: string, name: string): never {
  fail("NotSupportedError", `the key format ${format} is not supported for ${name}`);
}

export function checkUsages(usages: string[], allowed: string[], name: string): void {
  const other = usages.find(usage => !allowed.includes(usage));
  if (other === undefined) return;
  fail("SyntaxError", `this ${name} key cannot have the usage "${other}"; it can have ${JSON.stringify(allowed)}`);
}

export function requireUsage(usages: string[]): void {
  if (usages.length === 0) fail("SyntaxError", "a secret or private key needs at least one usage");
}

/** Checks that a JSON Web Key permits its intended use. `names` are the acceptable values of `alg`, if that matters. */
export function checkJwk(jwk: Jwk, { extractable, usages }: Permissions, use: string, names?: string[]): void {
  const refuse = (member: string): never =>
    fail("DataError", `the member \`${member}\` of the JSON Web Key does not permit this algorithm or use`);
  const operations = jwk.key_ops;
  if (usages.length > 0 && jwk.use !== undefined && jwk.use !== use) refuse("use");
  if (operations !== undefined) {
    const isList = Array.isArray(operations) && new Set(operations).size === operations.length;
    if (!isList || usages.some(usage => !operations.includes(usage))) refuse("key_ops");
  }
  if (jwk.ext !== undefined && !jwk.ext && extractable) refuse("ext");
  if (jwk.alg !== undefined && names && !names.includes(`${jwk.alg}`)) refuse("alg");
}

/** Returns the first bits of the data, and clears the rest of the last byte. */
export function truncate(data: ArrayBuffer, bits: number): ArrayBuffer {
  const bytes = new Uint8Array(data.slice(0, Math.ceil(bits / 8)));
  if (bits % 8 !== 0) bytes[bytes.length - 1] &= 0xff00 >> bits % 8;
  return bytes.buffer;
}
